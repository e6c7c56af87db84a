// SPDX-License-Identifier: Apache-2.0
//
// The error function and its relatives, and logit. The tails are exp(−x²)·erfcx(x), where the
// square is not rounded. The inverses are y·f(w) with w = −log(1 − y²), which is smooth over the
// whole range (Giles, GPU Computing Gems Jade Edition, 2011).

#include "engine/kernel/error_tables.h"
#include "engine/kernel/isa_special.h"

#define ZERO ((tsi_vector_f64){0})

TSI_LANES_INLINE tsi_vector_f64
erf_of(tsi_vector_f64 x, bool is_short)
{
    const tsi_vector_f64 size = tsi_special_limit(tsi_math_abs(x), 15 * 13 / 32.0);
    const tsi_vector_u64 index = (tsi_vector_u64)TSI_FMA(size, 32.0 / 13, TSI_MATH_ROUND);
    const struct tsi_math_pair y = TSI_SPECIAL_PIECE(tsi_erf_pieces, index, size, ZERO, is_short);
    return tsi_math_copysign(y.high + y.low, x);
}

// erfcx(x) for x ≥ 0.
TSI_LANES_INLINE tsi_vector_f64
scaled_tail(tsi_vector_f64 x, bool is_short)
{
    const tsi_math_mask is_far = TSI_LESS(13.999, x);
    const struct tsi_math_pair near =
        TSI_SPECIAL_PIECE(tsi_erfcx_pieces, tsi_special_quarter(x + 1.0, 0), x, ZERO, is_short);
    if (!tsi_math_any(is_far)) {
        return near.high + near.low;
    }
    return TSI_WHERE(is_far, TSI_SPECIAL_SERIES(1.0 / (x * x), tsi_erfcx_far) / x,
                     near.high + near.low);
}

// scale·x², where the scale is a power of two.
TSI_LANES_INLINE struct tsi_math_pair
square_of(tsi_vector_f64 x, double scale)
{
    const tsi_vector_f64 high = x * scale * x;
    return (struct tsi_math_pair){high, TSI_FMA(x * scale, x, -high)};
}

// factor·exp(x). As in SciPy, it is 0 where exp(−x) overflows.
TSI_LANES_INLINE tsi_vector_f64
decay(struct tsi_math_pair x, tsi_vector_f64 factor, bool is_short)
{
    const tsi_math_mask is_zero = TSI_LESS(x.high, -TSI_SPECIAL_LOG_MAX);
    x.high = TSI_WHERE(is_zero, 0.0, x.high);
    return TSI_WHERE(is_zero, 0.0, tsi_special_exp(x, factor, is_short));
}

TSI_LANES_INLINE tsi_vector_f64
erfc_of(tsi_vector_f64 x, bool is_short)
{
    const tsi_vector_f64 tail =
        decay(square_of(x, -1), scaled_tail(tsi_math_abs(x), is_short), is_short);
    return TSI_WHERE(TSI_LESS(x, 0.0), 2.0 - tail, tail);
}

TSI_LANES_INLINE tsi_vector_f64
erfcx_of(tsi_vector_f64 x, bool is_short)
{
    const tsi_vector_f64 y = scaled_tail(tsi_math_abs(x), is_short);
    const tsi_math_mask is_negative = TSI_LESS(x, 0.0);
    if (!tsi_math_any(is_negative)) {
        return y;
    }
    return TSI_WHERE(is_negative,
                     tsi_special_exp(square_of(x, 1), TSI_MATH_VECTOR(2.0), is_short) - y, y);
}

TSI_LANES_INLINE tsi_vector_f64
ndtr_of(tsi_vector_f64 x, bool is_short)
{
    const tsi_vector_f64 factor = 0.5 * scaled_tail(tsi_math_abs(x) * M_SQRT1_2, is_short);
    const tsi_vector_f64 tail = decay(square_of(x, -0.5), factor, is_short);
    return TSI_WHERE(TSI_LESS(x, 0.0), tail, 1.0 - tail);
}

TSI_LANES_INLINE tsi_vector_f64
log_ndtr_of(tsi_vector_f64 x, bool is_short)
{
    const tsi_math_mask is_negative = TSI_LESS(x, 0.0);
    const struct tsi_math_pair exponent = square_of(x, -0.5);
    const tsi_vector_f64 factor = 0.5 * scaled_tail(tsi_math_abs(x) * M_SQRT1_2, is_short);
    const tsi_vector_f64 y =
        tsi_special_log_sum(TSI_WHERE(is_negative, factor, 1.0),
                            TSI_WHERE(is_negative, 0.0, -decay(exponent, factor, is_short)));
    const tsi_vector_f64 rest = TSI_WHERE(TSI_LESS(exponent.high, -DBL_MAX), 0.0, y + exponent.low);
    return TSI_WHERE(is_negative, exponent.high + rest, -tsi_math_abs(y));
}

