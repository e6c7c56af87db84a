// SPDX-License-Identifier: Apache-2.0
//
// Vector and matrix norms.
//
// The results are real. Integers and bool are converted to float64.

#ifndef TESSERA_NORM_H
#define TESSERA_NORM_H

#include "tessera/array.h"

// A matrix norm, with the corresponding `ord` of NumPy in parentheses. The values are stable, and
// new ones are only appended.
typedef enum tess_norm {
    TESS_NORM_FROBENIUS,    // square root of the sum of squares ("fro")
    TESS_NORM_NUCLEAR,      // sum of the singular values ("nuc")
    TESS_NORM_COLUMN_MAX,   // largest absolute column sum (1)
    TESS_NORM_COLUMN_MIN,   // smallest absolute column sum (−1)
    TESS_NORM_ROW_MAX,      // largest absolute row sum (inf)
    TESS_NORM_ROW_MIN,      // smallest absolute row sum (−inf)
    TESS_NORM_SINGULAR_MAX, // largest singular value (2)
    TESS_NORM_SINGULAR_MIN, // smallest singular value (−2)
} tess_norm;

TESS_BEGIN

// Returns (Σ|x|^order)^(1/order) over `axes`, which are given as in reduce.h. Order 0 counts the
// nonzero elements. Positive and negative infinity give the largest and the smallest absolute
// value. Fails as tess_min() does.
TESS_API tess_array *tess_vector_norm(tess_array *x, tess_axes axes, double order);

// Returns the norm of each matrix along the last two axes. Fails with TESS_ESHAPE if `x` has fewer
// than two axes, and with TESS_EINVAL for an invalid `norm`.
TESS_API tess_array *tess_matrix_norm(tess_array *x, tess_norm norm);

TESS_END

#define tess_vector_norm(...)                                                                      \
    TESS_SITED_ARRAY((tess_vector_norm)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_matrix_norm(...) TESS_SITED_ARRAY((tess_matrix_norm)(__VA_ARGS__))

#endif
