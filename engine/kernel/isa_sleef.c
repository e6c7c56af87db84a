// SPDX-License-Identifier: Apache-2.0
//
// The less common functions, and the hard forms (isa_math.h) of some others: by those of SLEEF that
// promise the same bits on every processor (named cinz: they use no fused multiply-add), in
// registers of float64 whatever the type, so float32 is off by half a unit of its last place and
// little more. SLEEF gives up where something that it computes on the way overflows, and rounds
// what is next to 0 away from itself; both are mended here. Errors in float64 are under 1.02 ulp,
// but up to 1.5 ulp where the result of atan2 is subnormal.

#include <math.h>
#include <sleef.h>

#include "engine/kernel/isa_function.h"
#include "engine/kernel/isa_math.h"

#define magnitude tsi_function_magnitude
#define choose tsi_function_choose

// name_of(x) and name_of(x, y): one register by SLEEF.
#if defined(TSI_ISA_avx512)
#define SLEEF_1(name, set)                                                                         \
    return (tsi_vector_f64)Sleef_cinz_##name##d8_##set##avx512fnofma((__m512d)x);
#define SLEEF_2(name, set)                                                                         \
    return (tsi_vector_f64)Sleef_cinz_##name##d8_##set##avx512fnofma((__m512d)x, (__m512d)y);
#elif defined(TSI_ISA_avx2)
#define SLEEF_1(name, set) return (tsi_vector_f64)Sleef_cinz_##name##d4_##set##avx((__m256d)x);
#define SLEEF_2(name, set)                                                                         \
    return (tsi_vector_f64)Sleef_cinz_##name##d4_##set##avx((__m256d)x, (__m256d)y);
#elif defined(__x86_64__)
#define SLEEF_1(name, set) return (tsi_vector_f64)Sleef_cinz_##name##d2_##set##sse2((__m128d)x);
#define SLEEF_2(name, set)                                                                         \
    return (tsi_vector_f64)Sleef_cinz_##name##d2_##set##sse2((__m128d)x, (__m128d)y);
#else
#define SLEEF_1(name, set)                                                                         \
    for (int l = 0; l < TSI_VECTOR_F64; l++) {                                                     \
        x[l] = Sleef_cinz_##name##d1_##set##purec(x[l]);                                           \
    }                                                                                              \
    return x;
#define SLEEF_2(name, set)                                                                         \
    for (int l = 0; l < TSI_VECTOR_F64; l++) {                                                     \
        x[l] = Sleef_cinz_##name##d1_##set##purec(x[l], y[l]);                                     \
    }                                                                                              \
    return x;
#endif

#define ONE(name)                                                                                  \
    static inline tsi_vector_f64 name##_of(tsi_vector_f64 x)                                       \
    {                                                                                              \
        SLEEF_1(name, u10)                                                                         \
    }
#define TWO(name, set)                                                                             \
    static inline tsi_vector_f64 name##_of(tsi_vector_f64 x, tsi_vector_f64 y)                     \
    {                                                                                              \
        SLEEF_2(name, set)                                                                         \
    }

ONE(log)
ONE(tan)
ONE(sinh)
ONE(cosh)
ONE(asinh)
ONE(acosh)
ONE(atanh)
ONE(expm1)
ONE(log1p)
ONE(log2)
ONE(log10)
ONE(exp2)
ONE(cbrt)
TWO(atan2, u10)
TWO(hypot, u05)

// An odd function that is x next to 0 is so exactly below 2^-28.
TSI_LANES_INLINE tsi_vector_f64
mend_small(tsi_vector_f64 x, tsi_vector_f64 y)
{
    return choose(magnitude(x) < 0x1p-28, y, x);
}

// y, but exp(|x|)/2 with the sign of y where that is all of sinh and cosh and exp(|x|) may
// overflow: as 2^64 times the same of |x| − 64·log(2), whose constant has 43 binary places, so that
// the difference is exact, and a rest.
TSI_LANES_INLINE tsi_vector_f64
mend_growth(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_i64 is_large = magnitude(x) > 709.0;
    if (__builtin_expect(!tsi_lanes_any((tsi_vector_u64)is_large), 1)) {
        return y;
    }
    const tsi_vector_f64 most = cosh_of(magnitude(x) - 0x1.62e42fefa39f0p5);
    const tsi_vector_f64 large = (most + most * 0x1.950d871319ff0p-48) * 0x1p64;
    return choose(is_large, y, tsi_lanes_flip(large, (tsi_vector_u64)y));
}

