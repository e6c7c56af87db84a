// SPDX-License-Identifier: Apache-2.0
//
// The steps of elimination on tiles and panels: Cholesky's, Gauss's, and substitution. BLAS sees
// the transposes of our matrices, so sides and triangles are exchanged in its calls.

#include <inttypes.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

// c −= a·b, or a·bᴴ.
static void
subtract_product(struct tsi_dense c, struct tsi_dense a, struct tsi_dense b, bool is_adjoint)
{
    tsi_lapack_gemm(c.dtype, is_adjoint ? "CN" : "NN", c.columns, c.rows,
                    is_adjoint ? b.columns : b.rows, -1, b.data, b.step, a.data, a.step, 1, c.data,
                    c.step);
}

// The lower triangle of c −= a·aᴴ.
static void
subtract_square(struct tsi_dense c, struct tsi_dense a)
{
    tsi_lapack_herk(c.dtype, 'U', c.rows, a.columns, -1, a.data, a.step, 1, c.data, c.step);
}

static struct tsi_dense
columns_of(struct tsi_dense x, int first, int count)
{
    x.data = tsi_dense_at(x, 0, first);
    x.columns = count;
    return x;
}

static void
solve_triangle(struct tsi_dense a, bool is_lower, bool has_ones, struct tsi_dense b)
{
    const char how[] = {'R', is_lower ? 'U' : 'L', 'N', has_ones ? 'U' : 'N'};
    tsi_lapack_trsm(b.dtype, how, b.columns, b.rows, a.data, a.step, b.data, b.step);
}

static int64_t
copy_and_row(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    return input.rows * input.columns + result.columns;
}

static bool
is_on_diagonal(const struct tsi_dense_job *job)
{
    const tess_box *box = &job->task->results[0];
    return box->start[box->ndim - 2] == box->start[box->ndim - 1] &&
           job->matrix[3].rows == job->matrix[3].columns;
}

