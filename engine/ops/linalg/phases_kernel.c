// SPDX-License-Identifier: Apache-2.0
//
// The first two phases of an eigenproblem or an SVD (phases.c).
//
// The first result has the reflections of each side as tsi_dense_qr stores them, followed by one
// row for the diagonal and one for the elements beside it. These two hold real numbers without
// gaps, also where the dtype is complex. The second result ends with the values of that real
// matrix in one row. For an SVD, the vectors of each side may come first, as columns. Eigenvectors
// are computed in halves_kernel.c.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/ops/linalg/condense_kernel.h"
#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

static int
factor_rows(int n)
{
    return n + (int)tsi_dense_qr_rows(n);
}

// Completes the factors whose first `n` rows hold the vectors of reflections.
static void
add_triangles(struct tsi_dense factors, int n, const char *scalars)
{
    const int block = (int)tsi_dense_qr_rows(n);
    const size_t bytes = tess_dtype_bytes(factors.dtype);
    char *triangles = tsi_dense_at(factors, n, 0);
    for (int j = 0; j < n; j += block) {
        tsi_lapack_larft(factors.dtype, n - j, n - j < block ? n - j : block,
                         tsi_dense_at(factors, j, j), n, scalars + (size_t)j * bytes,
                         triangles + (size_t)j * (size_t)block * bytes, block);
    }
}

// Reflections that begin beside the diagonal become those of a QR, whose first one does nothing.
static void
shift_reflections(struct tsi_dense factors, int n, char *scalars)
{
    const size_t bytes = tess_dtype_bytes(factors.dtype);
    memmove(tsi_dense_at(factors, 1, 0), factors.data, (size_t)(n - 1) * (size_t)n * bytes);
    memmove(scalars + bytes, scalars, (size_t)(n - 1) * bytes);
    memset(scalars, 0, bytes);
}

// Transposing the rows of the matrix without conjugating them gives the conjugate of the right
// factor, if the scalars are conjugated too.
static void
store_right_side(struct tsi_dense factors, const struct tsi_condense *made)
{
    const tess_dtype part = tsi_dtype_part(made->dtype);
    tsi_dense_from_columns(tsi_dense_rows(factors, 0, made->n), made->a, made->n);
    if (part != made->dtype) {
        tsi_dense_scale(part, made->scalars[1] + tess_dtype_bytes(part), 2 * (int64_t)made->n - 1,
                        2, -1);
    }
    shift_reflections(factors, made->n, made->scalars[1]);
    add_triangles(factors, made->n, made->scalars[1]);
}

static int64_t
for_condensing(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return (TSI_CONDENSE_WORK + 2) * input.rows;
}

// One side makes the lower triangle of a Hermitian matrix tridiagonal; two make any bidiagonal.
static tess_status
condense(struct tsi_dense_job *job, int sides)
{
    const struct tsi_dense result = job->matrix[1];
    const int n = result.columns;
    if (result.rows != sides * factor_rows(n) + 2) {
        return tsi_function_refuse(job->task);
    }
    const struct tsi_dense a = tsi_dense_rows(result, 0, n);
    memset(tsi_dense_at(result, n, 0), 0,
           (size_t)(result.rows - n) * (size_t)n * tess_dtype_bytes(job->dtype));
    tsi_dense_to_columns(job->matrix[0], a.data, n);
    if (sides == 1) {
        tsi_dense_clear_below(a);
    }
    if (!tsi_dense_is_finite(a)) {
        return tsi_dense_fail_infinite(job->task);
    }
    const double factor = tsi_dense_normalize(a);
    struct tsi_condense made = {.dtype = job->dtype,
                                .n = n,
                                .a = a.data,
                                .diagonal = tsi_dense_at(result, result.rows - 2, 0),
                                .beside = tsi_dense_at(result, result.rows - 1, 0)};
    made.work = tsi_dense_take(job, (int64_t)TSI_CONDENSE_WORK * n);
    for (int i = 0; i < 2; i++) {
        made.scalars[i] = memset(tsi_dense_take(job, n), 0, (size_t)n * tess_dtype_bytes(a.dtype));
    }
    if (sides == 1) {
        tsi_condense_tridiagonal(&made);
        shift_reflections(a, n, made.scalars[0]);
    } else {
        tsi_condense_bidiagonal(&made);
        store_right_side(tsi_dense_rows(result, factor_rows(n), n), &made);
    }
    add_triangles(a, n, made.scalars[0]);
    tsi_dense_scale(tsi_dtype_part(a.dtype), made.diagonal, n, 1, factor);
    tsi_dense_scale(tsi_dtype_part(a.dtype), made.beside, n, 1, factor);
    return TESS_OK;
}

