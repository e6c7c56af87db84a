// SPDX-License-Identifier: Apache-2.0
//
// Matrix decompositions.
//
// These functions operate on the matrices along the last two axes, with any chunking. They use
// LAPACK within a tile and separate tasks across tiles. docs/reference/algorithms.md describes how
// each one is tiled and how much data a task holds.
//
// Integers and bool are converted to float64, and 16-bit floats to float32. As with tess_matmul(),
// the exact results depend on OpenBLAS. Pass NULL for any output that you do not need. On failure,
// all other outputs are set to the failed array.
//
// All functions fail with TESS_ESHAPE if `x` has fewer than two axes, or is not square where that
// is required. Errors that depend on the values fail the computation with TESS_EINVAL and a message
// that contains "the matrix is". This happens if a matrix is not positive definite, or is not
// finite when singular values or eigenvalues are requested.

#ifndef TESSERA_DECOMPOSE_H
#define TESSERA_DECOMPOSE_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// Returns the Cholesky factor: the lower triangular L with x = L·Lᴴ, or Lᴴ if `upper` is true. Only
// the corresponding triangle of `x` is used.
TESS_API tess_array *tess_cholesky(tess_array *x, bool upper);

// Computes the LU decomposition x = p·l·u of an m × n matrix. With k = min(m, n), `p` is a
// permutation matrix, `l` is m × k and lower triangular with a unit diagonal, and `u` is k × n and
// upper triangular. Each pivot is the largest candidate in its whole column.
TESS_API tess_status tess_lu(tess_array *x, tess_array **p, tess_array **l, tess_array **u);

// Computes the QR decomposition x = q·r of an m × n matrix. `q` has min(m, n) orthonormal columns,
// or m if `complete` is true, and `r` is upper triangular. The signs of the rows of `r` depend on
// the chunking.
TESS_API tess_status tess_qr(tess_array *x, bool complete, tess_array **q, tess_array **r);

// Computes the singular value decomposition x = u·diag(s)·vh, with `s` in descending order. If
// `full` is true, `u` and `vh` are square.
TESS_API tess_status tess_svd(tess_array *x, bool full, tess_array **u, tess_array **s,
                              tess_array **vh);

// Returns only the singular values, in descending order. This is cheaper than tess_svd().
TESS_API tess_array *tess_svdvals(tess_array *x);

// Approximates the `k` largest singular values and their vectors from x·probes, by the randomized
// SVD of Halko, Martinsson and Tropp. `probes` must have at least k random columns. If it is NULL,
// k + 10 columns of normal variates are drawn from the session. Each of the `iterations` reads `x`
// two more times and improves the accuracy. Fails with TESS_EINVAL if `k` or `iterations` is
// negative.
TESS_API tess_status tess_svd_compressed(tess_array *x, int64_t k, tess_array *probes,
                                         int iterations, tess_array **u, tess_array **s,
                                         tess_array **vh);

// Computes the eigenvalues, in ascending order, and the eigenvectors, as columns, of a Hermitian
// matrix. Only the lower triangle of `x` is used, or the upper one if `upper` is true.
TESS_API tess_status tess_eigh(tess_array *x, bool upper, tess_array **values,
                               tess_array **vectors);

// Returns only the eigenvalues of tess_eigh().
TESS_API tess_array *tess_eigvalsh(tess_array *x, bool upper);

// Computes the eigenvalues and eigenvectors of a general square matrix. The results are complex and
// in no particular order. Each matrix is processed by a single task.
TESS_API tess_status tess_eig(tess_array *x, tess_array **values, tess_array **vectors);

// Returns only the eigenvalues of tess_eig().
TESS_API tess_array *tess_eigvals(tess_array *x);

TESS_END

#define tess_cholesky(...) TESS_SITED_ARRAY((tess_cholesky)(__VA_ARGS__))
#define tess_lu(...) TESS_SITED_STATUS((tess_lu)(__VA_ARGS__))
#define tess_qr(...) TESS_SITED_STATUS((tess_qr)(__VA_ARGS__))
#define tess_svd(...) TESS_SITED_STATUS((tess_svd)(__VA_ARGS__))
#define tess_svdvals(...) TESS_SITED_ARRAY((tess_svdvals)(__VA_ARGS__))
#define tess_svd_compressed(...) TESS_SITED_STATUS((tess_svd_compressed)(__VA_ARGS__))
#define tess_eigh(...) TESS_SITED_STATUS((tess_eigh)(__VA_ARGS__))
#define tess_eigvalsh(...) TESS_SITED_ARRAY((tess_eigvalsh)(__VA_ARGS__))
#define tess_eig(...) TESS_SITED_STATUS((tess_eig)(__VA_ARGS__))
#define tess_eigvals(...) TESS_SITED_ARRAY((tess_eigvals)(__VA_ARGS__))

#endif
