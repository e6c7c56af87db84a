// SPDX-License-Identifier: Apache-2.0
//
// power of floats, as exp(y·log|x|) with a logarithm of about 65 bits. Cubes and fourth powers are
// products that keep the rounding error of the square. The exponents −1/2, ±3/2 and ±5/2 take a
// square root and products that keep their errors.
//
// Large exponents, subnormal bases, infinities and results near the limits of float64 are left to
// the function of SLEEF that gives the same bits on every processor. It overflows a little too
// early, so its infinite results are computed again.

#include <sleef.h>
#include <string.h>

#include "engine/kernel/isa_exp.h"
#include "engine/kernel/isa_log.h"

// The error of the logarithm is multiplied by the exponent. Up to this exponent it stays below a
// fifth of a unit in the last place.
#define EXPONENT_MAX 256.0

// Powers of whole numbers up to this are halved once for each factor, and doubled again at the end:
// then x to the power of 1 is x, and what a float64 holds exactly comes out exactly.
#define WHOLE_MAX 1000.0

// x^y where SLEEF finds infinity. Else the exponent is taken apart: nearly all of it gives a power
// that SLEEF still finds, and the rest is so small that a short series of it is exact.
static double
raise_far(double x, double y, double infinite)
{
    const double size = fabs(x);
    const double times = fabs(y);
    if (x == 0 || !(size <= DBL_MAX && times <= DBL_MAX)) {
        return infinite;
    }
    if (times <= WHOLE_MAX && times == trunc(times)) {
        const double smaller = Sleef_cinz_powd1_u10purec(x * (y > 0 ? 0.5 : 2.0), y);
        return ldexp(smaller, (int)times);
    }
    const double most = y - y * 0x1p-27;
    const double t = (y - most) * Sleef_cinz_logd1_u10purec(size);
    const double power = Sleef_cinz_powd1_u10purec(size, most);
    return copysign(power + power * (t + t * t * (0.5 + t / 6)), infinite);
}

static tsi_vector_f64
hard_power(tsi_vector_f64 x, tsi_vector_f64 y)
{
#if defined(TSI_ISA_avx512)
    tsi_vector_f64 z = (tsi_vector_f64)Sleef_cinz_powd8_u10avx512fnofma((__m512d)x, (__m512d)y);
#elif defined(TSI_ISA_avx2)
    tsi_vector_f64 z = (tsi_vector_f64)Sleef_cinz_powd4_u10avx((__m256d)x, (__m256d)y);
#elif defined(__x86_64__)
    tsi_vector_f64 z = (tsi_vector_f64)Sleef_cinz_powd2_u10sse2((__m128d)x, (__m128d)y);
#else
    tsi_vector_f64 z = {Sleef_cinz_powd1_u10purec(x[0], y[0]),
                        Sleef_cinz_powd1_u10purec(x[1], y[1])};
#endif
    if (tsi_math_any(TSI_LESS(DBL_MAX, tsi_math_abs(z)))) {
        for (int l = 0; l < TSI_VECTOR_F64; l++) {
            z[l] = fabs(z[l]) > DBL_MAX ? raise_far(x[l], y[l], z[l]) : z[l];
        }
    }
    return z;
}

// x^y for x > 0.
TSI_LANES_INLINE tsi_vector_f64
positive_power(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    const struct tsi_log_parts parts = tsi_log_reduce(x, NULL);
    const struct tsi_math_pair logarithm =
        is_short ? (struct tsi_math_pair){.high = tsi_log_short(parts)} : tsi_log_precise(parts);
    const tsi_vector_f64 z = y * logarithm.high;
    const struct tsi_exp_step step = tsi_exp_step(TSI_FMA(z, TSI_EXP_LOG2_E, TSI_EXP_ROUND));
    *is_hard = tsi_log_is_hard(x) | TSI_LESS(TSI_EXP_MAX, tsi_math_abs(z));
    if (is_short) {
        return tsi_exp_finish(step, TSI_FMA(step.k, -TSI_EXP_LOG_2, z), true);
    }
    const tsi_vector_f64 most = TSI_FMA(y, logarithm.high, step.k * -TSI_EXP_LOG_2_HIGH);
    const tsi_vector_f64 rest = TSI_FMA(y, logarithm.low, step.k * -TSI_EXP_LOG_2_LOW);
    return tsi_exp_finish(step, most + rest, false);
}

