// SPDX-License-Identifier: Apache-2.0
//
// floor_divide and remainder: the quotient rounded downwards, and what is left, which has the sign
// of the divisor. Of floats the remainder of the magnitudes is found first, exactly: the quotient's
// nearest whole number times the divisor is at most half a divisor away from the dividend, so the
// fused difference has no error. Quotients beyond 2^51 are left to the C library's fmod(), which is
// exact too. float32 is computed in float64, whose sums and quotients round to the same float32.
//
// Integers that fit in 50 bits are divided as floats, by a multiplication if the whole span has
// one divisor. Moving the dividend by 1/2 keeps the quotient further from an integer than rounding
// can move it, so its floor is exact. Most instruction sets cannot convert vectors of 64-bit
// integers, so conversions add a bias that puts the integer into the last bits of a float.
//
// fmod leaves what has the sign of the dividend; gcd and lcm are those of the magnitudes.

#include <math.h>

#include "engine/kernel/isa_function.h"
#include "engine/kernel/isa_loop.h"

#define magnitude tsi_function_magnitude
#define choose tsi_function_choose

#define WHOLE 0x1p52 // added to a smaller positive number, it rounds it to a whole one

// |x| = times·|y| + rest, with a whole number and 0 ≤ rest < |y|
struct division {
    tsi_vector_f64 times;
    tsi_vector_f64 rest;
};

static __attribute__((noinline)) struct division
divide_far(tsi_vector_f64 x, tsi_vector_f64 y)
{
    struct division d;
    for (int l = 0; l < TSI_VECTOR_F64; l++) {
        d.rest[l] = fmod(x[l], y[l]);
        d.times[l] = rint((x[l] - d.rest[l]) / y[l]);
    }
    return d;
}

TSI_LANES_INLINE struct division
divide(tsi_vector_f64 x, tsi_vector_f64 y)
{
    x = magnitude(x);
    y = magnitude(y);
    const tsi_vector_f64 quotient = x / y;
    const tsi_vector_f64 nearest = (quotient + WHOLE) - WHOLE;
    const tsi_vector_f64 rest = tsi_lanes_fma(-nearest, y, x);
    const tsi_vector_i64 is_beyond = rest < 0.0;
    struct division d = {choose(is_beyond, nearest, nearest - 1.0),
                         choose(is_beyond, rest, rest + y)};
    const tsi_vector_i64 is_far = ~((quotient < 0x1p51) & (y < (double)INFINITY));
    if (__builtin_expect(tsi_lanes_any((tsi_vector_u64)is_far), 0)) {
        const struct division far = divide_far(x, y);
        d.times = choose(is_far, d.times, far.times);
        d.rest = choose(is_far, d.rest, far.rest);
    }
    return d;
}

// By 0 it is the quotient itself. Of an infinity there is none, as there is no remainder.
static tsi_vector_f64
floor_divide_lanes(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const struct division d = divide(x, y);
    const tsi_vector_u64 sign = (tsi_vector_u64)x ^ (tsi_vector_u64)y;
    const tsi_vector_i64 is_cut = (d.rest > 0.0) & ((tsi_vector_i64)sign < 0);
    const tsi_vector_f64 floored = tsi_lanes_flip(choose(is_cut, d.times, d.times + 1.0), sign);
    return choose(y == 0.0, floored, x / y);
}

static tsi_vector_f64
remainder_lanes(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const struct division d = divide(x, y);
    const tsi_vector_i64 is_opposite = (tsi_vector_i64)((tsi_vector_u64)x ^ (tsi_vector_u64)y) < 0;
    const tsi_vector_f64 rest = choose(is_opposite & (d.rest > 0.0), d.rest, magnitude(y) - d.rest);
    return tsi_lanes_flip(rest, (tsi_vector_u64)y);
}

static tsi_vector_f64
fmod_lanes(tsi_vector_f64 x, tsi_vector_f64 y)
{
    return tsi_lanes_flip(divide(x, y).rest, (tsi_vector_u64)x);
}

TSI_FUNCTION_KERNELS(FMOD, fmod)
TSI_FUNCTION_KERNELS(FLOOR_DIVIDE, floor_divide)
TSI_FUNCTION_KERNELS(REMAINDER, remainder)

// Stein's algorithm, which does not divide.
static __attribute__((noinline)) uint64_t
common_divisor(uint64_t x, uint64_t y)
{
    if (x == 0 || y == 0) {
        return x | y;
    }
    const int twos = __builtin_ctzll(x | y);
    x >>= __builtin_ctzll(x);
    while (y != 0) {
        y >>= __builtin_ctzll(y);
        const uint64_t smaller = x < y ? x : y;
        y = (x < y ? y : x) - smaller;
        x = smaller;
    }
    return x << twos;
}

