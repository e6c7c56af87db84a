// SPDX-License-Identifier: Apache-2.0
//
// Samplers of counts. A binomial probability is, but for a factor, a product of two of Poisson's,
// and a hypergeometric one of four; so one logarithm serves all, in a form that keeps its digits
// for the largest counts (Loader, "Fast and accurate computation of binomial probabilities", 2000).

#include <math.h>

#include "engine/kernel/one.h"
#include "engine/ops/random/sampler_kernel.h"

#define SEARCH_MEAN_MAX 10 // below it the terms are gone through one by one
#define URN_SAMPLE_MAX 20  // up to it the balls are
#define STIRLING_MIN 16
#define REPEATS_MIN 64       // elements with the same parameters, after which tables are filled
#define TABLE_COUNT_MAX 4096 // larger counts are spread too widely for a table to help
#define MARGIN 1e-9 // far more than rounding errors; a table decides nothing that is closer

// Whether supply->known is of these parameters; if not, the caller makes it so.
static bool
is_known(struct tsi_supply *supply, double a, double b, double c)
{
    double *of = supply->known_of;
    const bool is_same = of[0] == a && of[1] == b && of[2] == c;
    of[0] = a;
    of[1] = b;
    of[2] = c;
    return is_same;
}

// The tables for these parameters, or NULL if they have not been repeated often enough.
static struct tsi_supply_tables *
find_tables(struct tsi_supply *supply, double a, double b)
{
    struct tsi_supply_tables *tables = &supply->tables;
    if (tables->of[0] != a || tables->of[1] != b) {
        tables->of[0] = a;
        tables->of[1] = b;
        tables->repeats = 0;
        tables->is_filled = false;
    }
    if (tables->repeats < REPEATS_MIN) {
        tables->repeats++;
        return NULL;
    }
    return tables;
}

// The logarithm of the product of Poisson's probabilities of `cells` counts, whose means are above
// 0.
static double
log_poisson(int cells, const double *counts, const double *means)
{
    double sum = 0;
    double divisor = 1;
    for (int i = 0; i < cells; i++) {
        const double k = counts[i];
        const double apart = k - means[i];
        if (k < STIRLING_MIN) {
            for (int factor = 2; factor <= (int)k; factor++) {
                divisor *= factor;
            }
            sum += k * tsi_one_log(means[i]) - means[i];
            continue;
        }
        const double growth =
            k < 0x1p16 ? tsi_one_log(k / means[i]) : tsi_one_log1p(apart / means[i]);
        const double small = 1 / (k * k);
        sum += apart - k * growth - (1.0 / 12 - small * (1.0 / 360 - small * (1.0 / 1260))) / k;
        divisor *= sqrt(2 * M_PI * k);
    }
    return sum - tsi_one_log(divisor);
}

static void
fill_sums(struct tsi_supply_tables *tables, double term, double above, double fall, double odds)
{
    tables->sums[0] = 0;
    for (int k = 0; k < TSI_SUPPLY_TERMS; k++) {
        tables->sums[k + 1] = tables->sums[k] + term;
        term *= (above - k * fall) * odds / (k + 1);
    }
    for (int slot = 0, k = 0; slot < TSI_SUPPLY_SLOTS; slot++) {
        while (k + 1 < TSI_SUPPLY_TERMS && tables->sums[k + 1] * TSI_SUPPLY_SLOTS < slot) {
            k++;
        }
        tables->guide[slot] = (uint8_t)k;
    }
    tables->is_filled = true;
}

// The count whose range of sums clearly holds `u`, or −1.
static int
look_up(const struct tsi_supply_tables *tables, double u)
{
    int k = tables->guide[(int)(u * TSI_SUPPLY_SLOTS) % TSI_SUPPLY_SLOTS];
    while (k + 1 < TSI_SUPPLY_TERMS && tables->sums[k + 1] < u) {
        k++;
    }
    return u > tables->sums[k] + MARGIN && u < tables->sums[k + 1] - MARGIN ? k : -1;
}

// Inversion of probabilities that begin with `first` and go on by (above − k·fall)·odds/(k + 1).
// A uniform number that their rounded sum does not reach is drawn again.
static double
search(struct tsi_supply *supply, struct tsi_supply_tables *tables, double first, double above,
       double fall, double odds)
{
    if (tables != NULL && !tables->is_filled) {
        fill_sums(tables, first, above, fall, odds);
    }
    for (;;) {
        double left = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
        const int found = tables != NULL ? look_up(tables, left) : -1;
        if (found >= 0) {
            return found;
        }
        double term = first;
        for (int k = 0; term > 0; k++) {
            if (left <= term) {
                return k;
            }
            left -= term;
            term *= (above - k * fall) * odds / (k + 1);
        }
    }
}

// Hörmann's hat over a law, with his names for its width.
struct hat {
    double a;
    double b;
    double centre;
    double sure; // the height under which the middle needs no test
    double height;
};

