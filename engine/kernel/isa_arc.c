// SPDX-License-Identifier: Apache-2.0
//
// asin, acos, atan, atan2 and hypot. Each angle is a multiple of π/4 plus an odd polynomial of a
// number t with |t| ≤ 1/2. In float64, t carries the rounding error of the quotient or root that it
// comes from, and only the last addition rounds at the size of the result.

#include "engine/kernel/isa_math.h"

// The high part ends in three zero bits, so its products with 1 to 4 are exact.
#define QUARTER_PI 0x1.921fb54442d18p-1
#define QUARTER_PI_LOW 0x1.1a62633145c07p-55

// (atan(t) − t)/t³ and (asin(t) − t)/t³ as polynomials in t².
static const double atan_c[] = {-0x1.5555555555555p-2, 0x1.99999999998e1p-3,  -0x1.2492492488296p-3,
                                0x1.c71c71c01b24cp-4,  -0x1.745d16026efd7p-4, 0x1.3b138e6372dc9p-4,
                                -0x1.110ea50256ab3p-4, 0x1.e1a7b2562eeeap-5,  -0x1.ad44da04ad967p-5,
                                0x1.7b20b751c80fdp-5,  -0x1.37d750492a592p-5, 0x1.99b4e0c04d8fep-6,
                                -0x1.2dfbaab96a631p-7};
static const double short_atan_c[] = {
    -0x1.555555552679p-2,  0x1.999998ddd40e9p-3, -0x1.24920afac3c0cp-3, 0x1.c70ca1d541842p-4,
    -0x1.735d437846d1dp-4, 0x1.321ffb24465aap-4, -0x1.c5e42f19682ecp-5, 0x1.a6e7eb10cad12p-6};
static const double asin_c[] = {0x1.5555555555556p-3, 0x1.3333333332ecap-4, 0x1.6db6db6e31f13p-5,
                                0x1.f1c71c1db0623p-6, 0x1.6e8bb1c8209a2p-6, 0x1.1c4d35cf95415p-6,
                                0x1.c9cf0767474c4p-7, 0x1.782651caa58d1p-7, 0x1.52420b04b854cp-7,
                                0x1.65a9c4dfa7599p-8, 0x1.1d1894084be43p-6, -0x1.e6aaa8a0f178bp-7,
                                0x1.d72b2bc83093cp-6};
static const double short_asin_c[] = {
    0x1.55555554ee47bp-3, 0x1.333334ceb652p-4,  0x1.6db5cfb6af282p-5, 0x1.f208eb1ddd0eap-6,
    0x1.6a9e3262c38cbp-6, 0x1.3c5053c2af649p-6, 0x1.64b97e00a17e9p-8, 0x1.e0231588affd6p-6};

// n·π/4 + t + t·factor
TSI_LANES_INLINE tsi_vector_f64
angle_of(tsi_vector_f64 n, struct tsi_math_pair t, tsi_vector_f64 factor, bool is_short)
{
    const struct tsi_math_pair sum = tsi_math_add_ordered(n * QUARTER_PI, t.high);
    if (is_short) {
        return TSI_FMA(t.high, factor, sum.high);
    }
    return sum.high + TSI_FMA(t.high, factor, TSI_FMA(n, QUARTER_PI_LOW, sum.low + t.low));
}

// 1/(2·x) to about 8 bits, for x ≥ 0: an estimate from the bits and one step of Newton's method.
TSI_LANES_INLINE tsi_vector_f64
rough_half_inverse(tsi_vector_f64 x)
{
    const tsi_vector_f64 guess = (tsi_vector_f64)(UINT64_C(0x7FCE600000000000) - (tsi_vector_u64)x);
    return guess * TSI_FMA(x + x, -guess, 2.0);
}

// n·π/4 ± the angle of the point (large, small), negated where the highest bit of `sign` is set.
// Above a slope of 1/2 the point is first rotated by π/4.
TSI_LANES_INLINE tsi_vector_f64
slope_angle(tsi_vector_f64 small, tsi_vector_f64 large, tsi_vector_f64 n, tsi_vector_u64 sign,
            bool is_short)
{
    const tsi_math_mask is_steep = TSI_LESS(large, small + small);
    const tsi_vector_f64 above = tsi_lanes_flip(TSI_WHERE(is_steep, small - large, small), sign);
    const struct tsi_math_pair below = tsi_math_add_ordered(large, TSI_WHERE(is_steep, small, 0.0));
    n = TSI_WHERE(is_steep, n + tsi_lanes_flip(TSI_MATH_VECTOR(1.0), sign), n);
    if (is_short) {
        const tsi_vector_f64 t = above / below.high;
        return angle_of(n, (struct tsi_math_pair){.high = t},
                        t * t * tsi_math_series(t * t, 8, short_atan_c), true);
    }
    const tsi_vector_f64 inverse = 1.0 / below.high;
    const tsi_vector_f64 t = above * inverse;
    const tsi_vector_f64 s = t * t;
    const tsi_vector_f64 low = TSI_FMA(-t, below.low, TSI_FMA(-t, below.high, above)) * inverse;
    return angle_of(n, (struct tsi_math_pair){t, TSI_FMA(-s, low, low)},
                    s * TSI_FMA(s, tsi_math_series(s, 12, atan_c + 1), atan_c[0]), false);
}

