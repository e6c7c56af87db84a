// SPDX-License-Identifier: Apache-2.0
//
// Readers of the plain arguments that shortcuts accept (py_shortcut.c). Each returns false, without
// an exception, for an argument that the Python code has to interpret. None runs the user's code.

#ifndef TSI_PY_PLAIN_H
#define TSI_PY_PLAIN_H

#include "python/core/py_operation.h"

// An array of numbers that is nothing but an expression of known size.
bool tsi_py_plain_array(PyObject *object, struct tsi_py_operand *operand);

// Such an array, a Python number, or a scalar whose type `scalars` maps to the name of its dtype.
bool tsi_py_plain_operand(PyObject *object, PyObject *scalars, struct tsi_py_operand *operand);

// Gives a number the dtype of the array that it is assigned to, if NumPy would neither warn nor
// raise.
bool tsi_py_plain_assigned(struct tsi_py_operand *operand, tess_dtype dtype);

bool tsi_py_plain_integer(PyObject *object, int64_t *integer);

// A valid axis, which is counted from 0 afterwards; and None, one axis, or a tuple of distinct
// axes.
bool tsi_py_plain_axis(PyObject *object, int ndim, int *axis);
bool tsi_py_plain_axes(PyObject *object, int ndim, tess_axes *axes);

// A key of integers, slices, None and at most one ellipsis, which is expanded.
bool tsi_py_plain_key(PyObject *key, int ndim, tess_indices *indices);

#endif
