// SPDX-License-Identifier: Apache-2.0
//
// A number of any C type, which macros use to pass integers without rounding them to double.

#ifndef TESSERA_NUMBER_H
#define TESSERA_NUMBER_H

#include <stdint.h>

#include "tessera/arguments.h"

enum { TESS_NUMBER_REAL, TESS_NUMBER_SIGNED, TESS_NUMBER_UNSIGNED };

// A tagged number. If `kind` is TESS_NUMBER_REAL, the value is in `real`. Otherwise `whole` holds
// the bits of an int64_t or a uint64_t.
typedef struct tess_number {
    int kind;
    uint64_t whole;
    double real;
} tess_number;

// Wraps a floating-point number.
static inline tess_number
tess_number_real(double x)
{
    const tess_number number = {TESS_NUMBER_REAL, 0, x};
    return number;
}

// Wraps a signed integer.
static inline tess_number
tess_number_signed(long long x)
{
    const tess_number number = {TESS_NUMBER_SIGNED, (uint64_t)x, 0};
    return number;
}

// Wraps an unsigned integer.
static inline tess_number
tess_number_unsigned(unsigned long long x)
{
    const tess_number number = {TESS_NUMBER_UNSIGNED, (uint64_t)x, 0};
    return number;
}

// TESS_NUMBER(x) converts a variable or a constant of any numeric type to a tess_number.
#if defined(__cplusplus)
extern "C++" {
#define TESS_NUMBER_OF(type, kind)                                                                 \
    inline tess_number tess_number_of(type x)                                                      \
    {                                                                                              \
        return tess_number_##kind(x);                                                              \
    }
TESS_NUMBER_OF(int, signed)
TESS_NUMBER_OF(long, signed)
TESS_NUMBER_OF(long long, signed)
TESS_NUMBER_OF(unsigned int, unsigned)
TESS_NUMBER_OF(unsigned long, unsigned)
TESS_NUMBER_OF(unsigned long long, unsigned)
TESS_NUMBER_OF(double, real)
inline tess_number
tess_number_of(long double x)
{
    return tess_number_real(static_cast<double>(x));
}
#undef TESS_NUMBER_OF
}
#define TESS_NUMBER(x) (tess_number_of(x))
#else
// The unary plus promotes narrow integers to int. All floating-point types are converted to double.
// clang-format off
#define TESS_NUMBER(x)                                                                             \
    (_Generic(+(x), int: tess_number_signed, long: tess_number_signed,                             \
                    long long: tess_number_signed, unsigned int: tess_number_unsigned,             \
                    unsigned long: tess_number_unsigned,                                           \
                    unsigned long long: tess_number_unsigned, default: tess_number_real)(            \
        TESS_GIVEN_REAL(x)))
// clang-format on
#endif

#endif
