// SPDX-License-Identifier: Apache-2.0
//
// log, log2, log10, log1p, logaddexp and the inverse hyperbolic functions, from the reduction in
// isa_log.h and a polynomial for (log(1 + r) − r)/r².

#include "engine/kernel/isa_log.h"

static const double log_c[] = {-0x1.fffffffffffe8p-2, 0x1.555555555628dp-2,  -0x1.0000000035936p-2,
                               0x1.99999981b69e5p-3,  -0x1.555551231c2e6p-3, 0x1.24929ee11db54p-3,
                               -0x1.0010305b4acd1p-3, 0x1.c6ed3a121c44bp-4,  -0x1.6fc7acb727324p-4};

// The other functions round once more than log does, so their polynomial has one more term.
static const double long_log_c[] = {-0x1p-1,
                                    0x1.555555555552dp-2,
                                    -0x1.000000000106fp-2,
                                    0x1.9999999a2bdaap-3,
                                    -0x1.5555553e81b88p-3,
                                    0x1.2492444609fd6p-3,
                                    -0x1.000041d15ffb3p-3,
                                    0x1.c73ce05ea27p-4,
                                    -0x1.99b48aa9936ffp-4,
                                    0x1.4fb661a76e525p-4};

TSI_LANES_INLINE tsi_vector_f64
log_of(struct tsi_log_parts p)
{
    const struct tsi_math_pair sum = tsi_math_add_ordered(p.high, p.r);
    return sum.high + TSI_FMA(p.r * p.r, tsi_math_polynomial(p.r, 9, log_c), p.low + sum.low);
}

TSI_LANES_INLINE struct tsi_math_pair
long_log_of(struct tsi_log_parts p)
{
    const struct tsi_math_pair sum = tsi_math_add_ordered(p.high, p.r);
    return (struct tsi_math_pair){
        sum.high, TSI_FMA(p.r * p.r, tsi_math_series(p.r, 10, long_log_c), p.low + sum.low)};
}

TSI_LANES_INLINE tsi_vector_f64
easy_log(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = tsi_log_is_hard(x);
    const struct tsi_log_parts p = tsi_log_reduce(x, NULL);
    return is_short ? tsi_log_short(p) : log_of(p);
}

// Subnormal and very large numbers are scaled; what has no logarithm gets what the C standard says.
static tsi_vector_f64
hard_log(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_math_mask is_small = TSI_LESS(x, 1.0);
    const tsi_vector_f64 shift = TSI_WHERE(is_small, -54.0, 54.0);
    y = log_of(tsi_log_reduce(x * TSI_WHERE(is_small, 0x1p54, 0x1p-54), &shift));
    y = TSI_WHERE(TSI_EQUAL(x, 0.0), -(double)INFINITY, y);
    return TSI_WHERE(TSI_LESS(x, 0.0), (double)NAN, TSI_WHERE(TSI_LESS(DBL_MAX, x), x, y));
}

// log(x)·(high + low)
TSI_LANES_INLINE tsi_vector_f64
scaled_log(tsi_vector_f64 x, double high, double low, bool is_short)
{
    const struct tsi_log_parts p = tsi_log_reduce(x, NULL);
    if (is_short) {
        return tsi_log_short(p) * high;
    }
    const struct tsi_math_pair y = long_log_of(p);
    return TSI_FMA(y.high, high, TSI_FMA(y.low, high, y.high * low));
}

TSI_LANES_INLINE tsi_vector_f64
easy_log2(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = tsi_log_is_hard(x);
    return scaled_log(x, 0x1.71547652b82fep0, 0x1.777d0ffda0d24p-56, is_short);
}

TSI_LANES_INLINE tsi_vector_f64
easy_log10(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = tsi_log_is_hard(x);
    return scaled_log(x, 0x1.bcb7b1526e50ep-2, 0x1.95355baaafad3p-57, is_short);
}

