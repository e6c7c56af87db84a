// SPDX-License-Identifier: Apache-2.0
//
// exp, exp2, expm1, sinh, cosh and tanh. The float32 kernel of exp is in isa_single.c.
//
// For exp the argument is x = k·log(2) + r with |r| ≤ log(2)/2, and the result is 2^k·exp(r) by a
// polynomial. The first 41 bits of log(2) times k are exact; the sum 1 + r is rounded, and its
// error joins the polynomial's terms from r² on. The other functions use isa_exp.h. The hyperbolic
// functions are formed from E = exp(x) − 1 with extra precision, so nothing cancels near 0.

#include "engine/kernel/isa_exp.h"

static const double exp_c[] = {0x1.000000000000ap-1,  0x1.55555555554fep-3,  0x1.55555555506bfp-5,
                               0x1.1111111126b36p-7,  0x1.6c16c18475faap-10, 0x1.a01a012fed2e2p-13,
                               0x1.a019996299384p-16, 0x1.71df18f7a68d6p-19, 0x1.28adf8e7ba71dp-22,
                               0x1.ad92d1dc730f7p-26};

// x / log(2) rounded, as float and, above its lowest 11 bits, as what adds to an exponent.
struct power {
    tsi_vector_f64 k;
    tsi_vector_u64 bits;
};

TSI_LANES_INLINE struct power
split_power(tsi_vector_f64 x)
{
    const tsi_vector_f64 t =
        tsi_lanes_fma(x, tsi_lanes_all_f64(TSI_EXP_LOG2_E), tsi_lanes_all_f64(TSI_MATH_ROUND));
    return (struct power){t - TSI_MATH_ROUND, (tsi_vector_u64)t};
}

// exp(x − k·log(2))
TSI_LANES_INLINE tsi_vector_f64
exp_rest(tsi_vector_f64 x, tsi_vector_f64 k)
{
    const tsi_vector_f64 log2_low = tsi_lanes_all_f64(-0x1.8432a1b0e2634p-43);
    const tsi_vector_f64 most = tsi_lanes_fma(-k, tsi_lanes_all_f64(0x1.62e42fefa4p-1), x);
    const tsi_vector_f64 r = tsi_lanes_fma(-k, log2_low, most);
    const tsi_vector_f64 sum = most + 1.0;
    const tsi_vector_f64 rest = tsi_lanes_fma(-k, log2_low, most - (sum - 1.0));
    return sum + tsi_lanes_fma(r * r, tsi_math_polynomial(r, 10, exp_c), rest);
}

// Results that round to 0 are common, as in the tails of a Gaussian, so they are easy too.
TSI_LANES_INLINE tsi_vector_f64
easy_exp(tsi_vector_f64 x, tsi_vector_f64, bool, tsi_math_mask *is_hard)
{
    const struct power p = split_power(x);
    const tsi_math_mask is_far = TSI_LESS(708.0, tsi_math_abs(x));
    *is_hard = is_far & TSI_LESS(-746.0, x);
    const tsi_vector_f64 scale = (tsi_vector_f64)((p.bits + 1023) << 52);
    return TSI_WHERE(is_far, 0.0, exp_rest(x, p.k) * scale);
}

// The scale is applied in two factors, so that only the last product overflows, or is rounded to a
// subnormal number. What is out of any range is brought near, where the result is the same.
static tsi_vector_f64
hard_exp(tsi_vector_f64 x, tsi_vector_f64)
{
    x = TSI_WHERE(TSI_LESS(711.0, x), 711.0, TSI_WHERE(TSI_LESS(x, -750.0), -750.0, x));
    const struct power p = split_power(x);
    const tsi_vector_u64 k = p.bits - (tsi_vector_u64)tsi_lanes_all_f64(TSI_MATH_ROUND) + 2048;
    const tsi_vector_u64 half = k >> 1;
    const tsi_vector_f64 first = (tsi_vector_f64)((half - 1) << 52);
    const tsi_vector_f64 second = (tsi_vector_f64)((k - half - 1) << 52);
    return exp_rest(x, p.k) * first * second;
}

TSI_LANES_INLINE tsi_vector_f64
easy_exp2(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const struct tsi_exp_step step = tsi_exp_step(x + TSI_EXP_ROUND);
    *is_hard = TSI_LESS(1000.0, tsi_math_abs(x));
    return tsi_exp_finish(step, (x - step.k) * TSI_EXP_LOG_2, is_short);
}

// (exp(r) − 1 − r − r²/2) / r³
static const double growth_c[] = {0x1.5555555555556p-3,  0x1.5555555555555p-5,
                                  0x1.11111110e10a8p-7,  0x1.6c16c16bf055cp-10,
                                  0x1.a01b0c2edab7cp-13, 0x1.a01ad6df0f661p-16};

