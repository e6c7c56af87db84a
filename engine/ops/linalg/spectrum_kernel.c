// SPDX-License-Identifier: Apache-2.0
//
// Singular values and eigenvalues of a matrix that one task holds, with their vectors or without.
// LAPACK's iterations may not end on numbers that are not finite, so these never reach it.

#include "engine/base/dtype.h"
#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

static int64_t
for_values(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return input.rows * input.columns + tsi_lapack_work(dtype, input.rows, input.columns, false);
}

static void *
take_work(struct tsi_dense_job *job, bool has_vectors)
{
    return tsi_dense_take(
        job, tsi_lapack_work(job->dtype, job->matrix[0].rows, job->matrix[0].columns, has_vectors));
}

// The singular values of a matrix that is not wide.
static tess_status
svdvals(struct tsi_dense_job *job)
{
    const struct tsi_dense a = job->matrix[0];
    if (a.rows < a.columns) {
        return tsi_function_refuse(job->task);
    }
    if (!tsi_dense_is_finite(a)) {
        return tsi_dense_fail_infinite(job->task);
    }
    void *columns = tsi_dense_take_columns(job, a);
    return tsi_dense_converged(job->task, tsi_lapack_gesdd(job->dtype, 'N', a.rows, a.columns,
                                                           columns, job->matrix[1].data, NULL, NULL,
                                                           take_work(job, false)));
}
TSI_DENSE_FUNCTION(svdvals, svdvals, for_values)

static int64_t
for_svd(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape u)
{
    return 2 * input.rows * input.columns + u.rows * u.columns +
           tsi_lapack_work(dtype, input.rows, input.columns, true);
}

// U, which is square or as the matrix, the singular values and Vᴴ of a matrix that is not wide.
static tess_status
svd(struct tsi_dense_job *job)
{
    const int m = job->matrix[0].rows;
    const int n = job->matrix[0].columns;
    const int vectors = job->matrix[1].columns;
    if (m < n || (vectors != m && vectors != n)) {
        return tsi_function_refuse(job->task);
    }
    if (!tsi_dense_is_finite(job->matrix[0])) {
        return tsi_dense_fail_infinite(job->task);
    }
    void *columns = tsi_dense_take_columns(job, job->matrix[0]);
    void *u = tsi_dense_take(job, (int64_t)m * vectors);
    void *vh = tsi_dense_take(job, (int64_t)n * n);
    const int info = tsi_lapack_gesdd(job->dtype, vectors == n ? 'S' : 'A', m, n, columns,
                                      job->matrix[2].data, u, vh, take_work(job, true));
    tsi_dense_from_columns(job->matrix[1], u, m);
    tsi_dense_from_columns(job->matrix[3], vh, n);
    return tsi_dense_converged(job->task, info);
}
TSI_DENSE_FUNCTION(svd, svd, for_svd)

static int64_t
for_eigh(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return input.rows * input.rows + tsi_lapack_work(dtype, input.rows, input.rows, true);
}

// The eigenvalues of the Hermitian matrix that has this lower triangle, and perhaps its vectors.
static tess_status
eigh(struct tsi_dense_job *job)
{
    const bool has_vectors = job->task->result_count > 1;
    struct tsi_dense turned = job->matrix[0];
    turned.data = tsi_dense_take_columns(job, job->matrix[0]);
    tsi_dense_clear_below(turned);
    if (!tsi_dense_is_finite(turned)) {
        return tsi_dense_fail_infinite(job->task);
    }
    const int info = tsi_lapack_heevd(job->dtype, has_vectors ? 'V' : 'N', turned.rows, turned.data,
                                      job->matrix[1].data, take_work(job, has_vectors));
    if (has_vectors) {
        tsi_dense_from_columns(job->matrix[2], turned.data, turned.rows);
    }
    return tsi_dense_converged(job->task, info);
}
TSI_DENSE_FUNCTION(eigh, eigh, for_eigh)
TSI_DENSE_FUNCTION(eigvalsh, eigh, for_values)

static int64_t
for_eig(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    return input.rows * input.rows + for_values(dtype, input, result);
}

// The real and the imaginary parts of a complex matrix, in alternate columns.
static struct tsi_dense
parts_of(struct tsi_dense x)
{
    return (struct tsi_dense){x.data, tsi_dtype_part(x.dtype), x.rows, 2 * x.columns, 2 * x.step};
}

// Converts what geev returns for a real matrix. `vectors` has one vector in each row.
static void
make_complex(struct tsi_dense_job *job, struct tsi_dense values, struct tsi_dense vectors)
{
    const int n = values.columns;
    for (int j = 0; j < n; j++) {
        tsi_dense_set(parts_of(job->matrix[1]), 0, 2 * j, tsi_dense_get(values, 0, j));
        tsi_dense_set(parts_of(job->matrix[1]), 0, 2 * j + 1, tsi_dense_get(values, 1, j));
    }
    if (job->task->result_count == 1) {
        return;
    }
    const struct tsi_dense out = parts_of(job->matrix[2]);
    for (int j = 0; j < n; j++) {
        const bool is_pair = j + 1 < n && tsi_dense_get(values, 1, j) != 0;
        for (int i = 0; i < n; i++) {
            const double real = tsi_dense_get(vectors, j, i);
            const double imaginary = is_pair ? tsi_dense_get(vectors, j + 1, i) : 0;
            tsi_dense_set(out, i, 2 * j, real);
            tsi_dense_set(out, i, 2 * j + 1, imaginary);
            if (is_pair) {
                tsi_dense_set(out, i, 2 * j + 2, real);
                tsi_dense_set(out, i, 2 * j + 3, -imaginary);
            }
        }
        j += is_pair;
    }
}

// The eigenvalues of any matrix, and perhaps its vectors.
static tess_status
eig(struct tsi_dense_job *job)
{
    const bool has_vectors = job->task->result_count > 1;
    const bool is_real = tsi_dtype_part(job->dtype) == job->dtype;
    const int n = job->matrix[0].rows;
    if (!tsi_dense_is_finite(job->matrix[0])) {
        return tsi_dense_fail_infinite(job->task);
    }
    void *columns = tsi_dense_take_columns(job, job->matrix[0]);
    void *values = is_real ? tsi_dense_take(job, 2 * (int64_t)n) : job->matrix[1].data;
    void *vectors = tsi_dense_take(job, has_vectors ? (int64_t)n * n : 0);
    const int info = tsi_lapack_geev(job->dtype, has_vectors ? 'V' : 'N', n, columns, values,
                                     vectors, take_work(job, false));
    if (info == 0 && is_real) {
        make_complex(job, (struct tsi_dense){values, job->dtype, 2, n, n},
                     (struct tsi_dense){vectors, job->dtype, n, n, n});
    } else if (info == 0 && has_vectors) {
        tsi_dense_from_columns(job->matrix[2], vectors, n);
    }
    return tsi_dense_converged(job->task, info);
}
TSI_DENSE_FUNCTION(eig, eig, for_eig)
TSI_DENSE_FUNCTION(eigvals, eig, for_values)
