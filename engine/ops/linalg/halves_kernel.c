// SPDX-License-Identifier: Apache-2.0
//
// The top level of the divide-and-conquer method for a tridiagonal matrix, as separate tasks.
//
// The matrix is the sum of two independent halves and a matrix of rank one. One task decomposes
// each half. A third finds the eigenvalues of the whole, and the weights with which its
// eigenvectors combine those of the halves. The last step, which takes the longest, forms these
// combinations for a block of eigenvectors.
//
// The tridiagonal matrix is given as in phases_kernel.c. Each of the first three results has one
// row for each vector, followed by one row of values. The values of a half are scaled, and one more
// row begins with the element between the halves and the binary exponent of the scale.

#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/ops/linalg/dense_kernel.h"
#include "engine/ops/linalg/lapack_kernel.h"

struct torn {
    struct tsi_dense bands; // the diagonal of the halves, and the elements beside it
    double coupling;        // the element between the halves
    double factor;          // that all were divided by
};

static struct tsi_dense
take_reals(struct tsi_dense_job *job, int rows, int columns)
{
    const tess_dtype part = tsi_dtype_part(job->dtype);
    const int64_t count = (int64_t)rows * columns;
    return (struct tsi_dense){tsi_dense_take(job, part == job->dtype ? count : count / 2 + 1), part,
                              rows, columns, columns};
}

// The scratch for a real square matrix with the columns of the result, and for vectors.
static int64_t
for_halves(tess_dtype dtype, struct tsi_dense_shape input, struct tsi_dense_shape result)
{
    enum { VECTORS = 16 };
    return result.columns * result.columns / (tsi_dtype_part(dtype) == dtype ? 1 : 2) +
           VECTORS * (input.columns + result.columns);
}

// Splits the first input in the middle. Returns false if it is not finite.
static bool
tear(struct tsi_dense_job *job, struct torn *torn)
{
    const struct tsi_dense bands = take_reals(job, 2, job->matrix[0].columns);
    for (int i = 0; i < 2; i++) {
        tsi_dense_copy(tsi_dense_rows(bands, i, 1), tsi_dense_rows(job->matrix[0], i, 1));
    }
    if (!tsi_dense_is_finite(bands)) {
        return false;
    }
    *torn = (struct torn){bands, .factor = tsi_dense_normalize(bands)};
    const int cut = bands.columns / 2;
    const double before = tsi_dense_get(bands, 0, cut - 1);
    const double after = tsi_dense_get(bands, 0, cut);
    const double between = tsi_dense_get(bands, 1, cut - 1);
    const double roundoff = (bands.dtype == TESS_F32 ? FLT_EPSILON : DBL_EPSILON) / 2;
    if (fabs(between) > roundoff * sqrt(fabs(before)) * sqrt(fabs(after))) {
        torn->coupling = between;
        tsi_dense_set(bands, 0, cut - 1, before - fabs(between));
        tsi_dense_set(bands, 0, cut, after - fabs(between));
    }
    return true;
}

static bool
is_half(struct tsi_dense x, int n)
{
    return n >= 2 && x.columns == n && x.rows == n + 2;
}

static tess_status
half_eigh(struct tsi_dense_job *job)
{
    const bool is_second = TSI_PARAMETERS(dense_half_eigh, job->task)->is_second;
    const struct tsi_dense result = job->matrix[1];
    const int cut = job->matrix[0].columns / 2;
    const int first = is_second ? cut : 0;
    const int n = is_second ? job->matrix[0].columns - cut : cut;
    if (job->matrix[0].rows != 2 || !is_half(result, n)) {
        return tsi_function_refuse(job->task);
    }
    struct torn torn;
    if (!tear(job, &torn)) {
        return tsi_dense_fail_infinite(job->task);
    }
    memset(tsi_dense_at(result, n + 1, 0), 0, (size_t)n * tess_dtype_bytes(result.dtype));
    tsi_dense_set(result, n + 1, 0, torn.coupling);
    tsi_dense_set(result, n + 1, 1, logb(torn.factor));
    char *values = tsi_dense_at(result, n, 0);
    memcpy(values, tsi_dense_at(torn.bands, 0, first), (size_t)n * tess_dtype_bytes(result.dtype));
    const struct tsi_dense work = take_reals(job, n + 8, n);
    const int info = tsi_lapack_stedc(result.dtype, 'I', n, values,
                                      tsi_dense_at(torn.bands, 1, first), result.data, work.data,
                                      work.rows * n, tsi_dense_take(job, 8 * (int64_t)n));
    return tsi_dense_converged(job->task, info);
}
TSI_DENSE_FUNCTION(half_eigh, half_eigh, for_halves)

