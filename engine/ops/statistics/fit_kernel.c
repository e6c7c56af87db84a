// SPDX-License-Identifier: Apache-2.0
//
// Least squares for one series at a time, in float64. Modified Gram-Schmidt on the columns and y
// gives a small triangular system, without squaring the condition number. If that system may be
// singular, Jacobi rotations find its singular values and the solution of least norm.

#include "engine/ops/statistics/fit_kernel.h"

#include <float.h>
#include <math.h>

#include "engine/base/number.h"
#include "engine/kernel/isa.h"
#include "engine/ops/statistics/batch_kernel.h"
#include "tessera/statistics.h"

enum { SWEEPS_MAX = 30 };

struct system {
    int terms;
    int64_t points;
    double *columns;                                         // one after the other, followed by y
    double scales[TESS_FIT_TERMS_MAX];                       // by which the columns were divided
    double rows[TESS_FIT_TERMS_MAX][TESS_FIT_TERMS_MAX + 1]; // the triangle and its right side
    double residual;
};

double
tsi_fit_dot(const double *x, const double *y, int64_t count)
{
    enum { VECTORS = 4, STEP = VECTORS * TSI_VECTOR_F64 };
    tsi_vector_f64 sums[VECTORS] = {{0}};
    int64_t i = 0;
    while (i + STEP <= count) {
        TSI_UNROLL
        for (int v = 0; v < VECTORS; v++, i += TSI_VECTOR_F64) {
            sums[v] += tsi_isa_load_f64(x + i) * tsi_isa_load_f64(y + i);
        }
    }
    const tsi_vector_f64 pair = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    double sum = pair[0] + pair[1];
    for (; i < count; i++) {
        sum += x[i] * y[i];
    }
    return sum;
}

static void
scale(double *x, int64_t count, double factor)
{
    for (int64_t i = 0; i < count; i++) {
        x[i] *= factor;
    }
}

static void
multiply(double *out, const double *x, const double *y, int64_t count)
{
    for (int64_t i = 0; i < count; i++) {
        out[i] = x[i] * y[i];
    }
}

static void
add_multiple(double *restrict out, const double *x, int64_t count, double factor)
{
    for (int64_t i = 0; i < count; i++) {
        out[i] += factor * x[i];
    }
}

double
tsi_fit_rescale(double *x, int64_t count, double *squares)
{
    *squares = tsi_fit_dot(x, x, count);
    if (isnan(*squares) || (*squares > 0x1p-200 && *squares < 0x1p200)) {
        return 1;
    }
    double peak = DBL_MIN;
    for (int64_t i = 0; i < count; i++) {
        peak = fabs(x[i]) > peak ? fabs(x[i]) : peak;
    }
    const double divisor = isinf(peak) ? 1 : ldexp(1, ilogb(peak));
    scale(x, count, 1 / divisor);
    *squares = tsi_fit_dot(x, x, count);
    return divisor;
}

static double *
column(const struct system *system, int j)
{
    return system->columns + j * system->points;
}

// Reads the selected points and applies their weights. The highest power comes first.
static void
read_columns(struct system *system, const tsi_fit_parameters *fit,
             const struct tsi_batch_series *inputs)
{
    const uint8_t *mask = inputs[TSI_FIT_MASK].data;
    const int terms = system->terms;
    const int given = fit->is_polynomial ? 1 : terms;
    for (int j = 0; j < given; j++) {
        system->points = tsi_batch_read(&inputs[TSI_FIT_X + j], mask, column(system, j));
    }
    const int64_t points = tsi_batch_read(&inputs[TSI_FIT_Y], mask, column(system, terms));
    if (fit->is_polynomial) {
        double *ones = column(system, terms - 1);
        for (int64_t i = 0; i < points; i++) {
            ones[i] = 1;
        }
        for (int j = terms - 2; j >= 0; j--) {
            multiply(column(system, j), column(system, j + 1), column(system, 0), points);
        }
    }
    if (fit->has_weights) {
        double *weights = column(system, terms + 1);
        tsi_batch_read(&inputs[TSI_FIT_X + given], mask, weights);
        for (int j = 0; j <= terms; j++) {
            multiply(column(system, j), column(system, j), weights, points);
        }
    }
}

// As in NumPy, powers get length 1, while other columns keep their proportions.
static void
scale_columns(struct system *system, bool is_polynomial)
{
    double squares;
    const double shared =
        is_polynomial ? 1
                      : tsi_fit_rescale(system->columns, system->terms * system->points, &squares);
    for (int j = 0; j < system->terms; j++) {
        double *x = column(system, j);
        squares = is_polynomial ? tsi_fit_dot(x, x, system->points) : 0;
        system->scales[j] = squares > 0 ? sqrt(squares) : shared;
        if (squares > 0) {
            scale(x, system->points, 1 / system->scales[j]);
        }
    }
}

