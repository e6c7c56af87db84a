// SPDX-License-Identifier: Apache-2.0
//
// A formula is a list of element-wise operations for which one loop is generated. It contains no
// constants or addresses, and no size but that of short rows, so all tasks with the same operations
// share its code.

#ifndef TSI_CODEGEN_FORMULA_H
#define TSI_CODEGEN_FORMULA_H

#include <stdint.h>

#include "engine/base/dtype.h"
#include "engine/base/op.h"

// The loop of a longer formula would not fit in the processor's cache of decoded instructions.
enum { TSI_FORMULA_TERMS_MAX = 256 };

enum tsi_formula_kind {
    TSI_FORMULA_SPAN,     // an input with a value for each element
    TSI_FORMULA_STREAM,   // a span that is probably not in the cache
    TSI_FORMULA_SCALAR,   // an input with one value for each row
    TSI_FORMULA_CONSTANT, // an input with one value for all rows
    TSI_FORMULA_MAP,
    TSI_FORMULA_CAST,
    // Shortens each row of in[0] with the map ADD, MINIMUM or MAXIMUM (routine.h). Only the last
    // term can be a fold. Its type has at least 4 bytes, and a sum of floats has 8.
    TSI_FORMULA_FOLD,
};

// Terms are compared as bytes, so unused fields must be zero.
struct tsi_formula_term {
    uint8_t kind;
    uint8_t dtype; // of the result
    uint8_t from;  // the type that a map computes in, or that a cast converts
    uint8_t op;
    uint8_t in[3]; // earlier terms
    bool is_output;
};

// Each input and each output has one argument, its address, in the order of the terms. An output
// may have the address of an input that no later term reads, unless its elements are larger.
struct tsi_formula {
    int count;
    int columns; // of every row; 0 if they may be any
    // These two affect only whether the formula is profitable.
    int copies_saved; // of inputs that kernels could not read in place
    bool is_reduced;  // a reduction takes its result
    struct tsi_formula_term terms[TSI_FORMULA_TERMS_MAX];
};

// Whether a formula may contain this map, which must have a kernel, or this cast.
bool tsi_formula_has_map(enum tsi_op op, tess_dtype dtype);
bool tsi_formula_has_cast(tess_dtype from, tess_dtype to);

// The maps and casts of a formula have one *width*, which is the bytes of their largest type, but
// at most 4. Those on booleans alone have any width. Returns whether a term with these types fits
// `*width`, and sets that if it is still 0.
bool tsi_formula_admit(int *width, tess_dtype from, tess_dtype to);

// The bytes that each element has in a vector register, which are those of the largest type.
int tsi_formula_lane_bytes(const struct tsi_formula *formula);

// Tells a complete formula that all rows have this length. Short ones get code without loops, whose
// jumps would take longer than the arithmetic.
void tsi_formula_fix_columns(struct tsi_formula *formula, int64_t columns);

// Whether one loop is expected to be faster than a kernel for each operation.
bool tsi_formula_is_profitable(const struct tsi_formula *formula);

#endif
