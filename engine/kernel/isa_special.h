// SPDX-License-Identifier: Apache-2.0
//
// What the special functions share: piecewise polynomials, and a logarithm and an exponential with
// extra precision over the whole range of float64.

#ifndef TSI_KERNEL_ISA_SPECIAL_H
#define TSI_KERNEL_ISA_SPECIAL_H

#include "engine/kernel/isa_exp.h"
#include "engine/kernel/isa_log.h"

#define TSI_SPECIAL_COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define TSI_SPECIAL_SERIES(x, array) tsi_math_series(x, TSI_SPECIAL_COUNT(array), array)
#define TSI_SPECIAL_PIECE(table, ...)                                                              \
    tsi_special_piece(table, TSI_SPECIAL_COUNT(table), __VA_ARGS__)

// The logarithm of the largest float64.
#define TSI_SPECIAL_LOG_MAX 0x1.62e42fefa39efp9

// The function of a table at x + shift, where the sum is not rounded. A table has a column for each
// of 16 pieces. Its rows are the centre c of the piece, f(c) in two parts, and the coefficients of
// (f(c + d) − f(c))/d. A root at a centre therefore costs no accuracy. The two parts of the result
// are not normalized.
TSI_LANES_INLINE struct tsi_math_pair
tsi_special_piece(const double (*table)[16], int rows, tsi_vector_u64 index, tsi_vector_f64 x,
                  tsi_vector_f64 shift, bool is_short)
{
    const double (*c)[16] = table + 3;
    const int count = is_short ? 2 * (rows - 3) / 3 : rows - 3;
    const tsi_vector_f64 d = x - (tsi_lanes_pick(table[0], index) - shift);
    const tsi_vector_f64 square = d * d;
    tsi_vector_f64 chain[2];
    chain[(count - 1) % 2] = tsi_lanes_pick(c[count - 1], index);
    chain[count % 2] = tsi_lanes_pick(c[count - 2], index);
    TSI_UNROLL
    for (int i = count - 3; i > 0; i--) {
        chain[i % 2] = TSI_FMA(chain[i % 2], square, tsi_lanes_pick(c[i], index));
    }
    const tsi_vector_f64 slope =
        TSI_FMA(TSI_FMA(chain[0], d, chain[1]), d, tsi_lanes_pick(c[0], index));
    return (struct tsi_math_pair){tsi_lanes_pick(table[1], index),
                                  is_short ? slope * d
                                           : TSI_FMA(slope, d, tsi_lanes_pick(table[2], index))};
}

// Which of the numbers with three significant bits is nearest to x, counted from 2^exponent.
TSI_LANES_INLINE tsi_vector_u64
tsi_special_quarter(tsi_vector_f64 x, int exponent)
{
    return (((tsi_vector_u64)x + (UINT64_C(1) << 49)) >> 50) - (uint64_t)(4 * (1023 + exponent));
}

// The smaller of both. NaN in x is passed on.
TSI_LANES_INLINE tsi_vector_f64
tsi_special_limit(tsi_vector_f64 x, double most)
{
    return TSI_WHERE(TSI_LESS(most, x), most, x);
}

// The parts of the logarithm of any positive finite number.
TSI_LANES_INLINE struct tsi_log_parts
tsi_special_reduce(tsi_vector_f64 x)
{
    const tsi_math_mask is_hard = tsi_log_is_hard(x);
    tsi_vector_f64 shift = {0};
    if (__builtin_expect(tsi_math_any(is_hard), 0)) {
        const tsi_math_mask is_small = TSI_LESS(x, 1.0);
        shift = TSI_WHERE(is_hard, TSI_WHERE(is_small, -54.0, 54.0), 0.0);
        x = TSI_WHERE(is_hard, x * TSI_WHERE(is_small, 0x1p54, 0x1p-54), x);
    }
    return tsi_log_reduce(x, &shift);
}

TSI_LANES_INLINE struct tsi_math_pair
tsi_special_log(tsi_vector_f64 x)
{
    return tsi_log_precise(tsi_special_reduce(x));
}

// log(x + y) of a positive finite sum, which is not rounded.
TSI_LANES_INLINE tsi_vector_f64
tsi_special_log_sum(tsi_vector_f64 x, tsi_vector_f64 y)
{
    tsi_vector_f64 rest;
    const tsi_vector_f64 sum = tsi_math_add_exactly(x, y, &rest);
    struct tsi_log_parts parts = tsi_special_reduce(sum);
    parts.low += rest / sum;
    return tsi_log_precise(parts).high;
}

// factor·exp(x) for a normalized x. Half of the power of two is applied last, so the exponential
// itself may be beyond the range of float64.
TSI_LANES_INLINE tsi_vector_f64
tsi_special_exp(struct tsi_math_pair x, tsi_vector_f64 factor, bool is_short)
{
    const tsi_math_mask is_far = TSI_LESS(1410.0, tsi_math_abs(x.high));
    const tsi_vector_f64 high =
        TSI_WHERE(is_far, tsi_math_copysign(TSI_MATH_VECTOR(1410.0), x.high), x.high);
    const tsi_vector_f64 half = TSI_FMA(high, TSI_EXP_LOG2_E / 2, TSI_MATH_ROUND);
    const tsi_vector_f64 rounded = TSI_FMA(high, TSI_EXP_LOG2_E, TSI_EXP_ROUND);
    const tsi_vector_f64 k = rounded - TSI_EXP_ROUND;
    const tsi_vector_f64 r = TSI_FMA(k, -TSI_EXP_LOG_2_HIGH, high) +
                             TSI_FMA(k, -TSI_EXP_LOG_2_LOW, TSI_WHERE(is_far, 0.0, x.low));
    const struct tsi_exp_step step = tsi_exp_step(rounded - (half - TSI_MATH_ROUND));
    const tsi_vector_f64 power = (tsi_vector_f64)(((tsi_vector_u64)half + 1023) << 52);
    return tsi_exp_finish(step, r, is_short) * factor * power;
}

// Defines the kernels of a function of `x`, `y` and `is_short` that handles all arguments.
#define TSI_SPECIAL_KERNELS(name, arity, expression)                                               \
    TSI_LANES_INLINE tsi_vector_f64 easy_##name(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, \
                                                tsi_math_mask *is_hard)                            \
    {                                                                                              \
        (void)y;                                                                                   \
        (void)is_short;                                                                            \
        *is_hard = TSI_MATH_NONE;                                                                  \
        return expression;                                                                         \
    }                                                                                              \
    TSI_MATH_KERNELS(name, arity, NULL)

#endif
