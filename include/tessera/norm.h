// SPDX-License-Identifier: Apache-2.0
//
// Norms of vectors and matrices. They are real; integers and bool are taken as float64.

#ifndef TESSERA_NORM_H
#define TESSERA_NORM_H

#include "tessera/array.h"

// The numbers stay; norms are appended.
typedef enum tess_norm {
    TESS_NORM_FROBENIUS,    // the root of the sum of all squares
    TESS_NORM_NUCLEAR,      // the sum of the singular values
    TESS_NORM_COLUMN_MAX,   // the largest sum of a column's magnitudes: NumPy's 1
    TESS_NORM_COLUMN_MIN,   // −1
    TESS_NORM_ROW_MAX,      // inf
    TESS_NORM_ROW_MIN,      // −inf
    TESS_NORM_SINGULAR_MAX, // 2
    TESS_NORM_SINGULAR_MIN, // −2
} tess_norm;

TESS_BEGIN

// (Σ|x|^order)^(1/order) over a set of axes, as a reduction takes it. Order 0 counts what is not 0;
// the infinities give the largest and the least magnitude. Fails as tess_min() does.
TESS_API tess_array *tess_vector_norm(tess_array *x, tess_axes axes, double order);

// A norm of the matrices along the last two axes. Fails with TESS_ESHAPE if there are fewer, with
// TESS_EINVAL for a number that is no norm.
TESS_API tess_array *tess_matrix_norm(tess_array *x, tess_norm norm);

TESS_END

#define tess_vector_norm(...)                                                                      \
    TESS_SITED_ARRAY((tess_vector_norm)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_matrix_norm(...) TESS_SITED_ARRAY((tess_matrix_norm)(__VA_ARGS__))

#endif