static inline uint64_t
common_multiple(uint64_t x, uint64_t y)
{
    const uint64_t divisor = common_divisor(x, y);
    return divisor == 0 ? 0 : x / divisor * y;
}

// Conversions of integers that are smaller in magnitude than a third of `bias`.
#define CONVERSIONS(F, U, bias)                                                                    \
    union biased_##F {                                                                             \
        F number;                                                                                  \
        U bits;                                                                                    \
    };                                                                                             \
    TSI_LANES_INLINE F to_##F(U x)                                                                 \
    {                                                                                              \
        return (union biased_##F){.bits = (union biased_##F){(bias)}.bits + x}.number - (bias);    \
    }                                                                                              \
    TSI_LANES_INLINE U round_##F(F x)                                                              \
    {                                                                                              \
        return (union biased_##F){x + (bias)}.bits - (union biased_##F){(bias)}.bits;              \
    }

CONVERSIONS(float, uint32_t, 0x1.8p23F)
CONVERSIONS(double, uint64_t, 0x1.8p52)

enum result { QUOTIENT, REMAINDER, TRUNCATED_REMAINDER };

// Both are false if some divisor is 0 or −1.
struct survey {
    bool is_uniform; // all divisors are the same
    bool is_small;   // floats divide all operands exactly, in vectors
};

// x / y, given inverse = UINT64_MAX / y. The product is at most 1 too small.
static inline uint64_t
divide_by_inverse(uint64_t x, uint64_t y, uint64_t inverse)
{
    __extension__ const uint64_t q = (uint64_t)((unsigned __int128)x * inverse >> 64);
    return q + (x - q * y >= y);
}

// Floats of type F divide the integers of type T, and I is as wide as F. By 0 all results are
// 0. The smallest integer by −1 wraps around, as it does when it is negated.
#define DIVISION(suffix, T, U, F, I, is_signed)                                                    \
    TSI_LANES_INLINE bool is_negative_##suffix(T x)                                                \
    {                                                                                              \
        return (is_signed) && (U)x >> (8 * sizeof(U) - 1) != 0;                                    \
    }                                                                                              \
    TSI_LANES_INLINE uint64_t size_##suffix(T x)                                                   \
    {                                                                                              \
        return (is_signed) ? tsi_loop_magnitude((int64_t)x) : (uint64_t)x;                         \
    }                                                                                              \
    TSI_LANES_INLINE T of_truncated_##suffix(T x, T y, T q, enum result result)                    \
    {                                                                                              \
        const T rest = (T)((U)x - (U)q * (U)y);                                                    \
        const bool is_cut = (rest != 0) & is_negative_##suffix((T)(rest ^ y));                     \
        return result == QUOTIENT    ? (T)((U)q - is_cut)                                          \
               : result == REMAINDER ? (T)((U)rest + (is_cut ? (U)y : 0))                          \
                                     : rest;                                                       \
    }                                                                                              \
    TSI_LANES_INLINE F nudge_##suffix(T x, T y)                                                    \
    {                                                                                              \
        return to_##F((I)x) + (is_negative_##suffix(y) ? (F) - 0.5 : (F)0.5);                      \
    }                                                                                              \
    TSI_LANES_INLINE T of_ratio_##suffix(T x, T y, F ratio, enum result result)                    \
    {                                                                                              \
        const I q = round_##F(ratio - (F)0.5);                                                     \
        const T rest = (T)((I)x - round_##F(to_##F(q) * to_##F((I)y)));                            \
        const bool is_cut = (rest != 0) & is_negative_##suffix((T)(x ^ y));                        \
        return result == QUOTIENT    ? (T)q                                                        \
               : result == REMAINDER ? rest                                                        \
                                     : (T)((U)rest - (is_cut ? (U)y : 0));                         \
    }                                                                                              \
    static struct survey survey_##suffix(int64_t count, const T *x, const T *y)                    \
    {                                                                                              \
        T differ = 0;                                                                              \
        T is_odd = 0;                                                                              \
        uint64_t large = 0;                                                                        \
        const uint64_t offset = (uint64_t)(is_signed) << 49;                                       \
        for (int64_t i = 0; i < count; i++) {                                                      \
            differ |= y[i] ^ y[0];                                                                 \
            is_odd |= (y[i] == 0) | ((is_signed) && y[i] == (T) - 1);                              \
            large |= sizeof(T) == 8 ? ((uint64_t)x[i] + offset) | ((uint64_t)y[i] + offset) : 0;   \
        }                                                                                          \
        return (struct survey){differ == 0 && is_odd == 0, large >> 50 == 0 && is_odd == 0};       \
    }                                                                                              \
    TSI_LANES_INLINE void divide_##suffix(int64_t count, T *r, const T *x, const T *y,             \
                                          enum result result)                                      \
    {                                                                                              \
        const struct survey survey = survey_##suffix(count, x, y);                                 \
        if (count > 0 && survey.is_small && survey.is_uniform) {                                   \
            const T divisor = y[0];                                                                \
            const F inverse = 1 / (F)divisor;                                                      \
            TSI_INDEPENDENT                                                                        \
            for (int64_t i = 0; i < count; i++) {                                                  \
                r[i] = of_ratio_##suffix(x[i], divisor, nudge_##suffix(x[i], divisor) * inverse,   \
                                         result);                                                  \
            }                                                                                      \
        } else if (survey.is_small) {                                                              \
            TSI_INDEPENDENT                                                                        \
            for (int64_t i = 0; i < count; i++) {                                                  \
                r[i] = of_ratio_##suffix(x[i], y[i], nudge_##suffix(x[i], y[i]) / to_##F((I)y[i]), \
                                         result);                                                  \
            }                                                                                      \
        } else if (sizeof(T) == 8 && survey.is_uniform) {                                          \
            const T divisor = y[0];                                                                \
            const uint64_t size = size_##suffix(divisor);                                          \
            const uint64_t inverse = size == 0 ? 0 : UINT64_MAX / size;                            \
            for (int64_t i = 0; i < count; i++) {                                                  \
                const uint64_t q = divide_by_inverse(size_##suffix(x[i]), size, inverse);          \
                const uint64_t sign = 0 - (uint64_t)is_negative_##suffix((T)(x[i] ^ divisor));     \
                r[i] = of_truncated_##suffix(x[i], divisor, (T)((q ^ sign) - sign), result);       \
            }                                                                                      \
        } else {                                                                                   \
            for (int64_t i = 0; i < count; i++) {                                                  \
                const bool is_negation = (is_signed) && y[i] == (T) - 1;                           \
                const T q = (T)(y[i] == 0     ? 0                                                  \
                                : is_negation ? (T)((U)0 - (U)x[i])                                \
                                              : (T)(x[i] / y[i]));                                 \
                r[i] = y[i] == 0 ? 0 : of_truncated_##suffix(x[i], y[i], q, result);               \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    KERNEL(floor_divide, suffix, QUOTIENT)                                                         \
    KERNEL(remainder, suffix, REMAINDER)                                                           \
    KERNEL(fmod, suffix, TRUNCATED_REMAINDER)                                                      \
    TSI_LOOP(gcd, suffix, T, T, common_divisor(size_##suffix(x), size_##suffix(y)))                \
    TSI_LOOP(lcm, suffix, T, T, common_multiple(size_##suffix(x), size_##suffix(y)))

#define KERNEL(name, suffix, result)                                                               \
    static void name##_##suffix(int64_t count, void *out, const void *a, const void *b,            \
                                const void *c)                                                     \
    {                                                                                              \
        (void)c;                                                                                   \
        divide_##suffix(count, out, a, b == NULL ? a : b, result);                                 \
    }

DIVISION(i8, int8_t, uint32_t, float, uint32_t, true)
DIVISION(i16, int16_t, uint32_t, float, uint32_t, true)
DIVISION(i32, int32_t, uint32_t, double, uint64_t, true)
DIVISION(i64, int64_t, uint64_t, double, uint64_t, true)
DIVISION(u8, uint8_t, uint32_t, float, uint32_t, false)
DIVISION(u16, uint16_t, uint32_t, float, uint32_t, false)
DIVISION(u32, uint32_t, uint32_t, double, uint64_t, false)
DIVISION(u64, uint64_t, uint64_t, double, uint64_t, false)

#define SET(NAME, suffix, T, U)                                                                    \
    table->map[TSI_OP_FLOOR_DIVIDE][TESS_##NAME] = floor_divide_##suffix;                          \
    table->map[TSI_OP_REMAINDER][TESS_##NAME] = remainder_##suffix;                                \
    table->map[TSI_OP_FMOD][TESS_##NAME] = fmod_##suffix;
#define SET_INTEGER(NAME, suffix, T, U)                                                            \
    table->map[TSI_OP_GCD][TESS_##NAME] = gcd_##suffix;                                            \
    table->map[TSI_OP_LCM][TESS_##NAME] = lcm_##suffix;

void
TSI_ISA_NAME(tsi_isa_fill_quotient)(struct tsi_kernel_table *table)
{
    TSI_FOR_NUMBER(SET)
    TSI_FOR_INTEGER(SET_INTEGER)
}
