// SPDX-License-Identifier: Apache-2.0
//
// The upper tails of the χ² and F distributions. The incomplete gamma and beta functions are a
// series or a continued fraction, of the smaller tail.

#include "engine/ops/statistics/tails_kernel.h"

#include <float.h>
#include <math.h>

#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/kernel/one.h"

static constexpr int TERMS_MAX = 1 << 22;   // enough for 10¹¹ degrees of freedom
static constexpr double FREEDOM_MAX = 1e11; // of χ², and of the smaller side of F
static constexpr double TINY = 1e-300;
static constexpr uint64_t ELEMENT_NS = 300;

double
tsi_tails_beta_fraction(double a, double b, double x)
{
    double value = 1;
    double numerator = 0; // of the previous convergent, relative to the present denominator
    double denominator = 1;
    for (int k = 0; k < TERMS_MAX && !isnan(value); k++) {
        const double middle = a + 2 * k + 1;
        const double odd = -x * (a + k) * (a + b + k) / ((middle - 1) * middle);
        const double even = x * (k + 1) * (b - k - 1) / (middle * (middle + 1));
        const double previous = value;
        numerator = value + odd * numerator;
        denominator = 1 + odd * denominator;
        const double inverse = 1 / (denominator + even);
        value = (numerator + even * value) * inverse;
        numerator *= inverse;
        denominator *= inverse;
        if (fabs(value - previous) <= 4 * DBL_EPSILON * value) {
            return value / a;
        }
    }
    return NAN;
}

// A parameter with log(aᵃ·e⁻ᵃ / Γ(a)), which the next element usually needs again.
struct peak {
    double a;
    double log;
};

// Stirling's series holds once a recurrence has made the argument large enough.
static void
set_peak(struct peak *peak, double a)
{
    if (peak->a == a) {
        return;
    }
    double b = a;
    double product = 1;
    while (b < 16) {
        product *= b;
        b += 1;
    }
    const double z = 1 / (b * b);
    const double series =
        1.0 / 12 + z * (-1.0 / 360 + z * (1.0 / 1260 + z * (-1.0 / 1680 + z / 1188)));
    *peak = (struct peak){a, tsi_one_log(b / (2 * M_PI)) / 2 - series / b};
    if (b > a) {
        peak->log += a * tsi_one_log(a) - b * tsi_one_log(b) + (b - a) + tsi_one_log(product);
    }
}

// Returns log(xᵃ·e⁻ˣ / Γ(a)), whose terms would cancel where `a` is large.
static double
log_density(struct peak *peak, double a, double x)
{
    set_peak(peak, a);
    const double ratio = x > a / 2 ? tsi_one_log1p((x - a) / a) : tsi_one_log(x) - tsi_one_log(a);
    return peak->log + (a * ratio - (x - a));
}

// Returns the integral of tᵃ⁻¹·e⁻ᵗ above `x`, divided by xᵃ·e⁻ˣ, for x > a + 1.
static double
gamma_fraction(double a, double x)
{
    double value = x + 1 - a;
    double upper = value;
    double lower = INFINITY;
    for (int k = 1; k < TERMS_MAX; k++) {
        upper = x + 2 * k + 1 - a + k * (a - k) / upper;
        lower = x + 2 * k + 1 - a + k * (a - k) / lower;
        value *= upper / lower;
        if (!(fabs(upper / lower - 1) > 2 * DBL_EPSILON)) {
            break;
        }
    }
    return 1 / value;
}

// The same for the integral below `x`, for x <= a + 1.
static double
gamma_series(double a, double x)
{
    double term = 1 / a;
    double total = term;
    for (int k = 1; k < TERMS_MAX && term > total * DBL_EPSILON / 2; k++) {
        term *= x / (a + k);
        total += term;
    }
    return total;
}

static bool
is_freedom(double freedom)
{
    return freedom > 0 && freedom < INFINITY;
}

static double
chi_square(struct peak *peak, double freedom, double statistic)
{
    const double a = freedom / 2;
    const double x = statistic / 2;
    if (!is_freedom(a) || isnan(x)) {
        return NAN;
    }
    if (x <= 0 || x == INFINITY) {
        return x <= 0;
    }
    const double density = tsi_one_exp(log_density(peak, a, x));
    return x > a + 1 ? density * gamma_fraction(a, x) : 1 - density * gamma_series(a, x);
}

static double
fisher(struct peak peaks[static 3], double between, double within, double statistic)
{
    const double a = within / 2;
    const double b = between / 2;
    const double odds = statistic * between / within;
    if (!is_freedom(a) || !is_freedom(b) || isnan(odds)) {
        return NAN;
    }
    if (odds < TINY || odds == INFINITY) {
        return odds < TINY;
    }
    const double x = 1 / (1 + odds);
    const double rest = odds / (1 + odds);
    set_peak(&peaks[2], a + b);
    const double density = tsi_one_exp(log_density(&peaks[0], a, (a + b) * x) +
                                       log_density(&peaks[1], b, (a + b) * rest) - peaks[2].log);
    return rest > (b + 1) / (a + b + 2) ? density * tsi_tails_beta_fraction(a, b, x)
                                        : 1 - density * tsi_tails_beta_fraction(b, a, rest);
}

struct tsi_resources
tsi_resources_tail(const tess_task *largest)
{
    return (struct tsi_resources){
        .cost_ns = tsi_saturate_multiply((uint64_t)largest->results->count, ELEMENT_NS)};
}

// The inputs are the statistic and its degrees of freedom: one array for χ², and two for F.
tess_status
tsi_function_tail(tess_task *task)
{
    const double *in[3];
    int64_t steps[3];
    for (int k = 0; k < 3; k++) {
        const int input = k < task->input_count ? k : 1;
        in[k] = task->inputs[input].data;
        steps[k] = tsi_function_step(task, input, TESS_F64);
        if (steps[k] < 0 || task->results->dtype != TESS_F64) {
            return tsi_function_refuse(task);
        }
    }
    double *made = task->results->data;
    struct peak peaks[3] = {};
    for (int64_t i = 0; i < task->results->count; i++) {
        const double statistic = in[0][i * steps[0]];
        const double first = in[1][i * steps[1]];
        const double second = in[2][i * steps[2]];
        if (is_freedom(first) && is_freedom(second) && fmin(first, second) > FREEDOM_MAX) {
            return task->fail(task, TESS_ELIMIT,
                              "there are more than 1e11 degrees of freedom; use ndtr() instead");
        }
        made[i] = task->input_count == 2 ? chi_square(peaks, first, statistic)
                                         : fisher(peaks, first, second, statistic);
    }
    return TESS_OK;
}
