// SPDX-License-Identifier: Apache-2.0
//
// Numbers as operands.
//
//     tess_array *y = tess_add(tess_multiply(x, 2.0), 1);
//     tess_array *positive = tess_where(tess_greater(x, 0), x, NAN);
//
// The element-wise functions of two operands take a number of any C type in place of either one. So
// do the last two operands of tess_where() and tess_clip(), the values of tess_assign(),
// tess_full_like() and tess_searchsorted(), and the `q` of tess_quantile() and its relatives. Each
// call needs at least one array.
//
// A number is like a Python number in NumPy: only its kind matters (bool, integer, real or
// complex), and the array decides the precision. A float32 array times 2.0 is float32, and an int8
// array plus 300 fails with TESS_EOVERFLOW. An integer above INT64_MAX counts as real beside a
// floating-point array, and otherwise as uint64. C++ cannot tell the literal `0L` from NULL, so
// write `0`.
//
// The macros of these functions do the conversion. A call through a function pointer takes only
// arrays, such as those of tess_scalar(). Programs do not use the names in this header directly.

#ifndef TESSERA_OPERAND_H
#define TESSERA_OPERAND_H

#include <stdbool.h>

#include "tessera/array.h"
#include "tessera/number.h"

// A number on its way to a function. The function receives its address plus one, which cannot be
// the address of an array.
typedef struct tess_operand {
    tess_dtype kind; // TESS_BOOL, TESS_I64, TESS_U64, TESS_F64 or TESS_C128
    uint64_t whole;
    double real;
    double imaginary;
} tess_operand;

static inline tess_array *
tess_operand_in(tess_operand *room, tess_dtype kind, uint64_t whole, double real, double imaginary)
{
    const tess_operand operand = {kind, whole, real, imaginary};
    *room = operand;
    return (tess_array *)((uintptr_t)room + 1);
}

#ifdef __cplusplus
extern "C++" {
#include <type_traits>

inline tess_array *
tess_operand_of(tess_array *x, tess_operand *)
{
    return x;
}

// The type of NULL is long. A long therefore needs this conversion, which ranks below that of NULL
// to a pointer.
struct tess_operand_long {
    tess_operand_long(long x) : value(x)
    {
    }
    long value;
};

inline tess_array *
tess_operand_of(tess_operand_long x, tess_operand *room)
{
    return tess_operand_in(room, TESS_I64, static_cast<uint64_t>(x.value), 0, 0);
}

template <class T>
inline typename std::enable_if<(std::is_arithmetic<T>::value || std::is_enum<T>::value) &&
                                   !std::is_same<T, long>::value,
                               tess_array *>::type
tess_operand_of(T x, tess_operand *room)
{
    const tess_number number = TESS_NUMBER(x);
    const tess_dtype kind = std::is_same<T, bool>::value        ? TESS_BOOL
                            : number.kind == TESS_NUMBER_SIGNED ? TESS_I64
                            : number.kind == TESS_NUMBER_REAL   ? TESS_F64
                                                                : TESS_U64;
    return tess_operand_in(room, kind, number.whole, number.real, 0);
}

template <class Complex>
inline auto
tess_operand_of(const Complex &x, tess_operand *room) -> decltype((void)x.imag(), (tess_array *)0)
{
    return tess_operand_in(room, TESS_C128, 0, static_cast<double>(x.real()),
                           static_cast<double>(x.imag()));
}

// A temporary object lives until the end of the statement that calls the function.
inline tess_operand *
tess_operand_room(tess_operand &&room = tess_operand())
{
    return &room;
}
}
#define TESS_GIVEN_OPERAND(x) tess_operand_of(x, tess_operand_room())
#else
static inline tess_array *
tess_as_array(tess_array *x, tess_operand *room)
{
    (void)room;
    return x;
}

static inline tess_array *
tess_as_truth(bool x, tess_operand *room)
{
    return tess_operand_in(room, TESS_BOOL, x, 0, 0);
}

static inline tess_array *
tess_as_int(long long x, tess_operand *room)
{
    return tess_operand_in(room, TESS_I64, (uint64_t)x, 0, 0);
}

static inline tess_array *
tess_as_uint(unsigned long long x, tess_operand *room)
{
    return tess_operand_in(room, TESS_U64, x, 0, 0);
}

static inline tess_array *
tess_as_real(long double x, tess_operand *room)
{
    return tess_operand_in(room, TESS_F64, 0, (double)x, 0);
}

static inline tess_array *
tess_as_pair(long double _Complex x, tess_operand *room)
{
    const union {
        long double _Complex number;
        long double part[2];
    } both = {x};
    return tess_operand_in(room, TESS_C128, 0, (double)both.part[0], (double)both.part[1]);
}

// _Generic needs its argument twice, so the text of nested calls would double at each level. An
// argument that is itself a call of the library is therefore recognized by the mark of
// TESS_SITED(), also inside three further pairs of parentheses, and is passed on as it is.
// clang-format off
#define TESS_GIVEN_OPERAND(x)                                                                      \
    TESS_THIRD(TESS_OPERAND_SEEK_4 x, TESS_GIVEN__, TESS_OPERAND_BY_TYPE, ~)(x)
#define TESS_OPERAND_SEEK_4(...) TESS_OPERAND_STEP_4(__VA_ARGS__, ~, ~)
#define TESS_OPERAND_SEEK_3(...) TESS_OPERAND_STEP_3(__VA_ARGS__, ~, ~)
#define TESS_OPERAND_SEEK_2(...) TESS_OPERAND_STEP_2(__VA_ARGS__, ~, ~)
#define TESS_OPERAND_SEEK_1(...) TESS_OPERAND_STEP_1(__VA_ARGS__, ~, ~)
#define TESS_OPERAND_STEP_4(first, second, ...) second() TESS_OPERAND_SEEK_3 first
#define TESS_OPERAND_STEP_3(first, second, ...) second() TESS_OPERAND_SEEK_2 first
#define TESS_OPERAND_STEP_2(first, second, ...) second() TESS_OPERAND_SEEK_1 first
#define TESS_OPERAND_STEP_1(first, second, ...) second()
#define TESS_OPERAND_BY_TYPE(x)                                                                    \
    _Generic((x), bool: tess_as_truth, char: tess_as_int, signed char: tess_as_int,                \
             short: tess_as_int, int: tess_as_int, long: tess_as_int, long long: tess_as_int,      \
             uint8_t: tess_as_uint, uint16_t: tess_as_uint, unsigned: tess_as_uint,                \
             unsigned long: tess_as_uint, unsigned long long: tess_as_uint, float: tess_as_real,   \
             double: tess_as_real, long double: tess_as_real, float _Complex: tess_as_pair,        \
             double _Complex: tess_as_pair, long double _Complex: tess_as_pair,                    \
             default: tess_as_array)(x, &(tess_operand){.whole = 0})
// clang-format on
#endif

#define TESS_OPERANDS(...) TESS_ARGS_2(OPERAND, OPERAND, __VA_ARGS__)

#endif