// Returns the Frobenius norm of the triangle, which is finite if all columns are.
static double
make_triangle(struct system *system)
{
    const int64_t points = system->points;
    double total = 0;
    for (int i = 0; i < system->terms; i++) {
        const double *x = column(system, i);
        const double squares = tsi_fit_dot(x, x, points);
        const double inverse = squares >= DBL_MIN ? 1 / squares : 0;
        double *row = system->rows[i];
        row[i] = sqrt(squares);
        for (int j = i + 1; j <= system->terms; j++) {
            const double factor = tsi_fit_dot(x, column(system, j), points) * inverse;
            add_multiple(column(system, j), x, points, -factor);
            row[j] = factor * row[i];
        }
        total += tsi_fit_dot(row, row, system->terms);
    }
    const double *rest = column(system, system->terms);
    system->residual = tsi_fit_dot(rest, rest, points);
    return sqrt(total);
}

// The determinant gives a lower bound for the ratio of the extreme singular values.
static bool
is_surely_regular(const struct system *system, double norm, double rtol)
{
    double bound = 1;
    for (int i = 0; i < system->terms; i++) {
        bound *= system->rows[i][i] / norm;
    }
    return bound > rtol && system->points >= system->terms;
}

// This and solve_singular() return the rank.
static int
solve_regular(const struct system *system, double *x)
{
    const int terms = system->terms;
    for (int i = terms - 1; i >= 0; i--) {
        const double *row = system->rows[i];
        x[i] = (row[terms] - tsi_fit_dot(row + i + 1, x + i + 1, terms - i - 1)) / row[i];
    }
    return terms;
}

// Makes two rows orthogonal. Returns false if they already are.
static bool
rotate_rows(double *x, double *y, int terms)
{
    const double xx = tsi_fit_dot(x, x, terms);
    const double yy = tsi_fit_dot(y, y, terms);
    const double xy = tsi_fit_dot(x, y, terms);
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

// Once the rows are orthogonal, their lengths are the singular values.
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
        squares[i] = tsi_fit_dot(system->rows[i], system->rows[i], terms);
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

static double
default_rtol(const struct system *system, bool is_polynomial, tess_dtype dtype)
{
    if (is_polynomial) {
        return (double)system->points * (dtype == TESS_F32 ? FLT_EPSILON : DBL_EPSILON);
    }
    return (double)tsi_number_larger(system->points, system->terms) * DBL_EPSILON;
}

static void
fit_series(const tess_task *task, const struct tsi_batch_series *inputs, double *result,
           void *workspace)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, task);
    struct system system = {fit->terms, .columns = workspace};
    read_columns(&system, fit, inputs);
    scale_columns(&system, fit->is_polynomial);
    const double norm = make_triangle(&system);
    const double rtol = fit->rtol >= 0
                            ? fit->rtol
                            : default_rtol(&system, fit->is_polynomial, inputs[TSI_FIT_X].dtype);
    const int rank = !isfinite(norm) ? -1
                     : is_surely_regular(&system, norm, rtol)
                         ? solve_regular(&system, result)
                         : solve_singular(&system, rtol, result);
    const bool is_defined = rank >= 0 && system.points > 0 && !isnan(system.residual);
    for (int j = 0; j < fit->terms; j++) {
        result[j] = is_defined ? result[j] / system.scales[j] : NAN;
    }
    result[fit->terms + TSI_FIT_RESIDUAL] = is_defined ? system.residual : NAN;
    result[fit->terms + TSI_FIT_RANK] = rank;
}

static int
count_inputs(const tsi_fit_parameters *fit)
{
    return TSI_FIT_X + (fit->is_polynomial ? 1 : fit->terms) + fit->has_weights;
}

static int
count_columns(const tsi_fit_parameters *fit)
{
    return fit->terms + 1 + fit->has_weights;
}

struct tsi_resources
tsi_resources_fit(const tess_task *largest)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, largest);
    return tsi_batch_resources(largest, count_inputs(fit), count_columns(fit));
}

tess_status
tsi_function_fit(tess_task *task)
{
    const tsi_fit_parameters *fit = TSI_PARAMETERS(fit, task);
    if (fit->terms < 1 || fit->terms > TESS_FIT_TERMS_MAX ||
        task->input_count != count_inputs(fit) ||
        !tsi_batch_has_mask(task, TSI_FIT_MASK, 0, task->input_count) ||
        tsi_batch_length(task, task->results) != fit->terms + TSI_FIT_DETAILS) {
        return tsi_function_refuse(task);
    }
    return tsi_batch_run(task, fit_series, count_columns(fit));
}