// y, but log(2·|x|) with the sign of x where that is all of asinh and acosh and x² may overflow; of
// the largest numbers the exponent's part of the logarithm is taken by itself.
TSI_LANES_INLINE tsi_vector_f64
mend_root(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_i64 is_large = magnitude(x) > 0x1p500;
    if (__builtin_expect(!tsi_lanes_any((tsi_vector_u64)is_large), 1)) {
        return y;
    }
    const tsi_vector_i64 is_largest = magnitude(x) > 0x1p1000;
    const tsi_vector_f64 scale =
        choose(is_largest, tsi_lanes_all_f64(2.0), tsi_lanes_all_f64(0x1p-1035));
    const tsi_vector_f64 part =
        choose(is_largest, tsi_lanes_all_f64(0.0), tsi_lanes_all_f64(0x1.670cdc7f7289dp9));
    const tsi_vector_f64 large = log_of(magnitude(x) * scale) + part;
    return choose(is_large, y, tsi_lanes_flip(large, (tsi_vector_u64)x));
}

#define PLAIN(name, expression)                                                                    \
    static tsi_vector_f64 name##_lanes(tsi_vector_f64 x, tsi_vector_f64 y)                         \
    {                                                                                              \
        (void)y;                                                                                   \
        return expression;                                                                         \
    }

PLAIN(tan, mend_small(x, tan_of(x)))
PLAIN(sinh, mend_growth(x, mend_small(x, sinh_of(x))))
PLAIN(cosh, mend_growth(x, cosh_of(x)))
PLAIN(asinh, mend_root(x, mend_small(x, asinh_of(x))))
PLAIN(acosh, choose(x < 1.0, mend_root(x, acosh_of(x)), tsi_lanes_all_f64(NAN)))
PLAIN(atanh, mend_small(x, atanh_of(x)))
PLAIN(expm1, expm1_of(x))
PLAIN(log1p, choose(magnitude(x) < 0x1p-60, choose(x > 0x1p60, log1p_of(x), log_of(x)), x))
PLAIN(log2, log2_of(x))
PLAIN(log10, log10_of(x))
PLAIN(exp2, exp2_of(x))
PLAIN(cbrt, cbrt_of(x))
PLAIN(atan2, atan2_of(x, y))

// Squares of the smallest numbers underflow, so these are taken 2^600 times as large.
static tsi_vector_f64
hypot_lanes(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_i64 is_small = (magnitude(x) < 0x1p-500) & (magnitude(y) < 0x1p-500);
    if (__builtin_expect(tsi_lanes_any((tsi_vector_u64)is_small), 0)) {
        const tsi_vector_f64 small = hypot_of(x * 0x1p600, y * 0x1p600) * 0x1p-600;
        return choose(is_small, hypot_of(x, y), small);
    }
    return hypot_of(x, y);
}

// The rows of the table of operations that are computed here.
#define FOR_EACH(X)                                                                                \
    X(RANDOM_TAN, tan)                                                                             \
    X(RANDOM_EXPM1, expm1)                                                                         \
    X(RANDOM_LOG1P, log1p)                                                                         \
    X(CBRT, cbrt)

FOR_EACH(TSI_FUNCTION_KERNELS)

#define HARD(name)                                                                                 \
    tsi_vector_f64 TSI_MATH_SLEEF(name)(tsi_vector_f64 x, tsi_vector_f64 y)                        \
    {                                                                                              \
        return name##_lanes(x, y);                                                                 \
    }

HARD(exp2)
HARD(expm1)
HARD(sinh)
HARD(cosh)
HARD(log2)
HARD(log10)
HARD(log1p)
HARD(atan2)
HARD(hypot)
HARD(tan)
HARD(asinh)
HARD(acosh)
HARD(atanh)

void
TSI_ISA_NAME(tsi_isa_fill_sleef)(struct tsi_kernel_table *table)
{
    FOR_EACH(TSI_FUNCTION_SET)
}