TSI_LANES_INLINE tsi_vector_f64
general_power(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    tsi_vector_f64 z = positive_power(tsi_math_abs(x), y, is_short, is_hard);
    if (tsi_math_any(TSI_LESS(x, DBL_MIN))) {
        const tsi_vector_f64 rounded = y + TSI_MATH_ROUND;
        const tsi_math_mask is_whole = TSI_EQUAL(rounded - TSI_MATH_ROUND, y);
        const tsi_math_mask is_zero = TSI_EQUAL(x, 0.0) & TSI_LESS(0.0, y);
        const tsi_vector_f64 of_fraction = TSI_WHERE(TSI_LESS(x, 0.0), (double)NAN, z);
        const tsi_vector_u64 sign = (tsi_vector_u64)x & ((tsi_vector_u64)rounded << 63);
        z = TSI_WHERE(is_whole, tsi_lanes_flip(TSI_WHERE(is_zero, 0.0, z), sign),
                      TSI_WHERE(is_zero, 0.0, of_fraction));
        *is_hard ^= *is_hard & is_zero;
    }
    // NaN to the power of 0 and 1 to the power of NaN are 1.
    *is_hard |= TSI_LESS(EXPONENT_MAX, tsi_math_abs(y));
    return TSI_WHERE(TSI_EQUAL(y, 0.0) | TSI_EQUAL(x, 1.0), 1.0, z);
}

// x³ where y is 3, and x⁴ elsewhere.
TSI_LANES_INLINE tsi_vector_f64
small_power(tsi_vector_f64 x, tsi_vector_f64 y, tsi_math_mask *is_hard)
{
    const tsi_math_mask is_cube = TSI_EQUAL(y, 3.0);
    const tsi_vector_f64 square = x * x;
    const tsi_vector_f64 lost = TSI_FMA(x, x, -square);
    *is_hard = TSI_LESS(0x1p480, square) | (TSI_LESS(square, 0x1p-480) & TSI_UNEQUAL(x, 0.0));
    return TSI_FMA(square, TSI_WHERE(is_cube, x, square),
                   lost * TSI_WHERE(is_cube, x, square + square));
}

TSI_LANES_INLINE tsi_vector_f64
easy_plain(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_math_mask is_general = TSI_UNEQUAL(y, 3.0) & TSI_UNEQUAL(y, 4.0);
    if (!is_short && !tsi_math_any(is_general)) {
        return small_power(x, y, is_hard);
    }
    const tsi_vector_f64 z = general_power(x, y, is_short, is_hard);
    const tsi_math_mask is_small = TSI_EQUAL(y, 3.0) | TSI_EQUAL(y, 4.0);
    if (is_short || !tsi_math_any(is_small)) {
        return z;
    }
    tsi_math_mask is_hard_if_small;
    const tsi_vector_f64 small = small_power(x, y, &is_hard_if_small);
    *is_hard = (*is_hard & is_general) | (is_hard_if_small & is_small);
    return TSI_WHERE(is_small, small, z);
}

