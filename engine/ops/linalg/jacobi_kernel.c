// SPDX-License-Identifier: Apache-2.0
//
// One step of Jacobi's method on blocks (engine/ops/linalg/jacobi.c): two neighbouring blocks of
// rows are rotated until all their rows are orthogonal, and change places.
//
// Behind each row are two notes, which begin as zeros: for how many rounds it has not been rotated,
// and the greatest length of a row that it has heard of, which stands for the norm of the matrix.
// Two blocks that have rested since they last met are known to be orthogonal.

#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

enum note { RESTED, NORM };

// In ulps of the norm: LAPACK itself leaves up to 50 beside the diagonal.
#define TOLERANCE_ULPS 96
#define SPREAD_MAX 6

static double *
note(struct tsi_dense x, int row, enum note which)
{
    return (void *)tsi_dense_at(x, row, x.columns - TSI_DENSE_NOTES + (int)which);
}

static bool
has_notes(struct tsi_dense x)
{
    return tsi_dtype_part(x.dtype) == TESS_F64 && x.columns > TSI_DENSE_NOTES;
}

static bool
has_rested(struct tsi_dense x, int64_t rounds)
{
    return fmin(*note(x, 0, RESTED), *note(x, x.rows - 1, RESTED)) >= (double)rounds;
}

static struct tsi_dense
take_matrix(struct tsi_dense_job *job, int rows, int columns)
{
    return (struct tsi_dense){tsi_dense_take(job, (int64_t)rows * columns), job->dtype, rows,
                              columns, columns};
}

// To Fortran the rows are the columns of a tall matrix. Multiplied by its right singular vectors
// they are orthogonal; there are two ways to find these.
struct rotation {
    struct tsi_dense x;      // without the notes
    struct tsi_dense square; // at first the upper triangle of the products of all rows
    double *values;
    void *work;
    double norm;
};

// Whether no row has more of a longer one than rounding explains. Raises the norm to their lengths.
static bool
is_orthogonal(struct rotation *r)
{
    for (int i = 0; i < r->x.rows; i++) {
        r->values[i] = sqrt(tsi_dense_magnitude(r->square, i, i));
        r->norm = fmax(r->norm, r->values[i]);
    }
    const double tolerance = (TOLERANCE_ULPS + sqrt(r->x.rows)) * DBL_EPSILON * r->norm;
    for (int i = 0; i < r->x.rows; i++) {
        for (int j = i + 1; j < r->x.rows; j++) {
            if (tsi_dense_magnitude(r->square, i, j) >
                tolerance * fmax(r->values[i], r->values[j])) {
                return false;
            }
        }
    }
    return true;
}

// The quick way, which leaves the vectors in the square, that of the shortest row first. False
// where lengths differ so much that their squares lose what the tolerance asks for.
static bool
find_by_products(const struct rotation *r)
{
    const int k = r->x.rows;
    return tsi_lapack_heevd(r->x.dtype, 'V', k, r->square.data, r->values, r->work) == 0 &&
           r->values[k - 1] <= SPREAD_MAX * r->norm * sqrt(fmax(r->values[0], 0));
}

// By the SVD of R, which leaves that of the longest row first.
static bool
find_by_triangle(const struct rotation *r, struct tsi_dense_job *job, void *spare)
{
    const int k = r->x.rows;
    const struct tsi_dense factors = take_matrix(job, k, r->x.columns);
    void *vh = tsi_dense_take(job, (int64_t)k * k);
    tsi_dense_copy(factors, r->x);
    tsi_lapack_geqrt(job->dtype, factors.columns, k, (int)tsi_dense_qr_rows(k), factors.data,
                     factors.columns, spare, r->work);
    tsi_dense_copy(r->square, factors);
    tsi_dense_clear_above(r->square);
    if (!tsi_dense_is_finite(r->square) || tsi_lapack_gesdd(job->dtype, 'S', k, k, r->square.data,
                                                            r->values, spare, vh, r->work) != 0) {
        return false;
    }
    tsi_dense_from_columns(r->square, vh, k);
    for (int64_t i = 0; job->dtype == TESS_C128 && i < (int64_t)k * k; i++) {
        ((double *)(void *)r->square.data)[2 * i + 1] *= -1;
    }
    return true;
}

