// SPDX-License-Identifier: Apache-2.0
//
// Least squares for many series, in float64. One pass over a group of series reduces each to a
// small triangular system, without squaring the condition number. If that system may be singular,
// Jacobi rotations find its singular values and the solution of least norm.

#include "engine/ops/statistics/fit_kernel.h"

#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/statistics/fit_state_kernel.h"
#include "tessera/statistics.h"

enum { SWEEPS_MAX = 30, THREADS_MAX = 16, THREAD_ELEMENTS_MIN = 1 << 18 };

// The triangle of one series, with its right side.
struct system {
    int terms;
    double points;
    double rows[TESS_FIT_TERMS_MAX][TESS_FIT_TERMS_MAX + 1];
    double residual;
};

static double
sum_products(const double *x, const double *y, int count)
{
    double sum = 0;
    for (int i = 0; i < count; i++) {
        sum += x[i] * y[i];
    }
    return sum;
}

static void
add_multiple(double *restrict out, const double *x, int64_t count, double factor)
{
    for (int64_t i = 0; i < count; i++) {
        out[i] += factor * x[i];
    }
}

// Makes two rows orthogonal. Returns false if they already are.
static bool
rotate_rows(double *x, double *y, int terms)
{
    const double xx = sum_products(x, x, terms);
    const double yy = sum_products(y, y, terms);
    const double xy = sum_products(x, y, terms);
    if (xy * xy <= DBL_EPSILON * DBL_EPSILON * xx * yy) {
        return false;
    }
    const double ratio = (yy - xx) / (2 * xy);
    const double tangent = 1 / (ratio + copysign(sqrt(1 + ratio * ratio), ratio));
    const double cosine = 1 / sqrt(1 + tangent * tangent);
    for (int j = 0; j <= terms; j++) {
        const double old = x[j];
        x[j] = cosine * (old - tangent * y[j]);
        y[j] = cosine * (y[j] + tangent * old);
    }
    return true;
}

// Returns the rank. Once the rows are orthogonal, their lengths are the singular values.
static int
solve_singular(struct system *system, double rtol, double *x)
{
    const int terms = system->terms;
    for (int sweep = 0, rotations = 1; sweep < SWEEPS_MAX && rotations > 0; sweep++) {
        rotations = 0;
        for (int i = 0; i < terms; i++) {
            for (int j = i + 1; j < terms; j++) {
                rotations += rotate_rows(system->rows[i], system->rows[j], terms);
            }
        }
    }
    double squares[TESS_FIT_TERMS_MAX];
    double largest = 0;
    for (int i = 0; i < terms; i++) {
        squares[i] = sum_products(system->rows[i], system->rows[i], terms);
        largest = fmax(largest, squares[i]);
        x[i] = 0;
    }
    int rank = 0;
    for (int i = 0; i < terms; i++) {
        const double side = system->rows[i][terms];
        int larger = 0; // Rounding errors must not raise the rank above the number of points.
        for (int j = 0; j < terms; j++) {
            larger += squares[j] > squares[i];
        }
        if (squares[i] > rtol * rtol * largest && larger < system->points) {
            add_multiple(x, system->rows[i], terms, side / squares[i]);
            rank++;
        } else {
            system->residual += side * side;
        }
    }
    return rank;
}

// Solves one series whose columns have the given sums of `squares`. As in NumPy, powers are scaled
// to length 1, while other columns keep their proportions.
static int
solve_scaled(struct tsi_fit_group *group, int lane, const double *squares, double rtol, double *x)
{
    const int terms = group->terms;
    struct system system = {terms, group->points[lane], .residual = group->residual[lane]};
    double scales[TESS_FIT_TERMS_MAX + 1] = {0};
    for (int j = 0; j <= terms; j++) {
        scales[j] = j < terms && squares[j] > 0 ? 1 / sqrt(squares[j]) : 1;
        for (int i = 0; i < terms; i++) {
            system.rows[i][j] = group->triangle[i][j][lane] * scales[j];
        }
    }
    const int rank = solve_singular(&system, rtol, x);
    for (int j = 0; j < terms; j++) {
        x[j] *= scales[j];
    }
    group->residual[lane] = system.residual;
    return rank;
}

