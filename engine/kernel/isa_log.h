// SPDX-License-Identifier: Apache-2.0
//
// The argument reduction of logarithms. The argument is x = 2^k·m with m in [3/4, 3/2). The first
// four bits of the fraction of m choose a number c close to 1/m, so that log(x) = k·log(2) − log(c)
// + log(1 + r), where r = m·c − 1 is exact and lies between −0.038 and 0.0625. c is 1 on both sides
// of m = 1, so a small result has all its digits.

#ifndef TSI_KERNEL_ISA_LOG_H
#define TSI_KERNEL_ISA_LOG_H

#include <float.h>

#include "engine/kernel/isa_math.h"

// Where in the tables stands what belongs to m: m's fraction starts with the index, and m is below
// 1 from index 8 on.
static const double tsi_log_inverse[16] = {
    32.0 / 32, 29.0 / 32, 28.0 / 32, 26.0 / 32, 25.0 / 32, 24.0 / 32, 23.0 / 32, 22.0 / 32,
    42.0 / 32, 40.0 / 32, 39.0 / 32, 37.0 / 32, 36.0 / 32, 35.0 / 32, 34.0 / 32, 32.0 / 32,
};

// −log(tsi_log_inverse), its first bits and the rest.
static const double tsi_log_high[16] = {
    0.0,
    0x1.9335e5d594p-4,
    0x1.1178e8227ep-3,
    0x1.a93ed3c8aep-3,
    0x1.f991c6cb3cp-3,
    0x1.269621134ep-2,
    0x1.522ae0738ap-2,
    0x1.7fafa3bd81p-2,
    -0x1.1675cababap-2,
    -0x1.c8ff7c79aap-3,
    -0x1.9525a9cf46p-3,
    -0x1.29552f82p-3,
    -0x1.e27076e2bp-4,
    -0x1.6f0d28ae58p-4,
    -0x1.f0a30c0118p-5,
    0.0,
};
static const double tsi_log_low[16] = {
    0.0,
    0x1.3115c3abd47dap-45,
    0x1.1ef78ce2d07f2p-45,
    -0x1.8724350562169p-45,
    -0x1.90d04cd7cc834p-44,
    -0x1.1b61f10522625p-44,
    0x1.ebe708164c759p-45,
    0x1.46fb79bf6d4cbp-44,
    -0x1.8380e731f55c4p-44,
    0x1.7794f689f8434p-45,
    0x1.297137d9f158fp-44,
    0x1.5b967f4471dfcp-44,
    0x1.a342c2af0003cp-45,
    0x1.4b4641b664613p-44,
    0x1.d599e83368e91p-45,
    0.0,
};

// log(x) = high + low + log(1 + r). `high` is exact, and is 0 or at least as large as r.
struct tsi_log_parts {
    tsi_vector_f64 high;
    tsi_vector_f64 low;
    tsi_vector_f64 r;
};

// The lanes that tsi_log_reduce() cannot handle. It does handle NaN.
TSI_LANES_INLINE tsi_math_mask
tsi_log_is_hard(tsi_vector_f64 x)
{
    return TSI_LESS(x, DBL_MIN) | TSI_LESS(0x1.7ffffffffffffp1023, x);
}

// The parts of log(x·2^shift).
TSI_LANES_INLINE struct tsi_log_parts
tsi_log_reduce(tsi_vector_f64 x, const tsi_vector_f64 *shift)
{
    tsi_vector_f64 m;
    tsi_vector_f64 k = tsi_lanes_split(x, 0, &m);
#if !defined(TSI_ISA_avx512)
    m = TSI_WHERE(TSI_UNEQUAL(x, x), x, m);
#endif
    if (shift != NULL) {
        k += *shift;
    }
    const tsi_vector_u64 index = (tsi_vector_u64)m >> 48;
    return (struct tsi_log_parts){
        TSI_FMA(k, 0x1.62e42fefa4p-1, tsi_lanes_pick(tsi_log_high, index)),
        TSI_FMA(k, -0x1.8432a1b0e2634p-43, tsi_lanes_pick(tsi_log_low, index)),
        TSI_FMA(m, tsi_lanes_pick(tsi_log_inverse, index), -1.0)};
}

// The logarithm to about 36 bits.
TSI_LANES_INLINE tsi_vector_f64
tsi_log_short(struct tsi_log_parts p)
{
    static const double c[] = {-0x1.0000000012ac7p-1, 0x1.555554d5ef3ccp-2,  -0x1.fffff42501547p-3,
                               0x1.99a2c1c47a7bfp-3,  -0x1.55c5ca5677b87p-3, 0x1.13ae9cae4a832p-3};
    return TSI_FMA(p.r * p.r, tsi_math_series(p.r, 6, c), p.high + p.r);
}

// The logarithm to about 65 bits. The terms r and −r²/2 are added without error; the polynomial
// starts at r³.
TSI_LANES_INLINE struct tsi_math_pair
tsi_log_precise(struct tsi_log_parts p)
{
    static const double c[] = {0x1.5555555555555p-2,  -0x1.fffffffffffb6p-3, 0x1.999999999b7ecp-3,
                               -0x1.55555555dc447p-3, 0x1.2492490f8425dp-3,  -0x1.fffff703d90c1p-4,
                               0x1.c71ceb2a2bfb7p-4,  -0x1.99b7859c1eb8ep-4, 0x1.74761d2602e1ep-4,
                               -0x1.3385cb4c97817p-4};
    const struct tsi_math_pair first = tsi_math_add_ordered(p.high, p.r);
    const tsi_vector_f64 half = p.r * -0.5;
    const tsi_vector_f64 second = TSI_FMA(half, p.r, first.high);
    const tsi_vector_f64 lost = TSI_FMA(half, p.r, first.high - second) + (first.low + p.low);
    return tsi_math_add_ordered(second,
                                TSI_FMA(p.r * p.r * p.r, tsi_math_series(p.r, 10, c), lost));
}

#endif