static void
copy_upside_down(struct tsi_dense to, struct tsi_dense from)
{
    for (int i = 0; i < to.rows; i++) {
        tsi_dense_copy(tsi_dense_rows(to, i, 1), tsi_dense_rows(from, to.rows - 1 - i, 1));
    }
}

// Writes the orthogonal rows; false if LAPACK does not converge.
static bool
turn(const struct rotation *r, struct tsi_dense_job *job, bool shall_rise, struct tsi_dense result)
{
    const int k = r->x.rows;
    const struct tsi_dense spare = take_matrix(job, k, k);
    const bool rises = find_by_products(r);
    if (!rises && !find_by_triangle(r, job, spare.data)) {
        return false;
    }
    (rises == shall_rise ? tsi_dense_copy : copy_upside_down)(spare, r->square);
    tsi_lapack_gemm(job->dtype, "NN", r->x.columns, k, k, 1, r->x.data, r->x.step, spare.data, k, 0,
                    result.data, result.step);
    return true;
}

static tess_status
fail_converge(tess_task *task)
{
    return task->fail(task, TESS_EINVAL,
                      "the matrix is such that Jacobi's method does not converge");
}

static int64_t
for_rotation(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape)
{
    const int64_t k = input.rows < input.columns ? input.rows : input.columns;
    return k * (input.columns + 3 * k + 1) + tsi_lapack_work(dtype, k, k, true);
}

// A block has `height` rows and a sweep `rounds` rounds. With `rises`, long rows go to the end. A
// block without a neighbour rests.
static tess_status
rotate(struct tsi_dense_job *job)
{
    const tsi_dense_rotate_parameters *sweep = TSI_PARAMETERS(dense_rotate, job->task);
    const struct tsi_dense x = job->matrix[0];
    const struct tsi_dense result = job->matrix[1];
    if (!has_notes(x) || x.rows > x.columns - TSI_DENSE_NOTES) {
        return tsi_function_refuse(job->task);
    }
    struct rotation rotation = {.x = x};
    rotation.x.columns -= TSI_DENSE_NOTES;
    rotation.square = take_matrix(job, x.rows, x.rows);
    rotation.values = tsi_dense_take(job, x.rows);
    rotation.work = tsi_dense_take(job, tsi_lapack_work(x.dtype, x.rows, x.rows, true));
    rotation.norm = fmax(*note(x, 0, NORM), *note(x, x.rows - 1, NORM));
    bool rests = x.rows <= sweep->height || has_rested(x, sweep->rounds);
    if (!rests) {
        tsi_lapack_herk(x.dtype, 'L', x.rows, rotation.x.columns, 1, x.data, x.step, 0,
                        rotation.square.data, x.rows);
        tsi_dense_clear_below(rotation.square);
        if (!tsi_dense_is_finite(rotation.square)) {
            return job->task->fail(job->task, TESS_EINVAL, "the matrix is not finite");
        }
        rests = is_orthogonal(&rotation);
    }
    if (rests) {
        copy_upside_down(result, x);
    } else if (!turn(&rotation, job, sweep->rises, result)) {
        return fail_converge(job->task);
    }
    for (int i = 0; i < x.rows; i++) {
        const double rested = rests ? *note(result, i, RESTED) + 1 : 0;
        memset(note(result, i, RESTED), 0, TSI_DENSE_NOTES * tess_dtype_bytes(x.dtype));
        *note(result, i, RESTED) = rested;
        *note(result, i, NORM) = rotation.norm;
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(rotate, rotate, for_rotation)

// The rows without their notes, if they have rested for `rounds` rounds.
static tess_status
rotated(struct tsi_dense_job *job)
{
    const struct tsi_dense x = job->matrix[0];
    if (!has_notes(x) || job->matrix[1].columns > x.columns) {
        return tsi_function_refuse(job->task);
    }
    tsi_dense_copy(job->matrix[1], x);
    return has_rested(x, TSI_PARAMETERS(dense_rotated, job->task)->rounds)
               ? TESS_OK
               : fail_converge(job->task);
}
TSI_DENSE_FUNCTION(rotated, rotated, NULL)