// Finds the sum of squares of each column of a polynomial, and otherwise their mean for all.
// Returns the number of columns that were given as 0.
static inline int
measure_columns(const struct tsi_fit_group *group, int lane, double *squares)
{
    double total = 0;
    int zeros = 0;
    for (int j = 0; j < group->terms; j++) {
        double sum = 0;
        for (int i = 0; i <= j; i++) {
            sum += group->triangle[i][j][lane] * group->triangle[i][j][lane];
        }
        squares[j] = sum;
        total += sum;
        zeros += sum == 0 && group->factors[j][lane] != 0;
    }
    for (int j = 0; j < group->terms && !group->is_polynomial; j++) {
        squares[j] = total / group->terms;
    }
    return zeros;
}

// Returns the rank. The determinant bounds the ratio of the extreme singular values, which usually
// proves that back substitution is enough.
static int
solve_series(struct tsi_fit_group *group, int lane, const double *squares, double rtol, double *x)
{
    const int terms = group->terms;
    double bound = 1;
    for (int i = terms - 1; i >= 0; i--) {
        if (!isfinite(squares[i])) {
            return -1;
        }
        tsi_fit_lanes *row = group->triangle[i];
        double side = row[terms][lane];
        for (int j = i + 1; j < terms; j++) {
            side -= row[j][lane] * x[j];
        }
        x[i] = side / row[i][lane];
        bound *= row[i][lane] * row[i][lane] / (squares[i] * terms);
    }
    const bool is_regular = bound > rtol * rtol && group->points[lane] >= terms;
    return is_regular ? terms : solve_scaled(group, lane, squares, rtol, x);
}

// Changes the factors if squares are out of range, and returns whether it did. Each changes at most
// once. As in NumPy, a power whose length overflows is dropped.
static bool
adjust_factors(struct tsi_fit_group *group, int lane, const double *squares)
{
    bool is_changed = false;
    for (int j = 0; j < group->terms && group->points[lane] > 0; j++) {
        double *factor = &group->factors[j][lane];
        if (group->is_polynomial && !isfinite(squares[j])) {
            is_changed = *factor != 0;
            *factor = 0;
            break;
        }
        if (!group->is_polynomial && *factor == 1 &&
            !(squares[j] > 0x1p-600 && squares[j] < 0x1p600)) {
            *factor = squares[j] < 1 ? 0x1p600 : 0x1p-600;
            is_changed = true;
        }
    }
    return is_changed;
}

static double
find_rtol(const tess_task *task, double points)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, task);
    if (fit->rtol >= 0) {
        return fit->rtol;
    }
    if (fit->is_polynomial) {
        const int x = task->input_count > TSI_FIT_X ? TSI_FIT_X : task->input_count - 1;
        return points * (task->inputs[x].dtype == TESS_F32 ? FLT_EPSILON : DBL_EPSILON);
    }
    return (points > fit->terms ? points : fit->terms) * DBL_EPSILON;
}

static void
solve_group(const tess_task *task, struct tsi_fit_group *group, struct tsi_batch_group result)
{
    const int terms = group->terms;
    const int64_t step = result.element_step / (int64_t)sizeof(double);
    double squares[TESS_FIT_TERMS_MAX] = {0};
    double x[TESS_FIT_TERMS_MAX] = {0};
    for (int lane = 0; lane < group->count; lane++) {
        const int zeros = measure_columns(group, lane, squares);
        const double points = group->points[lane];
        const int rank =
            points > 0 ? solve_series(group, lane, squares, find_rtol(task, points), x) : 0;
        const bool is_defined = rank >= 0 && points > 0 && !isnan(group->residual[lane]);
        double *out = (void *)(result.data + lane * result.series_step);
        for (int j = 0; j < terms; j++) {
            out[j * step] = is_defined ? x[j] * group->factors[j][lane] : NAN;
        }
        out[(terms + TESS_FIT_RESIDUAL) * step] = is_defined ? group->residual[lane] : NAN;
        out[(terms + TESS_FIT_RANK) * step] = rank;
        out[(terms + TESS_FIT_POINTS) * step] = points;
        out[(terms + TESS_FIT_ZERO_COLUMNS) * step] = zeros;
    }
}

