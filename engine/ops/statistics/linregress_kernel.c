// SPDX-License-Identifier: Apache-2.0
//
// The statistics of a straight line through each series. Once x and y are centred, three sums of
// products give all results. The sums of two parts of a series can be merged.

#include <float.h>
#include <math.h>
#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/kernel/one.h"
#include "engine/ops/statistics/batch_kernel.h"
#include "engine/ops/statistics/fit_kernel.h"
#include "engine/ops/statistics/tails_kernel.h"
#include "tessera/statistics.h"

enum { INPUTS = 3, WORKSPACE_WORDS = 3 };

// Returns 1 / B(a, ½) by an asymptotic series, after a recurrence has made `a` large enough.
static double
inverse_beta(double a)
{
    double factor = 0.56418958354775628695; // 1/√π
    while (a < 16) {
        factor *= a / (a + 0.5);
        a++;
    }
    const double z = 1 / (a * a);
    const double series = -1.0 / 8 + z * (1.0 / 192 + z * (-1.0 / 640 + z * (17.0 / 14336)));
    return factor * sqrt(a) * tsi_one_exp(series / a);
}

// Returns the p-value of a correlation `r` between normal samples of more than two points.
static double
find_pvalue(double r, double count, int alternative)
{
    if (isnan(r)) {
        return NAN;
    }
    const double a = count / 2 - 1;
    const double rest = (1 - r) * (1 + r);
    const double logarithm = rest < 0.5 ? tsi_one_log(rest) : tsi_one_log1p(-r * r);
    const double density = tsi_one_exp(a * logarithm) * fabs(r) * inverse_beta(a);
    const double both = r * r > 1.5 / (a + 2.5)
                            ? density * tsi_tails_beta_fraction(a, 0.5, rest)
                            : 1 - density * tsi_tails_beta_fraction(0.5, a, r * r);
    if (alternative == TESS_ALTERNATIVE_TWO_SIDED) {
        return both;
    }
    return (r > 0) == (alternative == TESS_ALTERNATIVE_GREATER) ? both / 2 : 1 - both / 2;
}

static double
sum_products(const double *x, const double *y, int64_t count)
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

// Divides `x` by a power of two if products of its squares could overflow or underflow. Returns the
// divisor, and stores the new sum of squares.
static double
rescale(double *x, int64_t count, double *squares)
{
    *squares = sum_products(x, x, count);
    if (isnan(*squares) || (*squares > 0x1p-200 && *squares < 0x1p200)) {
        return 1;
    }
    double peak = DBL_MIN;
    for (int64_t i = 0; i < count; i++) {
        peak = fabs(x[i]) > peak ? fabs(x[i]) : peak;
    }
    const double divisor = isinf(peak) ? 1 : ldexp(1, ilogb(peak));
    for (int64_t i = 0; i < count; i++) {
        x[i] /= divisor;
    }
    *squares = sum_products(x, x, count);
    return divisor;
}

struct sample {
    double mean;
    double scale;   // by which the deviations were divided
    double squares; // their sum of squares after that
    double rest;    // what rounding has taken from the mean; only parts of a series have it
};

struct state {
    struct sample x;
    struct sample y;
    double product; // the sum of the products of their deviations
    double count;
};

static_assert(sizeof(struct state) == TSI_LINREGRESS_STATE_WORDS * sizeof(double),
              "a state is a series of doubles");

// Replaces `x` by its deviations, which are exactly 0 if it is constant.
static struct sample
centre(double *x, const double *ones, int64_t count)
{
    int64_t equal = 0;
    while (equal < count && x[equal] == x[0]) {
        equal++;
    }
    const bool is_constant = equal == count && count > 0;
    const double mean = is_constant ? x[0] : sum_products(x, ones, count) / (double)count;
    for (int64_t i = 0; i < count; i++) {
        x[i] -= mean;
    }
    double squares = 0;
    const double scale = is_constant ? 1 : rescale(x, count, &squares);
    return (struct sample){mean, scale, squares, 0};
}