// erfinv(y), where `tail` is 1 − |y| with all its digits.
TSI_LANES_INLINE tsi_vector_f64
invert(tsi_vector_f64 y, tsi_vector_f64 tail, bool is_short)
{
    const struct tsi_log_parts parts = tsi_special_reduce(tail * (2.0 - tail));
    const tsi_vector_f64 w = is_short ? -tsi_log_short(parts) : -tsi_log_precise(parts).high;
    const tsi_vector_u64 index =
        ((tsi_vector_u64)(tsi_math_abs(w) + 4.0) >> 51) - UINT64_C(2) * (1023 + 2);
    const struct tsi_math_pair f = TSI_SPECIAL_PIECE(tsi_erfinv_pieces, index, w, ZERO, is_short);
    const tsi_vector_f64 x =
        TSI_WHERE(TSI_EQUAL(tail, 0.0), (double)INFINITY, TSI_FMA(y, f.high, y * f.low));
    return TSI_WHERE(TSI_LESS(tail, 0.0), (double)NAN, tsi_math_copysign(x, y));
}

// The distance of x from the nearer of 0 and `end`. It is negative outside.
TSI_LANES_INLINE tsi_vector_f64
margin(tsi_vector_f64 x, double end)
{
    return TSI_WHERE(TSI_LESS(x, end / 2), x, end - x);
}

// The magnitude is log(1 + |2x − 1|/m) with the margin m. That quotient overflows for the smallest
// margins, where the magnitude is −log(m).
TSI_LANES_INLINE tsi_vector_f64
logit_of(tsi_vector_f64 x)
{
    const tsi_vector_f64 m = margin(x, 1);
    const tsi_vector_f64 excess = (x + x) - 1.0;
    const tsi_math_mask is_tiny = TSI_LESS(m, 0x1p-100);
    const tsi_vector_f64 y = tsi_special_log_sum(TSI_WHERE(is_tiny, m, 1.0),
                                                 TSI_WHERE(is_tiny, 0.0, tsi_math_abs(excess) / m));
    return TSI_WHERE(TSI_LESS(m, 0.0), (double)NAN,
                     tsi_math_copysign(TSI_WHERE(TSI_EQUAL(m, 0.0), (double)INFINITY, y), excess));
}

// The signs of zeros are SciPy's: erfinv(−0) is 0, and erfcinv(1) is −0.
TSI_SPECIAL_KERNELS(erf, 1, erf_of(x, is_short))
TSI_SPECIAL_KERNELS(erfc, 1, erfc_of(x, is_short))
TSI_SPECIAL_KERNELS(erfcx, 1, erfcx_of(x, is_short))
TSI_SPECIAL_KERNELS(erfinv, 1, invert(x + 0.0, 1.0 - tsi_math_abs(x), is_short))
TSI_SPECIAL_KERNELS(erfcinv, 1, -invert(x - 1.0, margin(x, 2), is_short))
TSI_SPECIAL_KERNELS(ndtr, 1, ndtr_of(x, is_short))
TSI_SPECIAL_KERNELS(ndtri, 1, invert((x + x) - 1.0, 2.0 * margin(x, 1), is_short) * M_SQRT2)
TSI_SPECIAL_KERNELS(log_ndtr, 1, log_ndtr_of(x, is_short))
TSI_SPECIAL_KERNELS(logit, 1, logit_of(x))

void
TSI_ISA_NAME(tsi_isa_fill_error)(struct tsi_kernel_table *table)
{
    TSI_MATH_SET(ERF, erf);
    TSI_MATH_SET(ERFC, erfc);
    TSI_MATH_SET(ERFCX, erfcx);
    TSI_MATH_SET(ERFINV, erfinv);
    TSI_MATH_SET(ERFCINV, erfcinv);
    TSI_MATH_SET(NDTR, ndtr);
    TSI_MATH_SET(NDTRI, ndtri);
    TSI_MATH_SET(LOG_NDTR, log_ndtr);
    TSI_MATH_SET(LOGIT, logit);
}