// A count, and in `*level` what its probability has to reach; 0 if it does for sure.
static inline double
propose(struct tsi_supply *supply, const struct hat *hat, double *level)
{
    const double u = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM) - 0.5;
    const double v = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
    const double edge = 0.5 - fabs(u);
    const bool is_sure = edge >= 0.07 && v <= hat->sure;
    *level = is_sure ? 0 : v * hat->height / (hat->a / (edge * edge) + hat->b);
    return floor((2 * hat->a / edge + hat->b) * u + hat->centre);
}

// The logarithm of what the level of the count `k` is tested against, for the parameters a and b.
typedef double log_chance(struct tsi_supply *supply, double k, double a, double b);

// Whether `level` is low enough for `k`, with the parameters last given to find_tables().
static bool
is_accepted(struct tsi_supply *supply, struct tsi_supply_tables *tables, double level, double k,
            log_chance *of)
{
    const double a = supply->tables.of[0];
    const double b = supply->tables.of[1];
    if (tables != NULL && k < TABLE_COUNT_MAX) {
        for (int slot = 0; !tables->is_filled && slot < TSI_SUPPLY_SLOTS; slot++) {
            tables->counts[slot] = -1;
        }
        tables->is_filled = true;
        const int slot = (int)k % TSI_SUPPLY_SLOTS;
        if (tables->counts[slot] != k) {
            tables->counts[slot] = k;
            tables->chances[slot] = tsi_one_exp(of(supply, k, a, b));
        }
        if (fabs(level - tables->chances[slot]) > level * MARGIN) {
            return level < tables->chances[slot];
        }
    }
    return tsi_one_log(level) <= of(supply, k, a, b);
}

static double
log_poisson_chance(struct tsi_supply *, double k, double mean, double)
{
    return log_poisson(1, &k, &mean);
}

double
tsi_sampler_poisson(struct tsi_supply *supply, double mean)
{
    if (mean == 0 || !isfinite(mean)) {
        return mean;
    }
    struct tsi_supply_tables *tables = find_tables(supply, mean, 0);
    if (mean < SEARCH_MEAN_MAX) {
        if (!is_known(supply, mean, 0, 0)) {
            supply->known = tsi_one_exp(-mean);
        }
        return search(supply, tables, supply->known, 1, 0, mean);
    }
    const double b = 0.931 + 2.53 * sqrt(mean);
    const struct hat hat = {0.02483 * b - 0.059, b, mean + 0.43, 0.9277 - 3.6224 / (b - 2),
                            1.1239 + 1.1328 / (b - 3.4)};
    for (;;) {
        double level = 0;
        const double k = propose(supply, &hat, &level);
        if (k >= 0 && (level == 0 || is_accepted(supply, tables, level, k, log_poisson_chance))) {
            return k;
        }
    }
}

static double
log_binomial(double k, double n, double p)
{
    return log_poisson(2, (double[]){k, n - k}, (double[]){n * p, n * (1 - p)});
}

// The logarithm of the probability of `k` by that of the likeliest count.
static double
log_binomial_ratio(struct tsi_supply *supply, double k, double n, double p)
{
    if (!is_known(supply, n, p, 0)) {
        supply->known = log_binomial(floor((n + 1) * p), n, p);
    }
    return log_binomial(k, n, p) - supply->known;
}

double
tsi_sampler_binomial(struct tsi_supply *supply, double n, double p)
{
    if (p > 0.5) {
        return n - tsi_sampler_binomial(supply, n, 1 - p);
    }
    struct tsi_supply_tables *tables = find_tables(supply, n, p);
    if (n * p < SEARCH_MEAN_MAX) {
        if (!is_known(supply, n, p, 0)) {
            supply->known = tsi_one_exp(n * tsi_one_log1p(-p));
        }
        return search(supply, tables, supply->known, n, 1, p / (1 - p));
    }
    const double deviation = sqrt(n * p * (1 - p));
    const double b = 1.15 + 2.53 * deviation;
    const struct hat hat = {0.0248 * b + 0.01 * p - 0.0873, b, n * p + 0.5, 0.92 - 4.2 / b,
                            (2.83 + 5.1 / b) * deviation};
    for (;;) {
        double level = 0;
        const double k = propose(supply, &hat, &level);
        if (k >= 0 && k <= n &&
            (level == 0 || is_accepted(supply, tables, level, k, log_binomial_ratio))) {
            return k;
        }
    }
}

double
tsi_sampler_negative_binomial(struct tsi_supply *supply, double n, double p)
{
    return tsi_sampler_poisson(supply, tsi_sampler_gamma(supply, n, 1 - p) / p);
}

static double
log_hypergeometric(double k, double good, double bad, double sample)
{
    const double in = sample / (good + bad);
    return log_poisson(4, (double[]){k, good - k, sample - k, bad - (sample - k)},
                       (double[]){good * in, good * (1 - in), bad * in, bad * (1 - in)});
}