// c − a·b of inputs c, a, b. With `is_adjoint` it is Cholesky's update c − a·bᴴ, where `a` and `b`
// are rows of one matrix. A tile on the diagonal then gets only its lower triangle.
static tess_status
subtract(struct tsi_dense_job *job)
{
    const struct tsi_dense a = job->matrix[1];
    const struct tsi_dense b = job->matrix[2];
    const struct tsi_dense result = job->matrix[3];
    const bool is_adjoint = TSI_PARAMETERS(dense_subtract, job->task)->is_adjoint;
    if (b.rows != (is_adjoint ? result.columns : a.columns) ||
        b.columns != (is_adjoint ? a.columns : result.columns)) {
        return tsi_function_refuse(job->task);
    }
    tsi_dense_copy(result, job->matrix[0]);
    if (is_adjoint && is_on_diagonal(job)) {
        subtract_square(result, a);
    } else {
        subtract_product(result, a, b, is_adjoint);
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(subtract, subtract, NULL)

// a⁻¹·b of inputs b and a triangle a. It begins at row `first` of the whole matrix. With
// `has_ones` its diagonal is taken as ones.
static tess_status
substitute(struct tsi_dense_job *job)
{
    const tsi_dense_substitute_parameters *triangle = TSI_PARAMETERS(dense_substitute, job->task);
    const struct tsi_dense a = job->matrix[1];

    for (int i = 0; i < a.rows && !triangle->has_ones; i++) {
        if (tsi_dense_magnitude(a, i, i) == 0) {
            return job->task->fail(job->task, TESS_EINVAL,
                                   "the matrix is singular: pivot %" PRIu64 " is 0",
                                   (uint64_t)triangle->first + (uint64_t)i);
        }
    }
    tsi_dense_copy(job->matrix[2], job->matrix[0]);
    solve_triangle(a, triangle->is_lower, triangle->has_ones, job->matrix[2]);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(substitute, substitute, NULL)

// OpenBLAS solves and factors triangles at a third of the speed of its products. They are therefore
// halved down to this size, so that products do most of the work.
enum { SMALL_TRIANGLE = 64 };

// The size of the first half, which is a multiple of the width of OpenBLAS's kernels.
static int
first_half(int size)
{
    const int unit = 16;
    return (size / 2 + unit - 1) / unit * unit;
}

// Replaces `x` by x·l⁻ᴴ, where `l` is a lower triangle. The small ones are solved in a transposed
// copy, for which OpenBLAS has a faster kernel.
static void
divide_by_adjoint(struct tsi_dense x, struct tsi_dense l, char *room)
{
    if (l.rows <= SMALL_TRIANGLE) {
        char *columns = room + (size_t)SMALL_TRIANGLE * SMALL_TRIANGLE * tess_dtype_bytes(x.dtype);
        tsi_dense_to_columns(l, room, l.rows);
        tsi_dense_to_columns(x, columns, x.rows);
        tsi_lapack_trsm(x.dtype, "RLCN", x.rows, x.columns, room, l.rows, columns, x.rows);
        tsi_dense_from_columns(x, columns, x.rows);
        return;
    }
    const int half = first_half(l.rows);
    const int rest = l.rows - half;
    const struct tsi_dense lower = tsi_dense_rows(l, half, rest);
    divide_by_adjoint(columns_of(x, 0, half), columns_of(tsi_dense_rows(l, 0, half), 0, half),
                      room);
    subtract_product(columns_of(x, half, rest), columns_of(x, 0, half), columns_of(lower, 0, half),
                     true);
    divide_by_adjoint(columns_of(x, half, rest), columns_of(lower, half, rest), room);
}

// Replaces the lower triangle of `a` by its factor. Returns 0, or the number of the first rows that
// are not positive definite.
static int
factor_in_place(struct tsi_dense a, void *room)
{
    if (a.rows <= SMALL_TRIANGLE) {
        tsi_dense_to_columns(a, room, a.rows);
        const int order = tsi_lapack_potrf(a.dtype, a.rows, room);
        tsi_dense_from_columns(a, room, a.rows);
        return order;
    }
    const int half = first_half(a.rows);
    const int rest = a.rows - half;
    const struct tsi_dense corner = columns_of(tsi_dense_rows(a, 0, half), 0, half);
    const struct tsi_dense below = columns_of(tsi_dense_rows(a, half, rest), 0, half);
    const struct tsi_dense last = columns_of(tsi_dense_rows(a, half, rest), half, rest);
    int order = factor_in_place(corner, room);
    if (order != 0) {
        return order;
    }
    divide_by_adjoint(below, corner, room);
    subtract_square(last, below);
    order = factor_in_place(last, room);
    return order != 0 ? half + order : 0;
}

static int64_t
triangle_and_strip(tess_dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    return (SMALL_TRIANGLE + input.rows) * SMALL_TRIANGLE;
}

// The lower factor of a tile on the diagonal, which begins at row `first` of the whole matrix.
static tess_status
cholesky(struct tsi_dense_job *job)
{
    const struct tsi_dense result = job->matrix[1];
    tsi_dense_copy(result, job->matrix[0]);
    const int order = factor_in_place(result, job->scratch);
    if (order != 0) {
        return job->task->fail(job->task, TESS_EINVAL,
                               "the matrix is not positive definite in its first %" PRIu64 " rows",
                               (uint64_t)TSI_PARAMETERS(dense_cholesky, job->task)->first +
                                   (uint64_t)order);
    }
    tsi_dense_clear_above(result);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(cholesky, cholesky, triangle_and_strip)

// a·l⁻ᴴ of a tile a and the factor l above it.
static tess_status
cholesky_below(struct tsi_dense_job *job)
{
    tsi_dense_copy(job->matrix[2], job->matrix[0]);
    divide_by_adjoint(job->matrix[2], job->matrix[1], job->scratch);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(cholesky_below, cholesky_below, triangle_and_strip)

// Whether elimination from row `first` of a panel on has so many pivots.
static bool
has_pivots(struct tsi_dense panel, int64_t first, int count)
{
    return first >= 0 &&
           count == (panel.rows - first < panel.columns ? panel.rows - first : panel.columns);
}

// A panel of whole columns with both factors in the place of its rows from `first` on, and the
// row that each of these was exchanged with.
static tess_status
lu(struct tsi_dense_job *job)
{
    const struct tsi_dense panel = job->matrix[0];
    const int count = job->matrix[2].columns;
    if (!has_pivots(panel, TSI_PARAMETERS(dense_cholesky, job->task)->first, count)) {
        return tsi_function_refuse(job->task);
    }
    const int first = (int)TSI_PARAMETERS(dense_cholesky, job->task)->first;
    const int rows = panel.rows - first;
    void *columns = tsi_dense_take_columns(job, tsi_dense_rows(panel, first, rows));
    int *found = tsi_dense_take(job, count);
    tsi_lapack_getrf(job->dtype, rows, panel.columns, columns, found);
    tsi_dense_copy(tsi_dense_rows(job->matrix[1], 0, first), panel);
    tsi_dense_from_columns(tsi_dense_rows(job->matrix[1], first, rows), columns, rows);
    int64_t *pivots = (void *)job->matrix[2].data;
    for (int i = 0; i < count; i++) {
        pivots[i] = first + found[i] - 1;
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(lu, lu, copy_and_row)

static int64_t
both_copies(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    return copy_and_row(dtype, input, result) + result.rows * result.columns;
}

// a⁻¹·b of inputs a and b.
static tess_status
solve(struct tsi_dense_job *job)
{
    const struct tsi_dense x = job->matrix[2];
    void *a = tsi_dense_take_columns(job, job->matrix[0]);
    void *b = tsi_dense_take_columns(job, job->matrix[1]);
    const int order =
        tsi_lapack_gesv(job->dtype, x.rows, x.columns, a, tsi_dense_take(job, x.rows), b);
    if (order != 0) {
        return job->task->fail(job->task, TESS_EINVAL, "the matrix is singular: pivot %d is 0",
                               order - 1);
    }
    tsi_dense_from_columns(x, b, x.rows);
    return TESS_OK;
}
TSI_DENSE_FUNCTION(solve, solve, both_copies)

// The pivots of a square matrix, negated where rows were exchanged.
static tess_status
signed_pivots(struct tsi_dense_job *job)
{
    struct tsi_dense factors = job->matrix[0];
    const size_t bytes = tess_dtype_bytes(job->dtype);
    const tess_dtype part = tsi_dtype_part(job->dtype);
    factors.data = tsi_dense_take_columns(job, job->matrix[0]);
    int *found = tsi_dense_take(job, factors.rows);
    tsi_lapack_getrf(job->dtype, factors.rows, factors.rows, factors.data, found);
    for (int i = 0; i < factors.rows; i++) {
        void *pivot =
            memcpy(tsi_dense_at(job->matrix[1], 0, i), tsi_dense_at(factors, i, i), bytes);
        for (size_t p = 0; found[i] != i + 1 && p < bytes / tess_dtype_bytes(part); p++) {
            if (part == TESS_F32) {
                ((float *)pivot)[p] *= -1;
            } else {
                ((double *)pivot)[p] *= -1;
            }
        }
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(pivots, signed_pivots, copy_and_row)

static int64_t
one_row(tess_dtype, struct tsi_dense_shape, struct tsi_dense_shape result)
{
    return result.columns;
}

// Exchanges row first + i with row pivots[i], one after the other. False if one is no row.
static bool
swap_rows(struct tsi_dense_job *job, struct tsi_dense x, int first, const int64_t *pivots,
          int count)
{
    const size_t bytes = (size_t)x.columns * tess_dtype_bytes(x.dtype);
    void *held = tsi_dense_take(job, x.columns);
    for (int i = 0; i < count; i++) {
        if (pivots[i] < 0 || pivots[i] >= x.rows) {
            return false;
        }
        char *row = tsi_dense_at(x, first + i, 0);
        char *other = tsi_dense_at(x, (int)pivots[i], 0);
        if (row != other) {
            memcpy(held, row, bytes);
            memcpy(row, other, bytes);
            memcpy(other, held, bytes);
        }
    }
    return true;
}

// What the elimination in a panel makes of columns to its right. Inputs: these, and the results of
// tsi_dense_lu, whose `first` it has.
static tess_status
lu_beside(struct tsi_dense_job *job)
{
    const struct tsi_dense panel = job->matrix[1];
    const struct tsi_dense result = job->matrix[3];
    const int count = job->matrix[2].columns;
    const int first = (int)TSI_PARAMETERS(dense_cholesky, job->task)->first;
    tsi_dense_copy(result, job->matrix[0]);
    if (!has_pivots(panel, first, count) ||
        !swap_rows(job, result, first, (void *)job->matrix[2].data, count)) {
        return tsi_function_refuse(job->task);
    }
    const struct tsi_dense upper = tsi_dense_rows(result, first, count);
    const int below = panel.rows - first - count;
    solve_triangle(tsi_dense_rows(panel, first, count), true, true, upper);
    if (below > 0) {
        subtract_product(tsi_dense_rows(result, first + count, below),
                         tsi_dense_rows(panel, first + count, below), upper, false);
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(lu_beside, lu_beside, one_row)

// Whole columns with their rows exchanged by pivots. With `is_factor` they are a panel of the
// factors, which lacks only the exchanges of the panels to its right.
static tess_status
swap(struct tsi_dense_job *job)
{
    const tess_box *box = &job->task->results[0];
    const struct tsi_dense result = job->matrix[2];
    const int64_t *pivots = (void *)job->matrix[1].data;
    const int count = job->matrix[1].columns;
    const uint64_t done = TSI_PARAMETERS(dense_swap, job->task)->is_factor
                              ? (uint64_t)box->start[box->ndim - 1] + (uint64_t)result.columns
                              : 0;
    const int first = done < (uint64_t)count ? (int)done : count;
    tsi_dense_copy(result, job->matrix[0]);
    if (count > result.rows || !swap_rows(job, result, first, pivots + first, count - first)) {
        return tsi_function_refuse(job->task);
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(swap, swap, one_row)