// The root of x, multiplied by x or by 1/x up to three times. `error` is the relative error that
// comes from rounding the root and the reciprocal, and `low` has the rounding errors of the
// products.
TSI_LANES_INLINE tsi_vector_f64
root_power(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_f64 size = tsi_math_abs(y);
    const tsi_vector_f64 root = tsi_lanes_sqrt(x);
    const tsi_vector_f64 inverse = 1.0 / x;
    const tsi_math_mask is_negative = TSI_LESS(y, 0.0);
    const tsi_vector_f64 factor = TSI_WHERE(is_negative, inverse, x);
    tsi_vector_f64 error = TSI_FMA(-root, root, x) * (inverse * 0.5);
    error = TSI_FMA(TSI_FMA(-inverse, x, 1.0), TSI_WHERE(is_negative, size + 0.5, 0.0), error);
    tsi_vector_f64 high = root * factor;
    tsi_vector_f64 low = TSI_FMA(root, factor, -high);
    for (int n = 1; n < 3; n++) {
        const tsi_vector_f64 next =
            TSI_WHERE(TSI_LESS((double)n, tsi_math_abs(y - 0.5)), factor, 1.0);
        const tsi_vector_f64 product = high * next;
        low = TSI_FMA(low, next, TSI_FMA(high, next, -product));
        high = product;
    }
    return high + TSI_FMA(high, error, low);
}

TSI_LANES_INLINE tsi_vector_f64
easy_mixed(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(y);
    tsi_math_mask is_root = TSI_EQUAL(y, -0.5) | TSI_EQUAL(size, 1.5) | TSI_EQUAL(size, 2.5);
    tsi_vector_f64 root = x;
    if (tsi_math_any(is_root)) {
        is_root &= TSI_LESS(0x1p-300, x) & TSI_LESS(x, 0x1p300);
        root = root_power(x, y);
        if (!tsi_math_any(is_root ^ TSI_EQUAL(0.0, 0.0))) {
            return root;
        }
    }
    // No lane of `is_root` is hard.
    return TSI_WHERE(is_root, root, easy_plain(x, y, is_short, is_hard));
}

// The kernel name_f64 is small_power() with one exponent for the whole span.
#define SMALL_POWER(name, exponent)                                                                \
    TSI_LANES_INLINE tsi_vector_f64 easy_##name(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, \
                                                tsi_math_mask *is_hard)                            \
    {                                                                                              \
        (void)y;                                                                                   \
        (void)is_short;                                                                            \
        return small_power(x, TSI_MATH_VECTOR(exponent), is_hard);                                 \
    }                                                                                              \
    static tsi_vector_f64 hard_##name(tsi_vector_f64 x, tsi_vector_f64 y)                          \
    {                                                                                              \
        (void)y;                                                                                   \
        return hard_power(x, TSI_MATH_VECTOR(exponent));                                           \
    }                                                                                              \
    TSI_MATH_KERNEL_F64(name, 1, hard_##name)

SMALL_POWER(cube, 3.0)
SMALL_POWER(fourth, 4.0)
TSI_MATH_KERNELS(plain, 2, hard_power)
TSI_MATH_KERNELS(mixed, 2, hard_power)

// All kernels that can take a span give it the same bits, and the most special one is the fastest.
#define POWER(NAME, suffix, T, U)                                                                  \
    static void power_##suffix(int64_t count, void *out, const void *a, const void *b,             \
                               const void *c)                                                      \
    {                                                                                              \
        const T *y = b;                                                                            \
        const bool is_constant = count > 1 && memcmp(b, (const char *)b + sizeof(T),               \
                                                     (size_t)(count - 1) * sizeof(T)) == 0;        \
        if (is_constant && sizeof(T) == sizeof(double) && (y[0] == 3 || y[0] == 4)) {              \
            (y[0] == 3 ? cube_f64 : fourth_f64)(count, out, a, b, c);                              \
            return;                                                                                \
        }                                                                                          \
        int has_root = 0;                                                                          \
        for (int64_t i = 0; i < (is_constant ? 1 : count); i++) {                                  \
            has_root |=                                                                            \
                (y[i] == -0.5) | (fabs((double)y[i]) == 1.5) | (fabs((double)y[i]) == 2.5);        \
        }                                                                                          \
        (has_root != 0 ? mixed_##suffix : plain_##suffix)(count, out, a, b, c);                    \
    }

TSI_FOR_FLOAT(POWER)

void
TSI_ISA_NAME(tsi_isa_fill_power)(struct tsi_kernel_table *table)
{
    TSI_MATH_SET(POWER, power);
}