// Near 0, x itself is the reduced argument. Elsewhere the rounding error of 1 + x is added, times
// the derivative of the logarithm.
TSI_LANES_INLINE tsi_vector_f64
easy_log1p(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 sum = x + 1.0;
    const tsi_math_mask is_near = TSI_LESS(tsi_math_abs(x), 0x1p-5);
    struct tsi_log_parts p = tsi_log_reduce(sum, NULL);
    *is_hard = tsi_log_is_hard(sum);
    p.r = TSI_WHERE(is_near, x, p.r);
    if (is_short) {
        return tsi_math_copysign(tsi_log_short(p), x);
    }
    p.low += TSI_WHERE(is_near, 0.0, (x - (sum - 1.0)) / sum);
    const struct tsi_math_pair z = long_log_of(p);
    return tsi_math_copysign(z.high + z.low, x);
}

// The logarithm of a number with extra precision, whose low part is a few ulps at most.
TSI_LANES_INLINE tsi_vector_f64
log_of_pair(struct tsi_math_pair x, bool is_short)
{
    struct tsi_log_parts p = tsi_log_reduce(x.high, NULL);
    if (is_short) {
        return tsi_log_short(p);
    }
    p.low += x.low / x.high;
    return tsi_log_precise(p).high;
}

// x + sqrt(x² + n) for x ≥ 0 and n = ±1.
TSI_LANES_INLINE struct tsi_math_pair
add_root(tsi_vector_f64 x, double n)
{
    tsi_vector_f64 lost;
    const tsi_vector_f64 square = x * x;
    const tsi_vector_f64 sum = tsi_math_add_exactly(square, TSI_MATH_VECTOR(n), &lost);
    const struct tsi_math_pair inside = tsi_math_add_ordered(sum, lost + TSI_FMA(x, x, -square));
    const tsi_vector_f64 root = tsi_lanes_sqrt(inside.high);
    const tsi_vector_f64 rest = TSI_FMA(-root, root, inside.high) + inside.low;
    const tsi_vector_f64 high = tsi_math_add_exactly(x, root, &lost);
    return (struct tsi_math_pair){high, lost + rest / (root + root + DBL_MIN)};
}

// An odd function with slope 1 at 0, from its value at |x|. For small x it rounds to x.
TSI_LANES_INLINE tsi_vector_f64
odd_function(tsi_vector_f64 x, tsi_vector_f64 of_size, bool is_short)
{
    const tsi_math_mask is_small = TSI_LESS(tsi_math_abs(x), is_short ? 0x1p-14 : 0x1p-28);
    return TSI_WHERE(is_small, x, tsi_math_copysign(of_size, x));
}

TSI_LANES_INLINE tsi_vector_f64
easy_asinh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = TSI_LESS(0x1p480, tsi_math_abs(x));
    return odd_function(x, log_of_pair(add_root(tsi_math_abs(x), 1.0), is_short), is_short);
}

TSI_LANES_INLINE tsi_vector_f64
easy_acosh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    *is_hard = TSI_LESS(0x1p480, x);
    return TSI_WHERE(TSI_LESS(x, 1.0), (double)NAN, log_of_pair(add_root(x, -1.0), is_short));
}

// log((1 + x)/(1 − x)) / 2
TSI_LANES_INLINE tsi_vector_f64
easy_atanh(tsi_vector_f64 x, tsi_vector_f64, bool is_short, tsi_math_mask *is_hard)
{
    const tsi_vector_f64 size = tsi_math_abs(x);
    const struct tsi_math_pair above = tsi_math_add_ordered(TSI_MATH_VECTOR(1.0), size);
    const struct tsi_math_pair below = tsi_math_add_ordered(TSI_MATH_VECTOR(1.0), -size);
    const tsi_vector_f64 inverse = 1.0 / below.high;
    const tsi_vector_f64 q = above.high * inverse;
    const tsi_vector_f64 rest =
        TSI_FMA(-q, below.high, above.high) + TSI_FMA(-q, below.low, above.low);
    *is_hard = TSI_LESS(0x1.fffffffffffffp-1, size);
    return odd_function(x, log_of_pair((struct tsi_math_pair){q, rest * inverse}, is_short) * 0.5,
                        is_short);
}