// Adds `count` copies of `value` in the order of NumPy's pairwise summation.
static double
sum_copies(double value, int64_t count)
{
    enum { LANES = 8, BLOCK = 128 };
    if (count > BLOCK) {
        const int64_t first = count / 2 / LANES * LANES;
        return sum_copies(value, first) + sum_copies(value, count - first);
    }
    double sum = 0;
    for (int64_t i = 0; i < count / LANES; i++) {
        sum += value;
    }
    sum *= LANES;
    for (int64_t i = 0; i < count % LANES; i++) {
        sum += value;
    }
    return sum;
}

// SciPy divides 0 by 0 for a constant `y` only if its mean is exact. Otherwise all deviations equal
// the rounding error, and are uncorrelated with `x`.
static double
correlate(struct sample x, struct sample y, double product, double count)
{
    if (product == 0 && y.squares == 0 && x.squares > 0 &&
        sum_copies(y.mean, (int64_t)count) / count != y.mean) {
        return 0;
    }
    return product / sqrt(x.squares * y.squares);
}

static void
describe_line(struct sample x, struct sample y, double product, double count, int alternative,
              double *result)
{
    const double cosine = correlate(x, y, product, count);
    const double r = fabs(cosine) > 1 || count == 2 ? round(cosine) : cosine;
    const double slope = product / x.squares * (y.scale / x.scale);
    const double x_std = sqrt(x.squares / count) * x.scale;
    const double y_std = sqrt(y.squares / count) * y.scale;
    const bool is_exact = count == 2 && !isnan(slope);
    const double error = is_exact ? 0 : sqrt((1 - r) * (1 + r) / (count - 2)) * y_std;
    const double offset = x.mean / x_std;
    result[TESS_LINREGRESS_SLOPE] = slope;
    result[TESS_LINREGRESS_INTERCEPT] = y.mean - slope * x.mean;
    result[TESS_LINREGRESS_RVALUE] = r;
    result[TESS_LINREGRESS_PVALUE] = is_exact ? y_std == 0 : find_pvalue(r, count, alternative);
    result[TESS_LINREGRESS_STDERR] = error / x_std;
    result[TESS_LINREGRESS_INTERCEPT_STDERR] = error * sqrt(1 + offset * offset);
    result[TESS_LINREGRESS_POINTS] = count;
    result[TESS_LINREGRESS_X_MEAN] = x.mean;
    result[TESS_LINREGRESS_Y_MEAN] = y.mean;
    result[TESS_LINREGRESS_X_STD] = x_std;
    result[TESS_LINREGRESS_Y_STD] = y_std;
}

// Leaves the deviations of x, those of y, and as many ones in the workspace.
static struct state
sum_series(const struct tsi_batch_series *inputs, void *workspace)
{
    double *x = workspace;
    const int64_t count = tsi_batch_read(&inputs[TSI_FIT_X], inputs[TSI_FIT_MASK].data, x);
    double *y = x + count;
    double *ones = y + tsi_batch_read(&inputs[TSI_FIT_Y], inputs[TSI_FIT_MASK].data, y);
    for (int64_t i = 0; i < count; i++) {
        ones[i] = 1;
    }
    const struct sample of_x = centre(x, ones, count);
    const struct sample of_y = centre(y, ones, count);
    return (struct state){of_x, of_y, sum_products(x, y, count), (double)count};
}

static void
describe_state(const tess_task *task, struct state state, double *result)
{
    describe_line(state.x, state.y, state.product, state.count,
                  TSI_PARAMETERS(linregress, task)->alternative, result);
}

static void
regress_series(const tess_task *task, const struct tsi_batch_series *inputs, double *result,
               void *workspace)
{
    describe_state(task, sum_series(inputs, workspace), result);
}

static void
sum_part(const tess_task *, const struct tsi_batch_series *inputs, double *result, void *workspace)
{
    struct state state = sum_series(inputs, workspace);
    const int64_t count = (int64_t)state.count;
    const double *x = workspace;
    state.x.rest = sum_products(x, x + 2 * count, count) / state.count * state.x.scale;
    state.y.rest = sum_products(x + count, x + 2 * count, count) / state.count * state.y.scale;
    memcpy(result, &state, sizeof state);
}

// The deviations of two parts and the distance of their means, in the scale of the merged sample.
struct merged {
    struct sample sample;
    double factors[2];
    double distance;
};