// Of 0 < sample ≤ good ≤ bad. The width of the hat is √(8/e)·√(variance + ½) + 3 − √(12/e).
static double
large_sample(struct tsi_supply *supply, double good, double bad, double sample)
{
    const double all = good + bad;
    const double mean = sample * (good / all);
    const double variance = mean * (bad / all) * ((all - sample) / (all - 1));
    const double width = sqrt(8 / M_E * (variance + 0.5)) + 3 - sqrt(12 / M_E);
    if (!is_known(supply, good, bad, sample)) {
        supply->known =
            log_hypergeometric(floor((sample + 1) * (good + 1) / (all + 2)), good, bad, sample);
    }
    for (;;) {
        const double u = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
        const double v = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM) - 0.5;
        const double k = floor(mean + 0.5 + width * v / u);
        if (k >= 0 && k <= sample &&
            2 * tsi_one_log(u) <= log_hypergeometric(k, good, bad, sample) - supply->known) {
            return k;
        }
    }
}

// The law stays when good and bad, taken and left, or good and taken change places.
double
tsi_sampler_hypergeometric(struct tsi_supply *supply, double good, double bad, double sample)
{
    const double all = good + bad;
    if (good > all - good) {
        return sample - tsi_sampler_hypergeometric(supply, all - good, all - bad, sample);
    }
    if (sample > all - sample) {
        return good - tsi_sampler_hypergeometric(supply, good, bad, all - sample);
    }
    const double draws = sample < good ? sample : good;
    const double marked = sample < good ? good : sample;
    if (draws > URN_SAMPLE_MAX) {
        return large_sample(supply, marked, all - marked, draws);
    }
    int found = 0;
    for (int i = 0; i < (int)draws; i++) {
        found += tsi_supply_next(supply, TSI_SUPPLY_UNIFORM) * (all - i) < marked - found;
    }
    return found;
}

// A geometric variate whose chance is (1 − p)^u.
double
tsi_sampler_logseries(struct tsi_supply *supply, double p)
{
    const double v = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
    if (v >= p) {
        return 1;
    }
    if (!is_known(supply, p, 0, 0)) {
        supply->known = tsi_one_log1p(-p);
    }
    const double chance = tsi_one_exp(supply->known * tsi_supply_next(supply, TSI_SUPPLY_UNIFORM));
    return v > 1 - chance ? 1 : 1 + floor(tsi_one_log(v) / tsi_one_log1p(-chance));
}

// The remainder of an exponential variate is one that is known to be below the divisor, so no
// proposal is beyond int64, however near to 1 `a` is.
double
tsi_sampler_zipf(struct tsi_supply *supply, double a)
{
    if (!is_known(supply, a, 0, 0)) {
        supply->known = -tsi_one_expm1((1 - a) * M_LN2);
    }
    for (;;) {
        const double size =
            fmod(tsi_supply_next(supply, TSI_SUPPLY_EXPONENTIAL) / (a - 1), 63 * M_LN2);
        if (size < M_LN2) {
            return 1;
        }
        const double k = floor(tsi_one_exp(size));
        const double u = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
        if (u * (a - 1) <= supply->known ||
            u * k * -tsi_one_expm1((1 - a) * tsi_one_log1p(1 / k)) <= supply->known) {
            return k;
        }
    }
}

double
tsi_sampler_integers(struct tsi_supply *supply, double low, double high)
{
    const uint64_t count = (uint64_t)(high - low);
    const uint64_t each = (UINT64_C(1) << 53) / count;
    for (;;) {
        const uint64_t place =
            (uint64_t)(tsi_supply_next(supply, TSI_SUPPLY_UNIFORM) * 0x1p53) / each;
        if (place < count) {
            return low + (double)place;
        }
    }
}

void
tsi_sampler_multinomial(struct tsi_supply *supply, double trials, const double *chances,
                        int64_t count, int64_t *out)
{
    double left = 1;
    for (int64_t i = 0; i < count; i++) {
        const bool takes_all = i == count - 1 || chances[i] >= left || trials == 0;
        const double hits =
            takes_all ? trials : tsi_sampler_binomial(supply, trials, chances[i] / left);
        out[i] = (int64_t)hits;
        trials -= hits;
        left -= chances[i];
    }
}

void
tsi_sampler_colours(struct tsi_supply *supply, double sample, const double *colours, int64_t count,
                    int64_t *out)
{
    double others = 0;
    for (int64_t i = 0; i < count; i++) {
        others += colours[i];
    }
    for (int64_t i = 0; i < count; i++) {
        others -= colours[i];
        out[i] = (int64_t)tsi_sampler_hypergeometric(supply, colours[i], others, sample);
        sample -= (double)out[i];
    }
}
