// SPDX-License-Identifier: Apache-2.0
//
// The gamma function and its relatives. All but digamma begin with Γ(x) = exp(L)/divisor, where L
// has extra precision. L comes from a table below 7.5, and from Stirling's formula above. The
// divisor holds the poles: it is x near 0, and has the sine of the reflection formula below that.
// At poles and infinities, the values are those of SciPy.

#include "engine/kernel/gamma_tables.h"
#include "engine/kernel/isa_special.h"

#define FAR 7.499
#define INFINITE ((double)INFINITY)

typedef struct tsi_math_pair pair;

static inline pair
choose(tsi_math_mask mask, pair x, pair y)
{
    return (pair){TSI_WHERE(mask, x.high, y.high), TSI_WHERE(mask, x.low, y.low)};
}

static inline pair
negate(pair x)
{
    return (pair){-x.high, -x.low};
}

// The normalized sum. The low part of an infinite one is 0.
static inline pair
add(pair x, pair y)
{
    tsi_vector_f64 rest;
    const tsi_vector_f64 sum = tsi_math_add_exactly(x.high, y.high, &rest);
    return choose(TSI_LESS(DBL_MAX, tsi_math_abs(sum)), (pair){.high = sum},
                  tsi_math_add_ordered(sum, rest + (x.low + y.low)));
}

// x less the nearest integer, whose lowest bit becomes the highest of `*parity`.
static inline tsi_vector_f64
fraction_of(tsi_vector_f64 x, tsi_vector_u64 *parity)
{
    const tsi_vector_f64 size = tsi_special_limit(tsi_math_abs(x), 0x1p52);
    const tsi_vector_f64 shifted = size + 0x1p52;
    *parity = (tsi_vector_u64)shifted << 63;
    return tsi_lanes_flip(size - (shifted - 0x1p52), (tsi_vector_u64)x);
}

// sin(πx)/π for |x| ≤ 0.5.
static inline tsi_vector_f64
sine_of(tsi_vector_f64 x)
{
    return x * tsi_math_polynomial(x * x, TSI_SPECIAL_COUNT(tsi_sine_ratio), tsi_sine_ratio);
}

// (x − ½)·(log(x) − 1) + log(2π)/2 − ½ + the rest.
TSI_LANES_INLINE pair
stirling(tsi_vector_f64 x)
{
    x = tsi_special_limit(x, DBL_MAX);
    const pair log = tsi_special_log(x);
    const tsi_vector_f64 inverse = 1.0 / x;
    const tsi_vector_f64 product = (x - 0.5) * (log.high - 1.0);
    const tsi_vector_f64 lost = TSI_FMA(x - 0.5, log.high - 1.0, -product) + (x - 0.5) * log.low;
    const tsi_vector_f64 rest = TSI_FMA(
        inverse, TSI_SPECIAL_SERIES(inverse * inverse, tsi_gammaln_far), 0x1.3494bc9001442p-56);
    return add((pair){product, lost}, (pair){TSI_MATH_VECTOR(0x1.acfe390c97d69p-2), rest});
}

// A table at |x|, or at x + 1 if x is near 0.
#define NEAR(table, x, is_small, is_short)                                                         \
    TSI_SPECIAL_PIECE(                                                                             \
        table, tsi_special_quarter(TSI_WHERE(is_small, (x) + 1.0, tsi_math_abs(x)), -1),           \
        TSI_WHERE(is_small, x, tsi_math_abs(x)), TSI_WHERE(is_small, 1.0, 0.0), is_short)

// exp(log)/divisor
struct quotient {
    pair log;
    tsi_vector_f64 divisor;
};

TSI_LANES_INLINE struct quotient
split_gamma(tsi_vector_f64 x, bool is_short)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_math_mask is_small = TSI_LESS(size, 0.5);
    const tsi_math_mask is_far = TSI_LESS(FAR, size);
    const tsi_math_mask is_reflected = TSI_LESS(x, -0x1.fffffffffffffp-2);
    struct quotient q = {{x, x}, TSI_WHERE(is_small, x, 1.0)};
    if (tsi_math_any(TSI_LESS(size, 7.5))) {
        const pair near = NEAR(tsi_gammaln_pieces, x, is_small, is_short);
        q.log.high = tsi_math_add_exactly(near.high, near.low, &q.log.low);
    }
    if (tsi_math_any(is_far)) {
        q.log = choose(is_far, stirling(size), q.log);
    }
    if (tsi_math_any(is_reflected)) {
        tsi_vector_u64 parity;
        const tsi_vector_f64 sine = sine_of(fraction_of(x, &parity));
        q.log = choose(is_reflected, negate(q.log), q.log);
        q.divisor =
            TSI_WHERE(is_reflected, tsi_lanes_flip(sine, parity) * tsi_special_limit(size, DBL_MAX),
                      q.divisor);
    }
    return q;
}

