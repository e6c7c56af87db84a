// SPDX-License-Identifier: Apache-2.0
//
// The tables of element-wise operations and reductions, and their operands.

#ifndef TSI_PY_OPERATION_H
#define TSI_PY_OPERATION_H

#include "python/core/py.h"

enum { TSI_PY_OPERANDS_MAX = 3 };

// An operand as Python gave it: an array or a number.
struct tsi_py_operand {
    enum { TSI_PY_ARRAY, TSI_PY_WHOLE, TSI_PY_REAL, TSI_PY_COMPLEX } kind;
    tess_dtype dtype; // of a number; TESS_NONE if it is weak
    struct tsi_py_array *array;
    int64_t whole;
    double real;
    double imaginary;
};

// Reads a handle or a Python number. Returns false with an exception set for anything else.
bool tsi_py_operand_read(PyObject *object, struct tsi_py_operand *operand);

// The array of an operand in a session that is entered. The caller frees that of a number.
tess_array *tsi_py_operand_array(const struct tsi_py_operand *operand, tess_session *session);

// The number of operands of an operation, and the row of a name or else −1.
int tsi_py_operation_arity(int row);
int tsi_py_operation_find(const char *name);
int tsi_py_reduction_find(const char *name);

// These build an expression in a session that is entered.
tess_array *tsi_py_operation_apply(int row, const struct tsi_py_operand *operands,
                                   tess_session *session);
tess_array *tsi_py_reduction_apply(int row, tess_array *x, tess_axes axes, double ddof);

#endif
