// SPDX-License-Identifier: Apache-2.0
//
// Samplers of real numbers. No expression takes two numbers of one kind from the supply, since C
// leaves open which would be first.

#include <math.h>

#include "engine/kernel/one.h"
#include "engine/ops/random/sampler_kernel.h"

// Of k ≥ 1: the cube of a normal variate, most of which a polynomial accepts.
static double
large_gamma(struct tsi_supply *supply, double k)
{
    const double centre = k - 1.0 / 3;
    const double width = 1 / (3 * sqrt(centre));
    for (;;) {
        const double z = tsi_supply_next(supply, TSI_SUPPLY_NORMAL);
        const double u = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
        const double root = 1 + width * z;
        const double cube = root * root * root;
        if (cube > 0 && (u < 1 - 0.0331 * (z * z) * (z * z) ||
                         tsi_one_log(u) < z * z / 2 + centre * (1 - cube + tsi_one_log(cube)))) {
            return centre * cube;
        }
    }
}

double
tsi_sampler_gamma(struct tsi_supply *supply, double k, double scale)
{
    if (k >= 1) {
        return scale * large_gamma(supply, k);
    }
    const double shrink =
        k > 0 ? tsi_one_exp(-tsi_supply_next(supply, TSI_SUPPLY_EXPONENTIAL) / k) : 0;
    return scale * (shrink * large_gamma(supply, k + 1));
}

// The logarithm of a gamma variate, times `unit` ≤ k, which keeps it finite for the smallest k.
static double
scaled_log_gamma(struct tsi_supply *supply, double k, double unit)
{
    const double shrink = tsi_supply_next(supply, TSI_SUPPLY_EXPONENTIAL) * (unit / k);
    return unit * tsi_one_log(large_gamma(supply, k + 1)) - shrink;
}

// Gamma variates of small shapes may all underflow, so they are taken relative to the largest.
static void
draw_relative(struct tsi_supply *supply, const double *alpha, int64_t count, double least,
              double *out)
{
    double most = -INFINITY;
    for (int64_t i = 0; i < count; i++) {
        out[i] = alpha[i] > 0 ? scaled_log_gamma(supply, alpha[i], least) : -(double)INFINITY;
        most = out[i] > most ? out[i] : most;
    }
    for (int64_t i = 0; i < count; i++) {
        out[i] = tsi_one_exp((out[i] - most) / least);
    }
}

void
tsi_sampler_dirichlet(struct tsi_supply *supply, const double *alpha, int64_t count, double *out)
{
    double least = INFINITY;
    double most = 0;
    for (int64_t i = 0; i < count; i++) {
        least = alpha[i] > 0 && alpha[i] < least ? alpha[i] : least;
        most = alpha[i] > most ? alpha[i] : most;
    }
    const bool may_underflow = most < 0.1;
    if (may_underflow) {
        draw_relative(supply, alpha, count, least, out);
    }
    double sum = 0;
    for (int64_t i = 0; i < count; i++) {
        out[i] = may_underflow ? out[i] : tsi_sampler_gamma(supply, alpha[i], 0.5);
        sum += out[i];
    }
    for (int64_t i = 0; i < count; i++) {
        out[i] /= sum;
    }
}

double
tsi_sampler_beta(struct tsi_supply *supply, double a, double b)
{
    double shares[2];
    tsi_sampler_dirichlet(supply, (double[]){a, b}, 2, shares);
    return shares[0];
}

double
tsi_sampler_chisquare(struct tsi_supply *supply, double df)
{
    return tsi_sampler_gamma(supply, df / 2, 2);
}

double
tsi_sampler_f(struct tsi_supply *supply, double dfnum, double dfden)
{
    return tsi_sampler_noncentral_f(supply, dfnum, dfden, 0);
}

double
tsi_sampler_standard_t(struct tsi_supply *supply, double df)
{
    const double z = tsi_supply_next(supply, TSI_SUPPLY_NORMAL);
    return z / sqrt(tsi_sampler_chisquare(supply, df) / df);
}

double
tsi_sampler_noncentral_chisquare(struct tsi_supply *supply, double df, double nonc)
{
    if (nonc == 0 || df < 1) {
        return tsi_sampler_chisquare(supply, df + 2 * tsi_sampler_poisson(supply, nonc / 2));
    }
    const double shifted = tsi_supply_next(supply, TSI_SUPPLY_NORMAL) + sqrt(nonc);
    return shifted * shifted + tsi_sampler_chisquare(supply, df - 1);
}

double
tsi_sampler_noncentral_f(struct tsi_supply *supply, double dfnum, double dfden, double nonc)
{
    const double above = tsi_sampler_noncentral_chisquare(supply, dfnum, nonc) / dfnum;
    return above / (tsi_sampler_chisquare(supply, dfden) / dfden);
}

// The two roots are mean·ratio and mean/ratio, in which nothing cancels.
double
tsi_sampler_wald(struct tsi_supply *supply, double mean, double scale)
{
    const double z = tsi_supply_next(supply, TSI_SUPPLY_NORMAL);
    const double spread = mean / scale * (z * z / 2);
    const double ratio = 1 + spread + sqrt(spread) * sqrt(spread + 2);
    return tsi_supply_next(supply, TSI_SUPPLY_UNIFORM) * (1 + ratio) < 1 ? mean * ratio
                                                                         : mean / ratio;
}

// The wrapped Cauchy proposal is written by the tangent of half the angle, which has all its digits
// for every kappa, 0 included.
double
tsi_sampler_vonmises(struct tsi_supply *supply, double mu, double kappa)
{
    const double least = 0.5 + 0.25 / (sqrt(0.25 + kappa * kappa) + kappa);
    const double width = sqrt(least / 2) / sqrt(least / 2 + kappa);
    for (;;) {
        const double rise = width * tsi_supply_next(supply, TSI_SUPPLY_NORMAL);
        const double tangent = rise / tsi_supply_next(supply, TSI_SUPPLY_NORMAL);
        const double level = least + kappa * tangent * tangent * 2 / (1 + tangent * tangent);
        const double u = tsi_supply_next(supply, TSI_SUPPLY_UNIFORM);
        if (u < level * (2 - level) || u < level * tsi_one_exp(1 - level)) {
            const double angle = mu + 2 * tsi_one_atan(tangent);
            return fabs(angle) <= M_PI ? angle : remainder(angle, 2 * M_PI);
        }
    }
}