// log|x/divisor|, where `log` is log|x|.
TSI_LANES_INLINE pair
log_divided(pair log, tsi_vector_f64 divisor)
{
    const tsi_math_mask divides = TSI_UNEQUAL(divisor, 1.0);
    if (!tsi_math_any(divides)) {
        return log;
    }
    const pair divided = add(log, negate(tsi_special_log(tsi_math_abs(divisor))));
    return choose(TSI_EQUAL(divisor, 0.0), (pair){.high = TSI_MATH_VECTOR(INFINITE)},
                  choose(divides, divided, log));
}

TSI_LANES_INLINE tsi_vector_f64
gamma_of(tsi_vector_f64 x, bool is_short)
{
    const struct quotient q = split_gamma(x, is_short);
    return TSI_WHERE(TSI_EQUAL(q.divisor, 0.0) & TSI_LESS(x, 0.0), (double)NAN,
                     tsi_special_exp(q.log, 1.0 / q.divisor, is_short));
}

// The result is 0 where Γ(x) overflows.
TSI_LANES_INLINE tsi_vector_f64
rgamma_of(tsi_vector_f64 x, bool is_short)
{
    const struct quotient q = split_gamma(x, is_short);
    const tsi_math_mask is_zero =
        (TSI_EQUAL(q.divisor, 0.0) & TSI_LESS(x, 0.0)) | TSI_LESS(TSI_SPECIAL_LOG_MAX, q.log.high);
    return TSI_WHERE(is_zero, 0.0, tsi_special_exp(negate(q.log), q.divisor, is_short));
}

// Near the roots at negative arguments the terms cancel, so float32 needs all digits of them too.
TSI_LANES_INLINE tsi_vector_f64
gammaln_of(tsi_vector_f64 x)
{
    const struct quotient q = split_gamma(x, false);
    return TSI_WHERE(TSI_EQUAL(x, -INFINITE), x, log_divided(q.log, q.divisor).high);
}

// ψ(x) for x < 0, where `y` is right for x > −0.5, and is ψ(−x) otherwise. Around the first root,
// the recurrence from ψ(x + 2) is written with the distance from the root as a factor.
static __attribute__((noinline)) tsi_vector_f64
reflect_digamma(tsi_vector_f64 x, tsi_vector_f64 y)
{
    tsi_vector_u64 parity;
    const tsi_vector_f64 r = fraction_of(x, &parity);
    const tsi_vector_f64 cotangent = M_PI * sine_of(0.5 - tsi_math_abs(r)) / sine_of(r);
    const tsi_vector_f64 reflected =
        TSI_WHERE(TSI_EQUAL(r, 0.0), (double)NAN, (y - 1.0 / x) - cotangent);
    const double root = tsi_digamma_root[0];
    const tsi_vector_f64 d = (x - root) - tsi_digamma_root[1];
    const tsi_vector_f64 poles = 1.0 / (x * root) + 1.0 / ((x + 1.0) * (root + 1.0));
    return TSI_WHERE(TSI_LESS(tsi_math_abs(d), 0.3),
                     d * (TSI_SPECIAL_SERIES(d, tsi_digamma_slope) + poles),
                     TSI_WHERE(TSI_LESS(x, -0.5), reflected, y));
}

TSI_LANES_INLINE tsi_vector_f64
digamma_of(tsi_vector_f64 x)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_math_mask is_small = TSI_LESS(size, 0.5);
    const tsi_math_mask is_far = TSI_LESS(FAR, size);
    const tsi_vector_f64 inverse = 1.0 / size;
    tsi_vector_f64 y = x;
    if (tsi_math_any(TSI_LESS(size, 7.5))) {
        const pair near = NEAR(tsi_digamma_pieces, x, is_small, false);
        y = (near.high + near.low) - TSI_WHERE(is_small, tsi_math_copysign(inverse, x), 0.0);
    }
    if (tsi_math_any(is_far)) {
        const pair log = tsi_special_log(size);
        const tsi_vector_f64 rest =
            TSI_FMA(inverse, TSI_SPECIAL_SERIES(inverse * inverse, tsi_digamma_far), 0.5);
        y = TSI_WHERE(is_far, log.high + TSI_FMA(-inverse, rest, log.low), y);
        y = TSI_WHERE(TSI_LESS(DBL_MAX, x), x, y);
    }
    const tsi_math_mask is_negative = TSI_LESS(x, 0.0);
    return tsi_math_any(is_negative) ? TSI_WHERE(is_negative, reflect_digamma(x, y), y) : y;
}

static __attribute__((noinline)) struct quotient
split_precisely(tsi_vector_f64 x)
{
    return split_gamma(x, false);
}

// log(Γ(a)/Γ(a + b)) where a is much larger than |b| and 1, by Stirling's formula in powers of b/a.
static pair
log_ratio(tsi_vector_f64 a, tsi_vector_f64 b)
{
    const pair log = tsi_special_log(tsi_special_limit(a, DBL_MAX));
    const tsi_vector_f64 t = b / a;
    const tsi_vector_f64 growth = t * (0.5 - t * (1.0 / 6 - t * (1.0 / 12)));
    const tsi_vector_f64 ratio = 1.0 - t * (0.5 - t * (1.0 / 3));
    const tsi_vector_f64 rest = (0.5 * ratio + (1.0 / 12) / (a + b)) / a - growth;
    const tsi_vector_f64 product = -b * TSI_WHERE(TSI_LESS(DBL_MAX, a), a, log.high);
    return add((pair){product, TSI_FMA(-b, log.high, -product) - b * log.low},
               (pair){.high = b * rest});
}