static struct merged
merge_samples(struct sample a, struct sample b, double share, double weight)
{
    const double distance = (b.mean - a.mean) + (b.rest - a.rest);
    const double scales[] = {a.squares > 0 ? a.scale : 0, b.squares > 0 ? b.scale : 0};
    double scaled = distance;
    double square = 0;
    const double scale = fmax(fmax(scales[0], scales[1]), rescale(&scaled, 1, &square));
    const double step = a.rest + distance * share;
    const double mean = isfinite(step) ? a.mean + step : a.mean * (1 - share) + b.mean * share;
    struct merged made = {.sample = {.mean = mean, .scale = scale, .rest = (a.mean - mean) + step},
                          .factors = {scales[0] / scale, scales[1] / scale},
                          .distance = distance / scale};
    made.sample.squares = a.squares * made.factors[0] * made.factors[0] +
                          b.squares * made.factors[1] * made.factors[1] +
                          made.distance * made.distance * weight;
    return made;
}

static struct state
merge_states(struct state a, struct state b)
{
    if (a.count == 0 || b.count == 0) {
        return a.count == 0 ? b : a;
    }
    const double share = b.count / (a.count + b.count);
    const double weight = a.count * share;
    const struct merged x = merge_samples(a.x, b.x, share, weight);
    const struct merged y = merge_samples(a.y, b.y, share, weight);
    const double product = a.product * x.factors[0] * y.factors[0] +
                           b.product * x.factors[1] * y.factors[1] +
                           x.distance * y.distance * weight;
    return (struct state){x.sample, y.sample, product, a.count + b.count};
}

static struct state
read_state(const struct tsi_batch_series *series)
{
    struct state state;
    memcpy(&state, series->data, sizeof state);
    return state;
}

static void
merge_parts(const tess_task *, const struct tsi_batch_series *inputs, double *result, void *)
{
    const struct state state = merge_states(read_state(&inputs[1]), read_state(&inputs[0]));
    memcpy(result, &state, sizeof state);
}

static void
finish_parts(const tess_task *task, const struct tsi_batch_series *inputs, double *result, void *)
{
    struct state state = read_state(inputs);
    state.count =
        fmin(fmax(state.count, 0), UINT32_MAX); // it bounds loops, and a peer may have forged it
    describe_state(task, state, result);
}

struct tsi_resources
tsi_resources_linregress(const tess_task *largest)
{
    return tsi_batch_resources(largest, INPUTS, WORKSPACE_WORDS);
}

// The inputs are either points or states. The result has `length` numbers for each series.
static tess_status
run(tess_task *task, tsi_batch_function *function, int64_t length)
{
    const bool has_points = task->input_count == INPUTS;
    bool is_valid = !has_points || tsi_batch_has_mask(task, TSI_FIT_MASK, 0, INPUTS);
    for (int i = 0; i < task->input_count && !has_points && is_valid; i++) {
        is_valid = task->inputs[i].dtype == TESS_F64 &&
                   tsi_batch_length(task, &task->inputs[i]) == TSI_LINREGRESS_STATE_WORDS;
    }
    if ((unsigned)TSI_PARAMETERS(linregress, task)->alternative > TESS_ALTERNATIVE_GREATER ||
        !is_valid || tsi_batch_length(task, task->results) != length) {
        return tsi_function_refuse(task);
    }
    return tsi_batch_run(task, function, WORKSPACE_WORDS);
}

tess_status
tsi_function_linregress(tess_task *task)
{
    return run(task, regress_series, TESS_LINREGRESS_FIELDS);
}

tess_status
tsi_function_linregress_part(tess_task *task)
{
    return run(task, sum_part, TSI_LINREGRESS_STATE_WORDS);
}

tess_status
tsi_function_linregress_merge(tess_task *task)
{
    if (task->input_count == 1 || task->inputs->count == 0) {
        return tsi_function_keep_last(task);
    }
    return run(task, merge_parts, TSI_LINREGRESS_STATE_WORDS);
}

tess_status
tsi_function_linregress_finish(tess_task *task)
{
    return run(task, finish_parts, TESS_LINREGRESS_FIELDS);
}