static tess_status
tridiagonal(struct tsi_dense_job *job)
{
    return condense(job, 1);
}
TSI_DENSE_FUNCTION(tridiagonal, tridiagonal, for_condensing)

static tess_status
bidiagonal(struct tsi_dense_job *job)
{
    return condense(job, 2);
}
TSI_DENSE_FUNCTION(bidiagonal, bidiagonal, for_condensing)

// Real numbers of workspace for LAPACK.
static int64_t
work_count(int64_t n, bool has_vectors)
{
    return (has_vectors ? 3 * n * n : 0) + 8 * n;
}

static int64_t
for_dividing(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    const int64_t n = input.columns;
    const int64_t reals = work_count(n, result.rows > 1);
    return (tsi_dtype_part(dtype) == dtype ? reals : reals / 2 + 1) + 9 * n + 8;
}

// The values of the real matrix in the two rows of the input and, if the result has room for them,
// its singular vectors.
static tess_status
divide(struct tsi_dense_job *job, int sides)
{
    const struct tsi_dense result = job->matrix[1];
    const int n = result.columns;
    const bool has_vectors = result.rows > 1;
    if (job->matrix[0].rows != 2 || (has_vectors && (sides == 1 || result.rows != 2 * n + 1))) {
        return tsi_function_refuse(job->task);
    }
    const int count = (int)work_count(n, has_vectors);
    const struct tsi_dense values = tsi_dense_rows(result, result.rows - 1, 1);
    struct tsi_dense beside = values;
    beside.data = tsi_dense_take(job, n);
    void *integers = tsi_dense_take(job, 8 * (int64_t)n + 8);
    void *work = tsi_dense_take(job, result.dtype == job->dtype ? count : count / 2 + 1);
    memcpy(values.data, job->matrix[0].data, (size_t)n * tess_dtype_bytes(result.dtype));
    memcpy(beside.data, tsi_dense_at(job->matrix[0], 1, 0),
           (size_t)n * tess_dtype_bytes(result.dtype));
    if (!tsi_dense_is_finite(values) || !tsi_dense_is_finite(beside)) {
        return tsi_dense_fail_infinite(job->task);
    }
    const int info =
        sides == 1 ? tsi_lapack_stedc(result.dtype, 'N', n, values.data, beside.data, result.data,
                                      work, count, integers)
                   : tsi_lapack_bdsdc(result.dtype, has_vectors ? 'I' : 'N', n, values.data,
                                      beside.data, result.data,
                                      tsi_dense_at(result, has_vectors ? n : 0, 0), work, integers);
    if (has_vectors) {
        memcpy(work, result.data, (size_t)n * (size_t)n * tess_dtype_bytes(result.dtype));
        tsi_dense_from_columns(tsi_dense_rows(result, 0, n), work, n);
    }
    return tsi_dense_converged(job->task, info);
}

static tess_status
tridiagonal_eigh(struct tsi_dense_job *job)
{
    return divide(job, 1);
}
TSI_DENSE_FUNCTION(tridiagonal_eigh, tridiagonal_eigh, for_dividing)

static tess_status
bidiagonal_svd(struct tsi_dense_job *job)
{
    return divide(job, 2);
}
TSI_DENSE_FUNCTION(bidiagonal_svd, bidiagonal_svd, for_dividing)
