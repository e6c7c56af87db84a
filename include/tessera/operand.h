// SPDX-License-Identifier: Apache-2.0
//
// Numbers as operands.
//
//     tess_array *y = tess_add(tess_multiply(x, 2.0), 1);
//     tess_array *positive = tess_where(tess_greater(x, 0), x, NAN);
//
// The element-wise functions of two operands take a number of any C type in place of either one. So
// do the last two operands of tess_where() and tess_clip(), the values of tess_assign(),
// tess_assign_mask(), tess_full_like() and tess_searchsorted(), and the `q` of tess_quantile() and
// its relatives. Each call needs at least one array.
//
// A number is like a Python number in NumPy: only its kind matters (bool, integer, real or
// complex), and the array decides the precision. A float32 array times 2.0 is float32, and an int8
// array plus 300 fails with TESS_EOVERFLOW. C++ cannot tell a literal zero of type long, such as
// `0L` or `(int64_t)0`, from NULL, so write `0`.
//
// The macros of these functions do the conversion, unless an argument has a comma outside
// parentheses. A call through a function pointer takes only arrays, such as those of tess_scalar().
// Programs do not use the names in this header directly.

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
    double imag;
} tess_operand;

static inline tess_array *
tess_operand_in(tess_operand *room, tess_dtype kind, uint64_t whole, double real, double imag)
{
    const tess_operand operand = {kind, whole, real, imag};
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
    template <class T, class = typename std::enable_if<std::is_same<T, long>::value>::type>
    tess_operand_long(T x) : value(x)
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
inline typename std::enable_if<(std::is_integral<T>::value || std::is_enum<T>::value) &&
                                   !std::is_same<T, long>::value,
                               tess_array *>::type
tess_operand_of(T x, tess_operand *room)
{
    const tess_number number = TESS_NUMBER(x);
    const tess_dtype kind = number.kind == TESS_NUMBER_SIGNED ? TESS_I64 : TESS_U64;
    return tess_operand_in(room, std::is_same<T, bool>::value ? TESS_BOOL : kind, number.whole, 0,
                           0);
}

// This also takes the types that are not standard, such as _Float16.
template <class T>
inline typename std::enable_if<std::is_convertible<T, double>::value && !std::is_class<T>::value &&
                                   !std::is_integral<T>::value && !std::is_enum<T>::value,
                               tess_array *>::type
tess_operand_of(T x, tess_operand *room)
{
    return tess_operand_in(room, TESS_F64, 0, static_cast<double>(x), 0);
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

// A long double holds every integer of 64 bits. Any other value comes from a type that the macro
// does not list, and is taken as real.
static inline tess_array *
tess_as_int(long double x, tess_operand *room)
{
    if (x >= 0x1p63L && x < 0x1p64L) {
        return tess_operand_in(room, TESS_U64, (uint64_t)x, 0, 0);
    }
    const int64_t whole = x >= -0x1p63L && x < 0x1p63L ? (int64_t)x : 0;
    const bool is_whole = (long double)whole <= x && (long double)whole >= x;
    return tess_operand_in(room, is_whole ? TESS_I64 : TESS_F64, (uint64_t)whole, (double)x, 0);
}

static inline tess_array *
tess_as_real(double x, tess_operand *room)
{
    return tess_operand_in(room, TESS_F64, 0, x, 0);
}

static inline tess_array *
tess_as_float(float x, tess_operand *room)
{
    return tess_as_real((double)x, room);
}

static inline tess_array *
tess_as_wide(long double x, tess_operand *room)
{
    return tess_as_real((double)x, room);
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
    TESS_OPERAND_GENERIC((x), tess_array *: tess_as_array, const tess_array *: tess_as_array,      \
        void *: tess_as_array, TESS_OPERAND_NULLPTR bool: tess_as_truth, float: tess_as_float,     \
        double: tess_as_real, long double: tess_as_wide, TESS_OPERAND_FLOATS                       \
        float _Complex: tess_as_pair, double _Complex: tess_as_pair,                               \
        long double _Complex: tess_as_pair, default: tess_as_int)(x, &(tess_operand){.whole = 0})
#if __STDC_VERSION__ >= 202311L
#define TESS_OPERAND_NULLPTR typeof(nullptr): tess_as_array,
#else
#define TESS_OPERAND_NULLPTR
#endif
#if defined(__FLT16_MANT_DIG__) && defined(__FLT32_MANT_DIG__) && !defined(__clang__)
#define TESS_OPERAND_GENERIC __extension__ _Generic
#define TESS_OPERAND_FLOATS _Float16: tess_as_real, _Float32: tess_as_real, _Float64: tess_as_real,
#else
#define TESS_OPERAND_GENERIC _Generic
#define TESS_OPERAND_FLOATS
#endif
// clang-format on
#endif

#define TESS_OPERANDS(...) TESS_ARGS_2(OPERAND, OPERAND, __VA_ARGS__)

#endif
