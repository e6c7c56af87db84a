// SPDX-License-Identifier: Apache-2.0
//
// The exponential function with extra precision, for the functions that are built on it. The
// argument is x = k·log(2) + r, where k is a multiple of 1/16 and |r| ≤ log(2)/32. A table gives
// the power of the fraction of k, and a polynomial gives exp(r).

#ifndef TSI_KERNEL_ISA_EXP_H
#define TSI_KERNEL_ISA_EXP_H

#include "engine/kernel/isa_math.h"

#define TSI_EXP_LOG2_E 0x1.71547652b82fep0
#define TSI_EXP_LOG_2 0x1.62e42fefa39efp-1

// The first 38 bits of log(2), whose product with k is exact, and the rest.
#define TSI_EXP_LOG_2_HIGH 0x1.62e42fefap-1
#define TSI_EXP_LOG_2_LOW 0x1.cf79abc9e3b3ap-40

// Up to this magnitude of x, results and their low parts are normal numbers.
#define TSI_EXP_MAX 660.0

// Adding this rounds to a multiple of 1/16. Bits 4 to 14 of the sum are the exponent field of 2^k.
#define TSI_EXP_ROUND (0x1.8p48 + 1023.0)

// 2^k = power·(1 + error)
struct tsi_exp_step {
    tsi_vector_f64 k;
    tsi_vector_f64 power;
    tsi_vector_f64 error;
};

// `rounded` is k + TSI_EXP_ROUND.
TSI_LANES_INLINE struct tsi_exp_step
tsi_exp_step(tsi_vector_f64 rounded)
{
    static const double powers[16] = {0x1p0,
                                      0x1.0b5586cf9890fp0,
                                      0x1.172b83c7d517bp0,
                                      0x1.2387a6e756238p0,
                                      0x1.306fe0a31b715p0,
                                      0x1.3dea64c123422p0,
                                      0x1.4bfdad5362a27p0,
                                      0x1.5ab07dd485429p0,
                                      0x1.6a09e667f3bcdp0,
                                      0x1.7a11473eb0187p0,
                                      0x1.8ace5422aa0dbp0,
                                      0x1.9c49182a3f09p0,
                                      0x1.ae89f995ad3adp0,
                                      0x1.c199bdd85529cp0,
                                      0x1.d5818dcfba487p0,
                                      0x1.ea4afa2a490dap0};
    static const double errors[16] = {0.0,
                                      0x1.79aa65d837b6dp-54,
                                      -0x1.01b15eaa59348p-55,
                                      0x1.68efde3a8a894p-54,
                                      0x1.34d754db0abb6p-55,
                                      0x1.59f48a72a4c6dp-55,
                                      0x1.690cebb7aafbp-56,
                                      0x1.063e1e21c5409p-54,
                                      -0x1.3b3efbf5e2228p-54,
                                      -0x1.b32dcb94da51dp-56,
                                      0x1.db72fc1f0eab4p-55,
                                      0x1.1affc2b91ce27p-56,
                                      0x1.c1a7792cb3387p-55,
                                      0x1.36eae30af0cb3p-56,
                                      0x1.4a385a63d07a7p-56,
                                      -0x1.ff7128fd391fp-55};
    const tsi_vector_u64 bits = (tsi_vector_u64)rounded;
    const tsi_vector_f64 k = rounded - TSI_EXP_ROUND;
    const tsi_vector_f64 fraction = tsi_lanes_pick(powers, bits);
#if defined(TSI_ISA_avx512)
    const tsi_vector_f64 power = (tsi_vector_f64)_mm512_scalef_pd((__m512d)fraction, (__m512d)k);
#else
    const tsi_vector_f64 power = fraction * (tsi_vector_f64)(bits >> 4 << 52);
#endif
    return (struct tsi_exp_step){k, power, tsi_lanes_pick(errors, bits)};
}

// (exp(r) − 1 − r) / r²
TSI_LANES_INLINE tsi_vector_f64
tsi_exp_series(tsi_vector_f64 r, bool is_short)
{
    static const double c[] = {0x1.0000000000001p-1, 0x1.5555555555556p-3,  0x1.55555554e87dfp-5,
                               0x1.11111110e0b16p-7, 0x1.6c17ee6287708p-10, 0x1.a01b0d25c2149p-13};
    static const double short_c[] = {0x1.ffffffff57e8ep-2, 0x1.55555555254ecp-3,
                                     0x1.5556b330ec55bp-5, 0x1.1111d8fc2d6fep-7};
    return is_short ? tsi_math_series(r, 4, short_c) : tsi_math_series(r, 6, c);
}

// 2^k·exp(r)
TSI_LANES_INLINE tsi_vector_f64
tsi_exp_finish(struct tsi_exp_step step, tsi_vector_f64 r, bool is_short)
{
    const tsi_vector_f64 first = is_short ? r : r + step.error;
    return TSI_FMA(step.power, TSI_FMA(r * r, tsi_exp_series(r, is_short), first), step.power);
}

#endif
