// SPDX-License-Identifier: Apache-2.0
//
// Householder's QR of one tile. Q is never formed: the factors stay as LAPACK has them, the matrix
// column by column and behind it the triangles of its blocks of reflections. Such a chunk has the
// shape of the tile with some more rows, and means something to the functions of this file alone.
//
// A *panel* has whole columns of a matrix as its rows, which is how LAPACK wants them. All its
// reflections form one block.

#include <string.h>

#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

enum { BLOCK = 32 };

static int
smaller(int a, int b)
{
    return a < b ? a : b;
}

int64_t
tsi_dense_qr_rows(int64_t columns)
{
    return columns < BLOCK ? columns : BLOCK;
}

// The rows of the tile that has these factors.
static int
rows_of(struct tsi_dense factors)
{
    return factors.rows - (int)tsi_dense_qr_rows(factors.columns);
}

static int64_t
result_and_block(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    return (result.rows + tsi_dense_qr_rows(input.columns)) * result.columns;
}

// The factors of a tile.
static tess_status
factor(struct tsi_dense_job *job)
{
    const int m = job->matrix[0].rows;
    const int n = job->matrix[0].columns;
    const int block = smaller(BLOCK, smaller(m, n));
    struct tsi_dense factors = job->matrix[1];
    if (rows_of(factors) != m) {
        return tsi_function_refuse(job->task);
    }
    factors.data = tsi_dense_take(job, (int64_t)factors.rows * n);
    char *triangles = tsi_dense_at(factors, m, 0);
    memset(triangles, 0, (size_t)(tsi_dense_at(factors, factors.rows, 0) - triangles));
    tsi_dense_to_columns(job->matrix[0], factors.data, m);
    tsi_lapack_geqrt(job->dtype, m, n, block, factors.data, m, triangles,
                     tsi_dense_take(job, (int64_t)block * n));
    tsi_dense_copy(job->matrix[1], factors);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(qr, factor, result_and_block)

// R of the factors.
static tess_status
triangle(struct tsi_dense_job *job)
{
    const int m = rows_of(job->matrix[0]);
    if (job->matrix[1].rows > m) {
        return tsi_function_refuse(job->task);
    }
    tsi_dense_from_columns(job->matrix[1], job->matrix[0].data, m);
    tsi_dense_clear_below(job->matrix[1]);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(qr_triangle, triangle, NULL)

// Q·c of the factors and c, with as many columns of Q as c has rows.
static tess_status
apply(struct tsi_dense_job *job)
{
    const struct tsi_dense factors = job->matrix[0];
    const struct tsi_dense c = job->matrix[1];
    const int m = job->matrix[2].rows;
    if (rows_of(factors) != m || c.rows > m) {
        return tsi_function_refuse(job->task);
    }
    const int reflections = smaller(m, factors.columns);
    const int block = smaller(BLOCK, reflections);
    const int64_t count = (int64_t)m * c.columns;
    void *columns = tsi_dense_take(job, count);
    memset(columns, 0, (size_t)count * tess_dtype_bytes(job->dtype));
    tsi_dense_to_columns(c, columns, m);
    tsi_lapack_gemqrt(job->dtype, false, m, c.columns, reflections, block, factors.data,
                      tsi_dense_at(factors, m, 0), columns, m,
                      tsi_dense_take(job, (int64_t)block * c.columns));
    tsi_dense_from_columns(job->matrix[2], columns, m);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(qr_apply, apply, result_and_block)

// The number of reflections of a panel that begins at row `first` of its matrix; 0 if there is no
// such row.
static int
count_reflections(struct tsi_dense panel, int64_t first)
{
    return first >= 0 && first < panel.columns ? smaller(panel.columns - (int)first, panel.rows)
                                               : 0;
}

static int64_t
copy_and_square(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return input.rows * (input.columns + 2 * input.rows);
}

// The panel with its factors in the place of its elements from `first` on, and their triangle.
static tess_status
factor_panel(struct tsi_dense_job *job)
{
    const int64_t first = TSI_PARAMETERS(dense_cholesky, job->task)->first;
    struct tsi_dense panel = job->matrix[0];
    struct tsi_dense triangle = job->matrix[2];
    const int count = count_reflections(panel, first);
    const int64_t square = (int64_t)panel.rows * panel.rows;
    if (count == 0) {
        return tsi_function_refuse(job->task);
    }
    panel.data = tsi_dense_take(job, (int64_t)panel.rows * panel.columns);
    triangle.data = tsi_dense_take(job, square);
    memset(triangle.data, 0, (size_t)square * tess_dtype_bytes(job->dtype));
    tsi_dense_copy(panel, job->matrix[0]);
    tsi_lapack_geqrt(job->dtype, panel.columns - (int)first, panel.rows, count,
                     tsi_dense_at(panel, 0, (int)first), panel.step, triangle.data,
                     tsi_dense_take(job, square));
    tsi_dense_copy(job->matrix[1], panel);
    tsi_dense_copy(job->matrix[2], triangle);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(qr_panel, factor_panel, copy_and_square)

// A panel has no more reflections than it has elements in a row.
static int64_t
one_panel(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return input.rows * input.columns;
}

// A panel after the reflections of another one. Inputs: that panel, and the results of
// dense_qr_panel.
static tess_status
reflect(struct tsi_dense_job *job)
{
    const tsi_dense_qr_reflect_parameters *how = TSI_PARAMETERS(dense_qr_reflect, job->task);
    const struct tsi_dense factors = job->matrix[1];
    const struct tsi_dense result = job->matrix[3];
    const int count = count_reflections(factors, how->first);
    if (count == 0) {
        return tsi_function_refuse(job->task);
    }
    const int first = (int)how->first;
    tsi_dense_copy(result, job->matrix[0]);
    tsi_lapack_gemqrt(job->dtype, how->is_adjoint, result.columns - first, result.rows, count,
                      count, tsi_dense_at(factors, 0, first), job->matrix[2].data,
                      tsi_dense_at(result, 0, first), result.step,
                      tsi_dense_take(job, (int64_t)count * result.rows));
    return TESS_OK;
}
TSI_DENSE_FUNCTION(qr_reflect, reflect, one_panel)