// Loads a block of points from `first` on, as float64 except for the mask. Unused lanes become 0.
static void
load_block(struct tsi_fit_group *group, struct tsi_batch_group input, tess_dtype dtype,
           int64_t first, int64_t length, void *block)
{
    const int64_t rows = tsi_number_smaller(length - first, TSI_FIT_ROWS);
    const size_t bytes = tess_dtype_bytes(dtype);
    const int64_t pitch = TSI_FIT_LANES * (int64_t)bytes;
    const char *from = input.data + first * input.element_step;
    void *to = dtype == TESS_F64 || block == group->mask ? block : group->staging;
    if (group->count == TSI_FIT_LANES || input.series_step == 0) {
        // The last block is followed by the first one of the next group.
        const int64_t ahead = first + rows < length
                                  ? rows * input.element_step
                                  : TSI_FIT_LANES * input.series_step - first * input.element_step;
        tsi_kernel_load(rows, TSI_FIT_LANES, bytes, to, from, input.element_step, input.series_step,
                        ahead);
    } else {
        memset(to, 0, (size_t)(rows * pitch));
        tsi_kernel_copy(rows, group->count, bytes, to, pitch, (int64_t)bytes, from,
                        input.element_step, input.series_step);
    }
    if (to != block) {
        tsi_kernel()->cast[dtype][TESS_F64](rows * TSI_FIT_LANES, block, to);
    }
}

static void
clear_triangles(struct tsi_fit_group *group)
{
    memset(group->triangle, 0, (size_t)group->terms * sizeof group->triangle[0]);
    memset(group->residual, 0, sizeof group->residual);
    memset(group->points, 0, sizeof group->points);
}

static void
make_triangles(const tess_task *task, struct tsi_fit_group *group,
               const struct tsi_batch_group *inputs)
{
    tsi_fit_add *const add = TSI_CHOSEN(tsi_isa_fit);
    const int64_t length = tsi_batch_length(task, task->inputs);
    clear_triangles(group);
    for (int64_t first = 0; first < length; first += TSI_FIT_ROWS) {
        for (int i = 0; i < task->input_count; i++) {
            const bool is_weights = group->has_weights && i == task->input_count - 1;
            void *block = is_weights ? group->weights
                          : i == TSI_FIT_MASK
                              ? (void *)group->mask
                              : group->columns[i == TSI_FIT_Y ? group->terms : i - TSI_FIT_X];
            if (i != TSI_FIT_MASK || group->has_mask) {
                load_block(group, inputs[i], task->inputs[i].dtype, first, length, block);
            }
        }
        add(group, tsi_number_smaller(length - first, TSI_FIT_ROWS));
    }
}

static struct tsi_fit_group *
begin_group(const tess_task *task, int64_t count, void *workspace)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, task);
    struct tsi_fit_group *group = workspace;
    group->count = count;
    group->terms = fit->terms;
    group->is_polynomial = fit->is_polynomial;
    group->has_weights = fit->has_weights;
    for (int j = 0; j < fit->terms; j++) {
        for (int lane = 0; lane < TSI_FIT_LANES; lane++) {
            group->factors[j][lane] = 1;
        }
    }
    return group;
}

// Makes the triangles again until the squares of their columns are in range.
static struct tsi_fit_group *
reduce_points(const tess_task *task, const struct tsi_batch_group *inputs, int64_t count,
              void *workspace)
{
    struct tsi_fit_group *group = begin_group(task, count, workspace);
    double squares[TESS_FIT_TERMS_MAX] = {0};
    group->has_mask = task->inputs[TSI_FIT_MASK].dtype == TESS_BOOL;
    for (bool is_done = false; !is_done;) {
        make_triangles(task, group, inputs);
        is_done = true;
        for (int lane = 0; lane < count; lane++) {
            (void)measure_columns(group, lane, squares);
            is_done = !adjust_factors(group, lane, squares) && is_done;
        }
    }
    return group;
}

