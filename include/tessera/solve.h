// SPDX-License-Identifier: Apache-2.0
//
// Linear systems, inverses and determinants.
//
// These functions operate on the matrices along the last two axes, and broadcast the leading axes.
// Dtypes, outputs and errors are as in decompose.h.
//
// A right-hand side `b` with one axis is a vector, and any other is a stack of matrices. The call
// fails with TESS_ESHAPE unless `b` has as many rows as `a`. Where an inverse is needed, a pivot of
// exactly 0 fails the computation with TESS_EINVAL and the message "the matrix is singular".

#ifndef TESSERA_SOLVE_H
#define TESSERA_SOLVE_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// Solves a·x = b for x by Gaussian elimination, choosing each pivot from its whole column.
TESS_API tess_array *tess_solve(tess_array *a, tess_array *b);

// Solves a·x = b using only the upper triangle of `a`, or the lower one if `lower` is true. If
// `unit_diagonal` is true, the diagonal is assumed to be all ones.
TESS_API tess_array *tess_solve_triangular(tess_array *a, tess_array *b, bool lower,
                                           bool unit_diagonal);

// Returns the matrix inverse.
TESS_API tess_array *tess_inv(tess_array *x);

// Returns the determinant.
TESS_API tess_array *tess_det(tess_array *x);

// Computes the sign of the determinant and the logarithm of its absolute value. For a singular
// matrix, they are 0 and −infinity.
TESS_API tess_status tess_slogdet(tess_array *x, tess_array **sign, tess_array **logarithm);

// Raises a square matrix to the power `times`, in its own dtype. For a negative exponent, raises
// the inverse to the power −`times`.
TESS_API tess_array *tess_matrix_power(tess_array *x, int64_t times);

// Returns the pseudo-inverse. Singular values up to `rtol` times the largest are treated as zero.
// `rtol` is broadcast to the leading axes. NULL selects the machine epsilon times the larger
// dimension of the matrix.
TESS_API tess_array *tess_pinv(tess_array *x, tess_array *rtol);

// Returns the rank as int64. `rtol` has the same meaning as in tess_pinv().
TESS_API tess_array *tess_matrix_rank(tess_array *x, tess_array *rtol);

// Computes the minimum-norm `x` that minimizes |a·x − b|. Also computes the squared residual for
// each column of `b`, the rank of `a` according to `rtol`, and the singular values `s` of `a`. A
// tall system with a single right-hand side is read only once.
TESS_API tess_status tess_lstsq(tess_array *a, tess_array *b, tess_array *rtol, tess_array **x,
                                tess_array **residuals, tess_array **rank, tess_array **s);

TESS_END

#define tess_solve(...) TESS_SITED_ARRAY((tess_solve)(__VA_ARGS__))
#define tess_solve_triangular(...) TESS_SITED_ARRAY((tess_solve_triangular)(__VA_ARGS__))
#define tess_inv(...) TESS_SITED_ARRAY((tess_inv)(__VA_ARGS__))
#define tess_det(...) TESS_SITED_ARRAY((tess_det)(__VA_ARGS__))
#define tess_slogdet(...) TESS_SITED_STATUS((tess_slogdet)(__VA_ARGS__))
#define tess_matrix_power(...) TESS_SITED_ARRAY((tess_matrix_power)(__VA_ARGS__))
#define tess_pinv(...) TESS_SITED_ARRAY((tess_pinv)(__VA_ARGS__))
#define tess_matrix_rank(...) TESS_SITED_ARRAY((tess_matrix_rank)(__VA_ARGS__))
#define tess_lstsq(...) TESS_SITED_STATUS((tess_lstsq)(__VA_ARGS__))

#endif
