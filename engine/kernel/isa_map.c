// SPDX-License-Identifier: Apache-2.0
//
// Element-wise kernels of plain arithmetic, one loop per operation and type, made by one macro from
// an expression of x, y (the operands' elements). Integers compute in an unsigned type and are cut
// to their own, so that they wrap around. The output may be the span of an operand.

#include <math.h>

#include "engine/kernel/isa.h"
#include "engine/kernel/isa_loop.h"

#define WHERE(NAME, suffix, T, U)                                                                  \
    static void where_##suffix(int64_t count, void *out, const void *a, const void *b,             \
                               const void *c)                                                      \
    {                                                                                              \
        T *r = out;                                                                                \
        const uint8_t *condition = a;                                                              \
        const T *xs = b;                                                                           \
        const T *ys = c;                                                                           \
        TSI_INDEPENDENT                                                                            \
        for (int64_t i = 0; i < count; i++) {                                                      \
            const T x = xs[i];                                                                     \
            const T y = ys[i];                                                                     \
            r[i] = condition[i] != 0 ? x : y;                                                      \
        }                                                                                          \
    }

#define COMPARE(NAME, suffix, T, U)                                                                \
    TSI_LOOP(equal, suffix, uint8_t, T, x == y)                                                    \
    TSI_LOOP(not_equal, suffix, uint8_t, T, x != y)                                                \
    TSI_LOOP(less, suffix, uint8_t, T, x < y)                                                      \
    TSI_LOOP(less_equal, suffix, uint8_t, T, x <= y)                                               \
    TSI_LOOP(greater, suffix, uint8_t, T, x > y)                                                   \
    TSI_LOOP(greater_equal, suffix, uint8_t, T, x >= y)

#define INTEGER(NAME, suffix, T, U)                                                                \
    TSI_LOOP(add, suffix, T, T, (U)x + (U)y)                                                       \
    TSI_LOOP(subtract, suffix, T, T, (U)x - (U)y)                                                  \
    TSI_LOOP(multiply, suffix, T, T, (U)x *(U)y)                                                   \
    TSI_LOOP(minimum, suffix, T, T, y < x ? y : x)                                                 \
    TSI_LOOP(maximum, suffix, T, T, y > x ? y : x)                                                 \
    TSI_LOOP(negative, suffix, T, T, (U)0 - (U)x)

#define SIGNED(NAME, suffix, T, U) TSI_LOOP(abs, suffix, T, T, x < 0 ? (U)0 - (U)x : (U)x)
#define UNSIGNED(NAME, suffix, T, U) TSI_LOOP(abs, suffix, T, T, x)