static void
fit_group(const void *task, const struct tsi_batch_group *inputs, struct tsi_batch_group result,
          int64_t count, void *workspace)
{
    solve_group(task, reduce_points(task, inputs, count, workspace), result);
}

static void
fit_part(const void *task, const struct tsi_batch_group *inputs, struct tsi_batch_group result,
         int64_t count, void *workspace)
{
    tsi_fit_state_store(reduce_points(task, inputs, count, workspace), result);
}

static struct tsi_fit_group *
merge_states(const tess_task *task, const struct tsi_batch_group *states, int state_count,
             int64_t count, void *workspace)
{
    struct tsi_fit_group *group = begin_group(task, count, workspace);
    clear_triangles(group);
    tsi_fit_state_merge(group, states, state_count);
    return group;
}

static void
merge_parts(const void *task, const struct tsi_batch_group *inputs, struct tsi_batch_group result,
            int64_t count, void *workspace)
{
    tsi_fit_state_store(merge_states(task, inputs, 2, count, workspace), result);
}

static void
finish_parts(const void *task, const struct tsi_batch_group *inputs, struct tsi_batch_group result,
             int64_t count, void *workspace)
{
    solve_group(task, merge_states(task, inputs, 1, count, workspace), result);
}

// The result is small, so the size of y decides how many threads may share a task.
struct tsi_resources
tsi_resources_fit(const tess_task *largest)
{
    const int64_t threads = tsi_number_smaller(
        largest->inputs->count / tsi_threshold(THREAD_ELEMENTS_MIN) + 1, THREADS_MAX);
    return (struct tsi_resources){.workspace_bytes =
                                      (uint64_t)threads * sizeof(struct tsi_fit_group)};
}

enum form { POINTS, STATES, SOLUTION };

static tess_status
run(tess_task *task, enum form from, enum form to, tsi_batch_group_function *function)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, task);
    if (fit->terms < 1 || fit->terms > TESS_FIT_TERMS_MAX) {
        return tsi_function_refuse(task);
    }
    const int inputs = TSI_FIT_X + (fit->is_polynomial ? 1 : fit->terms) + fit->has_weights;
    const int64_t length =
        to == STATES ? tsi_fit_state_words(fit->terms) : fit->terms + TESS_FIT_FIELDS;
    const bool has_inputs =
        from == STATES ? task->inputs->dtype == TESS_F64 &&
                             tsi_batch_length(task, task->inputs) == tsi_fit_state_words(fit->terms)
                       : task->input_count == inputs && tsi_batch_has_one_length(task, 0, inputs);
    if (!has_inputs || tsi_batch_length(task, task->results) != length) {
        return tsi_function_refuse(task);
    }
    return tsi_batch_run_groups(task, function, task, TSI_FIT_LANES, sizeof(struct tsi_fit_group));
}

tess_status
tsi_function_fit(tess_task *task)
{
    return run(task, POINTS, SOLUTION, fit_group);
}

tess_status
tsi_function_fit_part(tess_task *task)
{
    return run(task, POINTS, STATES, fit_part);
}

tess_status
tsi_function_fit_merge(tess_task *task)
{
    if (task->input_count == 1 || task->inputs->count == 0) {
        return tsi_function_keep_last(task);
    }
    return tsi_function_is_like_result(task, &task->inputs[1])
               ? run(task, STATES, STATES, merge_parts)
               : tsi_function_refuse(task);
}

// The second input is one element with the dtype of x, on which the default cutoff depends.
tess_status
tsi_function_fit_finish(tess_task *task)
{
    return run(task, STATES, SOLUTION, finish_parts);
}