// B(a, b) = exp(log)·factor/divisor
struct beta {
    pair log;
    tsi_vector_f64 factor;
    tsi_vector_f64 divisor;
};

// For arguments that are not poles.
static struct beta
split_regular(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_math_mask is_swapped = TSI_LESS(tsi_math_abs(x), tsi_math_abs(y));
    const tsi_vector_f64 a = TSI_WHERE(is_swapped, y, x);
    const tsi_vector_f64 b = TSI_WHERE(is_swapped, x, y);
    tsi_vector_f64 lost;
    const tsi_vector_f64 sum = tsi_math_add_exactly(a, b, &lost);
    const struct quotient of_a = split_precisely(a);
    const struct quotient of_b = split_precisely(b);
    struct quotient of_sum = split_precisely(sum);
    // The rounding of the sum is corrected with an estimate of the derivative.
    const tsi_vector_f64 slope = tsi_log_short(tsi_special_reduce(sum)) - 0.5 / sum;
    of_sum.log.low += TSI_WHERE(TSI_LESS(0.5, sum), slope * lost, 0.0);
    pair log = add(of_a.log, negate(of_sum.log));
    const tsi_math_mask is_lopsided = TSI_LESS(1e4 * (tsi_math_abs(b) + 1.0), a);
    if (tsi_math_any(is_lopsided)) {
        log = choose(is_lopsided, log_ratio(a, b), log);
    }
    return (struct beta){add(log, of_b.log), (of_sum.divisor + 0.0) / of_a.divisor, of_b.divisor};
}

static inline tsi_math_mask
is_pole(tsi_vector_f64 x)
{
    tsi_vector_u64 parity;
    return TSI_EQUAL(fraction_of(x, &parity), 0.0) & TSI_LESS(x, 0.5);
}

// If a is a pole, B(a, b) is (−1)^b·B(1 − a − b, b) for an integer b < 1 − a, and otherwise
// infinite.
static struct beta
split_beta(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_math_mask is_first = is_pole(x);
    const tsi_math_mask has_pole = is_first | is_pole(y);
    if (!tsi_math_any(has_pole)) {
        return split_regular(x, y);
    }
    const tsi_vector_f64 a = TSI_WHERE(is_first, x, y);
    const tsi_vector_f64 b = TSI_WHERE(is_first, y, x);
    const tsi_vector_f64 other = (1.0 - a) - b;
    tsi_vector_u64 parity;
    const tsi_math_mask is_moved = has_pole & TSI_EQUAL(fraction_of(b, &parity), 0.0) &
                                   TSI_LESS(0.0, other) & TSI_LESS(-0x1p31, a) &
                                   TSI_LESS(-0x1p31, b);
    const tsi_math_mask is_infinite = has_pole ^ (is_moved & TSI_LESS(0.0, b));
    const struct beta z = split_regular(TSI_WHERE(is_moved, other, x), TSI_WHERE(is_moved, b, y));
    const tsi_vector_f64 factor = TSI_WHERE(is_infinite, 1.0, z.factor);
    return (struct beta){choose(is_infinite, (pair){.high = TSI_MATH_VECTOR(INFINITE)}, z.log),
                         TSI_WHERE(is_moved, tsi_lanes_flip(factor, parity), factor),
                         TSI_WHERE(is_infinite, 1.0, z.divisor)};
}

TSI_LANES_INLINE tsi_vector_f64
beta_of(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short)
{
    const struct beta z = split_beta(x, y);
    return tsi_special_exp(z.log, z.factor / z.divisor, is_short);
}

TSI_LANES_INLINE tsi_vector_f64
betaln_of(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const struct beta z = split_beta(x, y);
    return 0.0 - log_divided(negate(log_divided(z.log, z.divisor)), z.factor).high;
}

TSI_SPECIAL_KERNELS(gamma, 1, gamma_of(x, is_short))
TSI_SPECIAL_KERNELS(gammaln, 1, gammaln_of(x))
TSI_SPECIAL_KERNELS(rgamma, 1, rgamma_of(x, is_short))
TSI_SPECIAL_KERNELS(digamma, 1, digamma_of(x))
TSI_SPECIAL_KERNELS(beta, 2, beta_of(x, y, is_short))
TSI_SPECIAL_KERNELS(betaln, 2, betaln_of(x, y))

void
TSI_ISA_NAME(tsi_isa_fill_gamma)(struct tsi_kernel_table *table)
{
    TSI_MATH_SET(GAMMA, gamma);
    TSI_MATH_SET(GAMMALN, gammaln);
    TSI_MATH_SET(RGAMMA, rgamma);
    TSI_MATH_SET(DIGAMMA, digamma);
    TSI_MATH_SET(BETA, beta);
    TSI_MATH_SET(BETALN, betaln);
}