// x is the ordinate and y the abscissa.
TSI_LANES_INLINE tsi_vector_f64
easy_atan2(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 up = tsi_math_abs(x);
    const tsi_vector_f64 right = tsi_math_abs(y);
    const tsi_math_mask is_swapped = TSI_LESS(right, up);
    const tsi_vector_f64 small = TSI_WHERE(is_swapped, right, up);
    const tsi_vector_f64 large = TSI_WHERE(is_swapped, up, right);
    const tsi_vector_f64 n = TSI_WHERE(is_swapped, 2.0, TSI_WHERE(TSI_LESS(y, 0.0), 4.0, 0.0));
    const tsi_vector_u64 sign = (tsi_vector_u64)TSI_WHERE(is_swapped, -y, y);
    *is_hard = TSI_LESS(0x1p480, large) | (TSI_LESS(small, 0x1p-480) & TSI_LESS(0.0, small)) |
               TSI_LESS(large, 0x1p-480);
    return tsi_math_copysign(slope_angle(small, large, n, sign, is_short), x);
}

// Beyond 2^60 the result rounds to π/2.
TSI_LANES_INLINE tsi_vector_f64
easy_atan(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_math_mask is_swapped = TSI_LESS(1.0, size);
    const tsi_vector_f64 large = TSI_WHERE(TSI_LESS(0x1p60, size), 0x1p60, size);
    const tsi_vector_f64 angle =
        slope_angle(TSI_WHERE(is_swapped, 1.0, size), TSI_WHERE(is_swapped, large, 1.0),
                    TSI_WHERE(is_swapped, 2.0, 0.0),
                    (tsi_vector_u64)TSI_WHERE(is_swapped, -1.0, 1.0), is_short);
    *is_hard = TSI_MATH_NONE;
    return tsi_math_copysign(angle, x);
}

// n·π/4 + scale·asin(t), where t is `size`, or sqrt((1 − size)/2) in the lanes of `is_far`.
TSI_LANES_INLINE tsi_vector_f64
sine_angle(tsi_vector_f64 size, tsi_math_mask is_far, tsi_vector_f64 n, tsi_vector_f64 scale,
           bool is_short)
{
    const tsi_vector_f64 half = TSI_FMA(size, -0.5, 0.5);
    const tsi_vector_f64 root = tsi_lanes_sqrt(half);
    const tsi_vector_f64 low = TSI_FMA(-root, root, half) * rough_half_inverse(root);
    const tsi_vector_f64 s = TSI_WHERE(is_far, half, size * size);
    const struct tsi_math_pair t = {TSI_WHERE(is_far, root, size) * scale,
                                    TSI_WHERE(is_far, low * scale, 0.0)};
    const tsi_vector_f64 series = is_short
                                      ? tsi_math_series(s, 8, short_asin_c)
                                      : TSI_FMA(s, tsi_math_series(s, 12, asin_c + 1), asin_c[0]);
    return angle_of(n, t, s * series, is_short);
}

TSI_LANES_INLINE tsi_vector_f64
easy_asin(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_math_mask is_far = TSI_LESS(0.5, size);
    *is_hard = TSI_MATH_NONE;
    return tsi_math_copysign(sine_angle(size, is_far, TSI_WHERE(is_far, 2.0, 0.0),
                                        TSI_WHERE(is_far, -2.0, 1.0), is_short),
                             x);
}

TSI_LANES_INLINE tsi_vector_f64
easy_acos(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_math_mask is_far = TSI_LESS(0.5, size);
    const tsi_vector_f64 n = TSI_WHERE(is_far, TSI_WHERE(TSI_LESS(x, 0.0), 4.0, 0.0), 2.0);
    const tsi_vector_f64 scale = tsi_lanes_flip(TSI_WHERE(is_far, 2.0, -1.0), (tsi_vector_u64)x);
    *is_hard = TSI_MATH_NONE;
    return sine_angle(size, is_far, n, scale, is_short);
}

// The root of the rounded sum of squares is corrected by one step of Newton's method.
TSI_LANES_INLINE tsi_vector_f64
easy_hypot(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_mask *is_hard)
{
    x = tsi_math_abs(x);
    y = tsi_math_abs(y);
    *is_hard = TSI_LESS(0x1p480, x) | TSI_LESS(0x1p480, y);
    if (is_short) {
        return tsi_lanes_sqrt(x * x + y * y);
    }
    const tsi_math_mask is_swapped = TSI_LESS(x, y);
    const tsi_vector_f64 small = TSI_WHERE(is_swapped, x, y);
    const tsi_vector_f64 large = TSI_WHERE(is_swapped, y, x);
    const tsi_vector_f64 square = large * large;
    const tsi_vector_f64 sum = TSI_FMA(small, small, square);
    const tsi_vector_f64 lost =
        TSI_FMA(small, small, square - sum) + TSI_FMA(large, large, -square);
    const tsi_vector_f64 root = tsi_lanes_sqrt(sum);
    *is_hard |= TSI_LESS(large, 0x1p-450) & TSI_LESS(0.0, large);
    const tsi_vector_f64 rough = rough_half_inverse(root);
    const tsi_vector_f64 half_inverse = rough * TSI_FMA(root + root, -rough, 2.0);
    return TSI_FMA(TSI_FMA(-root, root, sum) + lost, half_inverse, root);
}

TSI_MATH_KERNELS(asin, 1, NULL)
TSI_MATH_KERNELS(acos, 1, NULL)
TSI_MATH_KERNELS(atan, 1, NULL)
TSI_MATH_KERNELS(atan2, 2, TSI_MATH_SLEEF(atan2))
TSI_MATH_KERNELS(hypot, 2, TSI_MATH_SLEEF(hypot))

void
TSI_ISA_NAME(tsi_isa_fill_arc)(struct tsi_kernel_table *table)
{
    TSI_MATH_SET(ASIN, asin);
    TSI_MATH_SET(ACOS, acos);
    TSI_MATH_SET(ATAN, atan);
    TSI_MATH_SET(ATAN2, atan2);
    TSI_MATH_SET(HYPOT, hypot);
}
