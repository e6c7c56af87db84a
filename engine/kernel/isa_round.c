// SPDX-License-Identifier: Apache-2.0
//
// Numbers brought to others nearby, and what is asked of a number's form: rounding, limits, the
// next number, signs, infinities. All are exact. Integers are whole already: what rounding leaves
// as it is comes from isa_table.c.

#include <math.h>

#include "engine/kernel/isa_loop.h"

#define PI 0x1.921fb54442d18p1

// Next to 0 is the smallest number of the sign of y; away from 0 bits count upwards.
#define TOP(suffix, T, U, top)                                                                     \
    static inline U bits_##suffix(T x)                                                             \
    {                                                                                              \
        U bits;                                                                                    \
        __builtin_memcpy(&bits, &x, sizeof(bits));                                                 \
        return bits;                                                                               \
    }                                                                                              \
    static inline T of_bits_##suffix(U bits)                                                       \
    {                                                                                              \
        T x;                                                                                       \
        __builtin_memcpy(&x, &bits, sizeof(x));                                                    \
        return x;                                                                                  \
    }                                                                                              \
    static inline T with_sign_##suffix(T x, T y)                                                   \
    {                                                                                              \
        return of_bits_##suffix((bits_##suffix(x) & (top - 1)) | (bits_##suffix(y) & top));        \
    }                                                                                              \
    static inline T next_##suffix(T x, T y)                                                        \
    {                                                                                              \
        const U bits = bits_##suffix(x);                                                           \
        const U step = (x < y) == (x > 0) ? 1 : (U) - 1;                                           \
        const U next = x == 0 ? (bits_##suffix(y) & top) | 1 : bits + step;                        \
        return x != x || y != y ? x + y : x == y ? y : of_bits_##suffix(next);                     \
    }

TOP(f32, float, uint32_t, UINT32_C(0x80000000))
TOP(f64, double, uint64_t, UINT64_C(0x8000000000000000))

// What is 1 with the sign of x, but 0 and NaN themselves.
#define FLOAT(NAME, suffix, T, U)                                                                  \
    TSI_LOOP(sign, suffix, T, T, x > 0 ? 1 : x < 0 ? -1 : x == 0 ? 0 : x)                          \
    TSI_LOOP(heaviside, suffix, T, T, x > 0 ? 1 : x < 0 ? 0 : x == 0 ? y : x)                      \
    TSI_LOOP(fmin, suffix, T, T, ((y < x) | (x != x)) ? y : x)                                     \
    TSI_LOOP(fmax, suffix, T, T, ((y > x) | (x != x)) ? y : x)                                     \
    TSI_LOOP(reciprocal, suffix, T, T, 1 / x)                                                      \
    TSI_LOOP(angle, suffix, T, T, x != x ? x : bits_##suffix(x) >> (8 * sizeof(T) - 1) ? PI : 0)   \
    TSI_LOOP(copysign, suffix, T, T, with_sign_##suffix(x, y))                                     \
    TSI_LOOP(nextafter, suffix, T, T, next_##suffix(x, y))                                         \
    TSI_LOOP(signbit, suffix, uint8_t, T, bits_##suffix(x) >> (8 * sizeof(T) - 1))                 \
    TSI_LOOP(isfinite, suffix, uint8_t, T, x - x == 0)                                             \
    TSI_LOOP(isinf, suffix, uint8_t, T, (x == (T)INFINITY) | (x == -(T)INFINITY))                  \
    TSI_LOOP(isnan, suffix, uint8_t, T, x != x)

TSI_FOR_FLOAT(FLOAT)
TSI_LOOP(floor, f32, float, float, floorf(x))
TSI_LOOP(ceil, f32, float, float, ceilf(x))
TSI_LOOP(trunc, f32, float, float, truncf(x))
TSI_LOOP(round, f32, float, float, rintf(x))
TSI_LOOP(floor, f64, double, double, floor(x))
TSI_LOOP(ceil, f64, double, double, ceil(x))
TSI_LOOP(trunc, f64, double, double, trunc(x))
TSI_LOOP(round, f64, double, double, rint(x))

// 1/x without its fraction, and 0 for 0.
#define SIGNED(NAME, suffix, T, U)                                                                 \
    TSI_LOOP(sign, suffix, T, T, (x > 0) - (x < 0))                                                \
    TSI_LOOP(reciprocal, suffix, T, T, (x == 1) - (x == -1))
#define UNSIGNED(NAME, suffix, T, U)                                                               \
    TSI_LOOP(sign, suffix, T, T, x != 0)                                                           \
    TSI_LOOP(reciprocal, suffix, T, T, x == 1)

TSI_FOR_SIGNED(SIGNED)
TSI_FOR_UNSIGNED(UNSIGNED)

// The smaller of the larger of x and a lower limit, and an upper one; NaN if any of them is.
#define CLIP(NAME, suffix, T, U)                                                                   \
    static void clip_##suffix(int64_t count, void *out, const void *a, const void *b,              \
                              const void *c)                                                       \
    {                                                                                              \
        T *r = out;                                                                                \
        const T *xs = a;                                                                           \
        const T *lows = b;                                                                         \
        const T *highs = c;                                                                        \
        TSI_INDEPENDENT                                                                            \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const T x = xs[i];                                                                     \
            const T low = lows[i];                                                                 \
            const T high = highs[i];                                                               \
            const T y = ((low > x) | (low != low)) ? low : x;                                      \
            r[i] = ((high < y) | (high != high)) ? high : y;                                       \
        }                                                                                          \
    }

TSI_FOR_ALL(CLIP)

#define SET(OP, name, NAME, suffix) table->map[TSI_OP_##OP][TESS_##NAME] = name##_##suffix;
#define SET_ALL(NAME, suffix, T, U) SET(CLIP, clip, NAME, suffix)
#define SET_NUMBER(NAME, suffix, T, U)                                                             \
    SET(SIGN, sign, NAME, suffix)                                                                  \
    SET(RECIPROCAL, reciprocal, NAME, suffix)
#define SET_FLOAT(NAME, suffix, T, U)                                                              \
    SET(FLOOR, floor, NAME, suffix)                                                                \
    SET(CEIL, ceil, NAME, suffix)                                                                  \
    SET(TRUNC, trunc, NAME, suffix)                                                                \
    SET(ROUND, round, NAME, suffix)                                                                \
    SET(HEAVISIDE, heaviside, NAME, suffix)                                                        \
    SET(FMIN, fmin, NAME, suffix)                                                                  \
    SET(FMAX, fmax, NAME, suffix)                                                                  \
    SET(ANGLE, angle, NAME, suffix)                                                                \
    SET(COPYSIGN, copysign, NAME, suffix)                                                          \
    SET(NEXTAFTER, nextafter, NAME, suffix)                                                        \
    SET(SIGNBIT, signbit, NAME, suffix)                                                            \
    SET(ISFINITE, isfinite, NAME, suffix)                                                          \
    SET(ISINF, isinf, NAME, suffix)                                                                \
    SET(ISNAN, isnan, NAME, suffix)

void
TSI_ISA_NAME(tsi_isa_fill_round)(struct tsi_kernel_table *table)
{
    TSI_FOR_ALL(SET_ALL)
    TSI_FOR_NUMBER(SET_NUMBER)
    TSI_FOR_FLOAT(SET_FLOAT)
}