enum { VALUES, ENDS, ROTATIONS, WORK = ROTATIONS + 2, LISTS = WORK + 2 };

struct join {
    struct tsi_lapack_update update;
    struct tsi_dense lists;   // with the rows that are named above
    struct tsi_dense vectors; // of the update
    int *origins;             // the number of each listed pair in the two halves
};

// Lists the eigenpairs of the halves, beginning with those that the coupling reaches. The others
// are final, and must not set the scale of the update: they may be far larger.
static void
list_pairs(struct join *join, const struct tsi_dense halves[2], bool is_coupled)
{
    int last = join->lists.columns;
    for (int h = 0; h < 2; h++) {
        const int n = halves[h].columns;
        join->update.cut = join->update.n;
        for (int i = 0; i < n; i++) {
            const double end = tsi_dense_get(halves[h], i, h == 0 ? n - 1 : 0);
            const int at = is_coupled && end != 0 ? join->update.n++ : --last;
            join->origins[at] = h * halves[0].columns + i;
            tsi_dense_set(join->lists, VALUES, at, tsi_dense_get(halves[h], n, i));
            tsi_dense_set(join->lists, ENDS, at, end);
        }
    }
}

// Replaces the coupled values by those of the whole matrix. Returns LAPACK's INFO.
static int
update_values(struct join *join, double coupling)
{
    double largest = fabs(coupling);
    for (int i = 0; i < join->update.n; i++) {
        largest = fmax(largest, fabs(tsi_dense_get(join->lists, VALUES, i)));
    }
    const int exponent = ilogb(largest);
    for (int i = 0; i < join->update.n; i++) {
        tsi_dense_set(join->lists, VALUES, i,
                      ldexp(tsi_dense_get(join->lists, VALUES, i), -exponent));
    }
    const int info =
        tsi_lapack_update(join->lists.dtype, ldexp(coupling, -exponent), &join->update);
    for (int i = 0; i < join->update.n; i++) {
        tsi_dense_set(join->lists, VALUES, i,
                      ldexp(tsi_dense_get(join->lists, VALUES, i), exponent));
    }
    return info;
}

// The place of listed value `j` in ascending order.
static int
rank_of(struct tsi_dense lists, int j)
{
    const double value = tsi_dense_get(lists, VALUES, j);
    int rank = 0;
    for (int i = 0; i < j; i++) {
        rank += tsi_dense_get(lists, VALUES, i) <= value;
    }
    for (int i = j + 1; i < lists.columns; i++) {
        rank += tsi_dense_get(lists, VALUES, i) < value;
    }
    return rank;
}

// Writes the weights for listed value `j` into a row of zeros.
static void
write_weights(const struct join *join, int j, struct tsi_dense row)
{
    const struct tsi_lapack_update *update = &join->update;
    if (j >= update->solved) {
        tsi_dense_set(row, 0, join->origins[j < update->n ? update->order[j] - 1 : j], 1);
    }
    for (int i = 0; j < update->solved && i < update->solved; i++) {
        tsi_dense_set(row, 0, join->origins[update->order[i] - 1],
                      tsi_dense_get(join->vectors, j, i));
    }
    for (int r = 2 * update->rotation_count - 2; r >= 0; r -= 2) {
        const int a = join->origins[update->rotated[r] - 1];
        const int b = join->origins[update->rotated[r + 1] - 1];
        const double cosine = tsi_dense_get(join->lists, ROTATIONS, r);
        const double sine = tsi_dense_get(join->lists, ROTATIONS, r + 1);
        const double x = tsi_dense_get(row, 0, a);
        const double y = tsi_dense_get(row, 0, b);
        tsi_dense_set(row, 0, a, cosine * x - sine * y);
        tsi_dense_set(row, 0, b, sine * x + cosine * y);
    }
}