// If both operands are NaN, x86 returns the first. The compiler would be free to exchange those of
// a sum or a product, but generated code has to give the same bits, so the instruction is spelled
// out.
#if defined(__AVX2__)
#define COMMUTATIVE(name, suffix, T, expression, instruction)                                      \
    static void name##_##suffix(int64_t count, void *out, const void *a, const void *b,            \
                                const void *c)                                                     \
    {                                                                                              \
        typedef T vector __attribute__((vector_size(TSI_VECTOR_BYTES), aligned(1), may_alias));    \
        const int64_t lanes = TSI_VECTOR_BYTES / sizeof(T);                                        \
        T *r = out;                                                                                \
        const T *xs = a;                                                                           \
        const T *ys = b == NULL ? xs : b;                                                          \
        int64_t i = 0;                                                                             \
        (void)c;                                                                                   \
        for (; i <= count - lanes; i += lanes) {                                                   \
            const vector x = *(const vector *)(xs + i);                                            \
            const vector y = *(const vector *)(ys + i);                                            \
            vector z;                                                                              \
            __asm__(instruction "p" LETTER_##suffix " %2, %1, %0" : "=v"(z) : "v"(x), "v"(y));     \
            *(vector *)(r + i) = z;                                                                \
        }                                                                                          \
        for (; i < count; i++) {                                                                   \
            __asm__(instruction "s" LETTER_##suffix " %2, %1, %0"                                  \
                    : "=v"(r[i])                                                                   \
                    : "v"(xs[i]), "v"(ys[i]));                                                     \
        }                                                                                          \
    }
#define LETTER_f32 "s"
#define LETTER_f64 "d"
#else
#define COMMUTATIVE(name, suffix, T, expression, instruction)                                      \
    TSI_LOOP(name, suffix, T, T, expression)
#endif

// An unordered pair is neither below nor above, so NaN is asked for by itself; of equals, which are
// −0 and +0 at most, the first is taken.
#define FLOAT(NAME, suffix, T, U)                                                                  \
    COMMUTATIVE(add, suffix, T, x + y, "vadd")                                                     \
    TSI_LOOP(subtract, suffix, T, T, x - y)                                                        \
    COMMUTATIVE(multiply, suffix, T, x *y, "vmul")                                                 \
    TSI_LOOP(divide, suffix, T, T, x / y)                                                          \
    TSI_LOOP(minimum, suffix, T, T, ((y < x) | (y != y)) ? y : x)                                  \
    TSI_LOOP(maximum, suffix, T, T, ((y > x) | (y != y)) ? y : x)                                  \
    TSI_LOOP(negative, suffix, T, T, -x)

TSI_FOR_ALL(WHERE)
TSI_FOR_NUMBER(COMPARE)
TSI_FOR_INTEGER(INTEGER)
TSI_FOR_SIGNED(SIGNED)
TSI_FOR_UNSIGNED(UNSIGNED)
TSI_FOR_FLOAT(FLOAT)
TSI_LOOP(abs, f32, float, float, fabsf(x))
TSI_LOOP(abs, f64, double, double, fabs(x))
TSI_LOOP(sqrt, f32, float, float, sqrtf(x))
TSI_LOOP(sqrt, f64, double, double, sqrt(x))

// bool: any byte but 0 is true, and what comes out is 0 or 1.
TSI_LOOP(add, truth, uint8_t, uint8_t, (x | y) != 0)
TSI_LOOP(multiply, truth, uint8_t, uint8_t, (x != 0) & (y != 0))
TSI_LOOP(minimum, truth, uint8_t, uint8_t, (x != 0) & (y != 0))
TSI_LOOP(maximum, truth, uint8_t, uint8_t, (x | y) != 0)
TSI_LOOP(abs, truth, uint8_t, uint8_t, x != 0)
TSI_LOOP(equal, truth, uint8_t, uint8_t, (x != 0) == (y != 0))
TSI_LOOP(not_equal, truth, uint8_t, uint8_t, (x != 0) != (y != 0))
TSI_LOOP(less, truth, uint8_t, uint8_t, (x == 0) & (y != 0))
TSI_LOOP(less_equal, truth, uint8_t, uint8_t, (x == 0) | (y != 0))
TSI_LOOP(greater, truth, uint8_t, uint8_t, (x != 0) & (y == 0))
TSI_LOOP(greater_equal, truth, uint8_t, uint8_t, (x != 0) | (y == 0))

// Square and multiply, wrapping around. `negative` exponents give 0 unless the base is 1 or −1.
#define POWER(NAME, suffix, T, U)                                                                  \
    static inline T raise_##suffix(T base, T exponent)                                             \
    {                                                                                              \
        U product = 1;                                                                             \
        U square = (U)base;                                                                        \
        uint64_t left = (uint64_t)exponent;                                                        \
        if (exponent < (T)1 && exponent != 0) {                                                    \
            const bool odd = (left & 1) != 0;                                                      \
            return (T)(base == (T)1 ? 1 : base != (T) - 1 ? 0 : odd ? -1 : 1);                     \
        }                                                                                          \
        while (left != 0) {                                                                        \
            product *= (left & 1) != 0 ? square : 1;                                               \
            square *= square;                                                                      \
            left >>= 1;                                                                            \
        }                                                                                          \
        return (T)product;                                                                         \
    }                                                                                              \
    TSI_LOOP(power, suffix, T, T, raise_##suffix(x, y))

TSI_FOR_INTEGER(POWER)

#define SET(OP, name, NAME, suffix) table->map[TSI_OP_##OP][TESS_##NAME] = name##_##suffix;

#define SET_BOOL(NAME, suffix, T, U)                                                               \
    SET(ADD, add, NAME, suffix)                                                                    \
    SET(MULTIPLY, multiply, NAME, suffix)                                                          \
    SET(MINIMUM, minimum, NAME, suffix)                                                            \
    SET(MAXIMUM, maximum, NAME, suffix)                                                            \
    SET(ABS, abs, NAME, suffix)                                                                    \
    SET(EQUAL, equal, NAME, suffix)                                                                \
    SET(NOT_EQUAL, not_equal, NAME, suffix)                                                        \
    SET(LESS, less, NAME, suffix)                                                                  \
    SET(LESS_EQUAL, less_equal, NAME, suffix)                                                      \
    SET(GREATER, greater, NAME, suffix)                                                            \
    SET(GREATER_EQUAL, greater_equal, NAME, suffix)                                                \
    SET(WHERE, where, NAME, suffix)

#define SET_NUMBER(NAME, suffix, T, U)                                                             \
    SET_BOOL(NAME, suffix, T, U)                                                                   \
    SET(SUBTRACT, subtract, NAME, suffix)                                                          \
    SET(NEGATIVE, negative, NAME, suffix)

#define SET_POWER(NAME, suffix, T, U) SET(POWER, power, NAME, suffix)

#define SET_FLOAT(NAME, suffix, T, U)                                                              \
    SET(DIVIDE, divide, NAME, suffix)                                                              \
    SET(SQRT, sqrt, NAME, suffix)

void
TSI_ISA_NAME(tsi_isa_fill_map)(struct tsi_kernel_table *table)
{
    TSI_FOR_BOOL(SET_BOOL)
    TSI_FOR_NUMBER(SET_NUMBER)
    TSI_FOR_INTEGER(SET_POWER)
    TSI_FOR_FLOAT(SET_FLOAT)
}