// exp(x) − 1 for |x| ≤ TSI_EXP_MAX. The low part is 0 if `is_short`. Otherwise the terms r and r²/2
// are added without error.
TSI_LANES_INLINE struct tsi_math_pair
growth(tsi_vector_f64 x, bool is_short)
{
    const struct tsi_exp_step step = tsi_exp_step(TSI_FMA(x, TSI_EXP_LOG2_E, TSI_EXP_ROUND));
    if (is_short) {
        const tsi_vector_f64 r = TSI_FMA(step.k, -TSI_EXP_LOG_2, x);
        const tsi_vector_f64 part = TSI_FMA(r * r, tsi_exp_series(r, true), r);
        return (struct tsi_math_pair){.high = TSI_FMA(step.power, part, step.power - 1.0)};
    }
    const tsi_vector_f64 most = TSI_FMA(step.k, -TSI_EXP_LOG_2_HIGH, x);
    const tsi_vector_f64 r = TSI_FMA(step.k, -TSI_EXP_LOG_2_LOW, most);
    const tsi_vector_f64 error = TSI_FMA(step.k, -TSI_EXP_LOG_2_LOW, most - r) + step.error;
    const tsi_vector_f64 half = r * 0.5;
    const tsi_vector_f64 head = TSI_FMA(half, r, r);
    const tsi_vector_f64 small = TSI_FMA(half, r, r - head) + TSI_FMA(error, head, error);
    const tsi_vector_f64 tail = TSI_FMA(r * r * r, tsi_math_series(r, 6, growth_c), small);
    tsi_vector_f64 lost;
    const tsi_vector_f64 start = tsi_math_add_exactly(step.power, TSI_MATH_VECTOR(-1.0), &lost);
    const tsi_vector_f64 sum = TSI_FMA(step.power, head, start);
    lost += TSI_FMA(step.power, head, start - sum);
    return tsi_math_add_ordered(sum, TSI_FMA(step.power, tail, lost));
}

// e / (e + n) for e ≥ 0 and n of 1 or 2.
TSI_LANES_INLINE struct tsi_math_pair
share(struct tsi_math_pair e, double n, bool is_short)
{
    tsi_vector_f64 lost;
    const tsi_vector_f64 sum = tsi_math_add_exactly(e.high, TSI_MATH_VECTOR(n), &lost);
    if (is_short) {
        return (struct tsi_math_pair){.high = e.high / sum};
    }
    const tsi_vector_f64 inverse = 1.0 / sum;
    const tsi_vector_f64 q = e.high * inverse;
    const tsi_vector_f64 rest = TSI_FMA(-q, sum, e.high) + TSI_FMA(-q, lost + e.low, e.low);
    return (struct tsi_math_pair){q, rest * inverse};
}

TSI_LANES_INLINE tsi_vector_f64
easy_expm1(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = TSI_LESS(TSI_EXP_MAX, x);
    return tsi_math_copysign(growth(TSI_WHERE(TSI_LESS(x, -40.0), -40.0, x), is_short).high, x);
}

// (E + E/(E + 1)) / 2
TSI_LANES_INLINE tsi_vector_f64
easy_sinh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const struct tsi_math_pair e = growth(tsi_math_abs(x), is_short);
    const struct tsi_math_pair q = share(e, 1.0, is_short);
    const struct tsi_math_pair sum = tsi_math_add_ordered(e.high, q.high);
    const tsi_vector_f64 twice = is_short ? sum.high : sum.high + (sum.low + (e.low + q.low));
    *is_hard = TSI_LESS(TSI_EXP_MAX, tsi_math_abs(x));
    return tsi_math_copysign(twice * 0.5, x);
}

// (2 + E − E/(E + 1)) / 2
TSI_LANES_INLINE tsi_vector_f64
easy_cosh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const struct tsi_math_pair e = growth(tsi_math_abs(x), is_short);
    const struct tsi_math_pair q = share(e, 1.0, is_short);
    const struct tsi_math_pair part = tsi_math_add_ordered(e.high, -q.high);
    tsi_vector_f64 lost;
    const tsi_vector_f64 sum = tsi_math_add_exactly(part.high, TSI_MATH_VECTOR(2.0), &lost);
    *is_hard = TSI_LESS(TSI_EXP_MAX, tsi_math_abs(x));
    return (is_short ? sum : sum + (lost + (part.low + (e.low - q.low)))) * 0.5;
}

// E / (E + 2) with E of 2·x. Beyond 20 the result rounds to 1.
TSI_LANES_INLINE tsi_vector_f64
easy_tanh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const tsi_vector_f64 twice = TSI_WHERE(TSI_LESS(20.0, size), 40.0, size + size);
    const struct tsi_math_pair q = share(growth(twice, is_short), 2.0, is_short);
    *is_hard = TSI_MATH_NONE;
    return tsi_math_copysign(q.high + q.low, x);
}

TSI_MATH_KERNEL_F64(exp, 1, hard_exp)
TSI_MATH_KERNELS(tanh, 1, NULL)
TSI_MATH_KERNELS(exp2, 1, TSI_MATH_SLEEF(exp2))
TSI_MATH_KERNELS(expm1, 1, TSI_MATH_SLEEF(expm1))
TSI_MATH_KERNELS(sinh, 1, TSI_MATH_SLEEF(sinh))
TSI_MATH_KERNELS(cosh, 1, TSI_MATH_SLEEF(cosh))

void
TSI_ISA_NAME(tsi_isa_fill_exp)(struct tsi_kernel_table *table)
{
    table->map[TSI_OP_EXP][TESS_F64] = exp_f64;
    TSI_MATH_SET(TANH, tanh);
    TSI_MATH_SET(EXP2, exp2);
    TSI_MATH_SET(EXPM1, expm1);
    TSI_MATH_SET(SINH, sinh);
    TSI_MATH_SET(COSH, cosh);
}