// The result serves as workspace until it is written.
static struct join
take_join(struct tsi_dense_job *job, struct tsi_dense result)
{
    const int n = result.columns;
    struct join join = {.lists = take_reals(job, LISTS, n)};
    join.vectors = take_reals(job, n, n);
    join.origins = tsi_dense_take(job, 7 * (int64_t)n);
    join.update = (struct tsi_lapack_update){
        .values = tsi_dense_at(join.lists, VALUES, 0),
        .z = tsi_dense_at(join.lists, ENDS, 0),
        .rotated = join.origins + n,
        .rotations = tsi_dense_at(join.lists, ROTATIONS, 0),
        .order = join.origins + 3 * n,
        .vectors = join.vectors.data,
        .step = n,
        .square = result.data,
        .work = tsi_dense_at(join.lists, WORK, 0),
        .integers = join.origins + 4 * n,
    };
    return join;
}

static tess_status
join_halves(struct tsi_dense_job *job)
{
    const struct tsi_dense *halves = job->matrix;
    const struct tsi_dense result = job->matrix[2];
    const int n = result.columns;
    if (!is_half(halves[0], n / 2) || !is_half(halves[1], n - n / 2) || result.rows != n + 1) {
        return tsi_function_refuse(job->task);
    }
    if (!tsi_dense_is_finite(halves[0]) || !tsi_dense_is_finite(halves[1])) {
        return tsi_dense_fail_infinite(job->task);
    }
    const double coupling = tsi_dense_get(halves[0], n / 2 + 1, 0);
    const double factor = exp2(tsi_dense_get(halves[0], n / 2 + 1, 1));
    struct join join = take_join(job, result);
    list_pairs(&join, halves, coupling != 0);
    if (coupling != 0 && (join.update.cut == 0 || join.update.cut == join.update.n)) {
        return tsi_function_refuse(job->task); // a half is not orthogonal
    }
    const int info = coupling != 0 ? update_values(&join, coupling) : 0;
    memset(result.data, 0, (size_t)result.rows * (size_t)n * tess_dtype_bytes(result.dtype));
    for (int j = 0; info == 0 && j < n; j++) {
        const int rank = rank_of(join.lists, j);
        tsi_dense_set(result, n, rank, tsi_dense_get(join.lists, VALUES, j) * factor);
        write_weights(&join, j, tsi_dense_rows(result, rank, 1));
    }
    return tsi_dense_converged(job->task, info);
}
TSI_DENSE_FUNCTION(join_halves, join_halves, for_halves)

// From some rows of weights and the vectors of both halves, makes eigenvectors as columns.
static tess_status
combine_halves(struct tsi_dense_job *job)
{
    const struct tsi_dense weights = job->matrix[0];
    const struct tsi_dense result = job->matrix[3];
    if (job->matrix[1].rows + job->matrix[2].rows != result.rows) {
        return tsi_function_refuse(job->task);
    }
    for (int h = 0; h < 2; h++) {
        const struct tsi_dense half = job->matrix[1 + h];
        const int first = h * job->matrix[1].rows;
        tsi_lapack_gemm(job->dtype, "TT", result.columns, half.rows, half.rows, 1,
                        tsi_dense_at(weights, 0, first), weights.step, half.data, half.step, 0,
                        tsi_dense_at(result, first, 0), result.step);
    }
    return TESS_OK;
}
TSI_DENSE_FUNCTION(combine_halves, combine_halves, NULL)