#define BLOCK 256

TSI_LANES_INLINE double
add_natural(double most, double more, bool)
{
    return most + more;
}

TSI_LANES_INLINE double
add_binary(double most, double more, bool are_equal)
{
    return fma(are_equal ? 1.0 : more, are_equal ? 1.0 : M_LOG2E, most);
}

// log(exp(x) + exp(y)) in base e or 2 is the larger operand plus what the smaller one adds to it.
// Equal operands, infinities too, have no difference. The error is in ulps of the larger operand.
#define ADD_EXPONENTIALS(name, EXP, add, suffix, T)                                                \
    static void name##_##suffix(int64_t count, void *out, const void *a, const void *b,            \
                                const void *c)                                                     \
    {                                                                                              \
        double more[BLOCK];                                                                        \
        (void)c;                                                                                   \
        for (int64_t first = 0; first < count; first += BLOCK) {                                   \
            const int64_t now = count - first < BLOCK ? count - first : BLOCK;                     \
            const T *x = (const T *)a + first;                                                     \
            const T *y = (const T *)b + first;                                                     \
            T *r = (T *)out + first;                                                               \
            for (int64_t i = 0; i < now; i++) {                                                    \
                more[i] = x[i] == y[i] ? 0.0 : -fabs((double)x[i] - (double)y[i]);                 \
            }                                                                                      \
            tsi_kernel()->map[TSI_OP_##EXP][TESS_F64](now, more, more, NULL, NULL);                \
            log1p_f64(now, more, more, NULL, NULL);                                                \
            TSI_INDEPENDENT                                                                        \
            for (int64_t i = 0; i < now; i++) {                                                    \
                const double most = (double)(y[i] > x[i] ? y[i] : x[i]);                           \
                const double sum = add(most, more[i], x[i] == y[i]);                               \
                r[i] = sum == sum ? (T)sum : (T)NAN;                                               \
            }                                                                                      \
        }                                                                                          \
    }

TSI_MATH_KERNELS(log, 1, hard_log)
TSI_MATH_KERNELS(log2, 1, TSI_MATH_SLEEF(log2))
TSI_MATH_KERNELS(log10, 1, TSI_MATH_SLEEF(log10))
TSI_MATH_KERNELS(log1p, 1, TSI_MATH_SLEEF(log1p))
TSI_MATH_KERNELS(asinh, 1, TSI_MATH_SLEEF(asinh))
TSI_MATH_KERNELS(acosh, 1, TSI_MATH_SLEEF(acosh))
TSI_MATH_KERNELS(atanh, 1, TSI_MATH_SLEEF(atanh))
ADD_EXPONENTIALS(logaddexp, EXP, add_natural, f32, float)
ADD_EXPONENTIALS(logaddexp, EXP, add_natural, f64, double)
ADD_EXPONENTIALS(logaddexp2, EXP2, add_binary, f32, float)
ADD_EXPONENTIALS(logaddexp2, EXP2, add_binary, f64, double)

void
TSI_ISA_NAME(tsi_isa_fill_log)(struct tsi_kernel_table *table)
{
    TSI_MATH_SET(LOG, log);
    TSI_MATH_SET(LOG2, log2);
    TSI_MATH_SET(LOG10, log10);
    TSI_MATH_SET(LOG1P, log1p);
    TSI_MATH_SET(ASINH, asinh);
    TSI_MATH_SET(ACOSH, acosh);
    TSI_MATH_SET(ATANH, atanh);
    TSI_MATH_SET(LOGADDEXP, logaddexp);
    TSI_MATH_SET(LOGADDEXP2, logaddexp2);
}
