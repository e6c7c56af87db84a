// SPDX-License-Identifier: Apache-2.0
//
// Sets of axes, and compile-time checks that distinguish them from axis numbers.
//
// Both are integers: 1 used as a set means axis 0, and TESS_AXIS(0) used as a number means axis 1.
// The library cannot tell them apart at run time, so the macros that wrap the functions check the
// type of the argument.

#ifndef TESSERA_AXES_H
#define TESSERA_AXES_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/arguments.h"

// The maximum number of axes of an array.
#define TESS_NDIM_MAX 16

// A set of axes, with an optional flag for reductions, such as
// `TESS_AXIS(0) | TESS_AXIS(-1) | TESS_KEEPDIMS`. A negative axis counts from the last. An axis
// beyond the limit of TESS_NDIM_MAX axes makes the call fail with TESS_EINVAL.
//
// A set is a uint64_t, but so is size_t, which programs use for axis numbers. To distinguish the
// two in C, the type is an enumeration compatible with uint64_t, and the constants have the type
// unsigned long long.
#if defined(__GNUC__) && defined(__LP64__) && defined(__linux__) && !defined(__cplusplus)
__extension__ typedef enum { tess_axes_widest = UINT64_MAX } tess_axes;
__extension__ typedef enum { tess_unlike_axes_widest = UINT64_MAX } tess_unlike_axes;
#define TESS_AXES_BITS(bits) bits##ULL
// clang-format off
#define TESS_AXES_IS_SET(x)                                                                        \
    _Generic(x, unsigned long long: 1, default: 0,                                                 \
             unsigned long: !__builtin_types_compatible_p(__typeof__((void)0, x), tess_unlike_axes))
// clang-format on
#else
typedef uint64_t tess_axes;
#define TESS_AXES_BITS(bits) (tess_axes) bits
#define TESS_AXES_IS_SET(x) 0
#endif

#define TESS_AXES_ALL (TESS_AXES_BITS(0xFFFF)) // the set of all axes
#define TESS_AXES_NONE (TESS_AXES_BITS(0))     // the empty set
#ifdef __cplusplus
#define TESS_KEEPDIMS (TESS_AXES_BITS(1) << 63)
#else
#define TESS_KEEPDIMS (UINT64_C(1) << 63) // its type distinguishes 1 | TESS_KEEPDIMS from a set
#endif
#define TESS_AXES_BAD (TESS_AXES_BITS(1) << 62)
// The set that contains only axis `i`.
#define TESS_AXIS(i)                                                                               \
    ((i) >= TESS_NDIM_MAX || (i) < -TESS_NDIM_MAX                                                  \
         ? TESS_AXES_BAD                                                                           \
         : TESS_AXES_BITS(1) << ((i) < 0 ? 48 + (i) : (i)))

#define TESS_AXES_ADVICE "a set of axes is wanted, not a number: axis 1 is TESS_AXIS(1)"
#define TESS_AXIS_ADVICE "an axis number is wanted, not a set: write 1 for TESS_AXIS(1)"

// Checks a parameter that is a set of axes. In C++ the argument is the right operand, so that GCC
// attributes the deprecation to the program and reports it even if this is a system header.
#if defined(__cplusplus) && defined(__GNUC__)
extern "C++" {
struct tess_axes_given {
    tess_axes operator|=(unsigned long axes) const
    {
        return axes;
    }
    tess_axes operator|=(unsigned long long axes) const
    {
        return axes;
    }
    template <class Number>
    __attribute__((deprecated(TESS_AXES_ADVICE))) tess_axes operator|=(Number number) const
    {
        return static_cast<tess_axes>(number);
    }
};
}
#define TESS_GIVEN_AXES(axes) (tess_axes_given() |= axes)

#elif defined(__GNUC__)
TESS_WARNING(tess_number_given, TESS_AXES_ADVICE)
// clang-format off
// Detects a constant such as 1 | TESS_KEEPDIMS. Only a constant times 0 is a null pointer constant.
#define TESS_AXES_IS_KEPT_NUMBER(axes)                                                             \
    _Generic(1 ? (void *)((uint64_t)(axes) * 0) : (int *)0, /* NOLINT */                           \
             int *: (uint64_t)(axes) >> 63, default: 0)
#define TESS_GIVEN_AXES(axes)                                                                      \
    ((void)TESS_WARN_IF(tess_number_given,                                                         \
                        _Generic((axes), unsigned long: TESS_AXES_IS_KEPT_NUMBER(axes),            \
                                 unsigned long long: 0, default: 1)),                              \
     axes)
// clang-format on
#else
#define TESS_GIVEN_AXES(axes) axes
#endif

// Checks a parameter that is an axis number. TESS_AXES_LISTED() checks the list of TESS_ORDER().
TESS_WARNING(tess_set_given, TESS_AXIS_ADVICE)
#if defined(__cplusplus)
// In C++, a distinct type would change overload resolution in existing programs. A set is therefore
// recognized as a tess_axes argument whose expanded text contains the cast that TESS_AXIS() and the
// related macros produce.
extern "C++" {
constexpr bool
tess_axes_starts(const char *text, const char *word)
{
    return *word == 0 || (*text == *word && tess_axes_starts(text + 1, word + 1));
}
constexpr bool
tess_axes_named(const char *text, size_t count)
{
    return count == 1 ? tess_axes_starts(text, "(tess_axes)")
                      : tess_axes_named(text, count / 2) ||
                            tess_axes_named(text + count / 2, count - count / 2);
}
template <bool is_named> struct tess_axis_given {
    int operator|=(int axis) const
    {
        return axis;
    }
    template <class Number> int operator|=(const Number &axis) const
    {
        return static_cast<int>(axis);
    }
};
// This is an error, because GCC gives no warning about a macro of a system header.
template <> struct tess_axis_given<true> : tess_axis_given<false> {
    using tess_axis_given<false>::operator|=;
    int operator|=(tess_axes) const = delete; // An axis is a number: write 1 for TESS_AXIS(1).
};
}
#define TESS_AXES_NAMED(...) tess_axes_named(#__VA_ARGS__, sizeof #__VA_ARGS__)
#define TESS_GIVEN_AXIS(axis) (tess_axis_given<TESS_AXES_NAMED(axis)>() |= axis)
#elif defined(__GNUC__)
#define TESS_GIVEN_AXIS(axis) ((void)TESS_WARN_IF(tess_set_given, TESS_AXES_IS_SET((axis))), axis)
// A list contains a set if its sum has the type of a set. The arguments are not parenthesized,
// because that would break up compound literals.
#define TESS_AXES_LISTED(...)                                                                      \
    TESS_WARN_IF(tess_set_given,                                                                   \
                 TESS_AXES_IS_SET(TESS_AXES_SUM(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0, 0)))
#define TESS_AXES_SUM(a, b, c, d, e, f, g, h, ...) (a + b + c + d + e + f + g + h) // NOLINT
#else
#define TESS_GIVEN_AXIS(axis) axis
#define TESS_AXES_LISTED(...) 0
#endif

// Checks the arguments of a function that takes a list and has an axis as its last parameter. The
// list is often a compound literal, so the axis is taken to be the last of up to 16 comma-separated
// pieces. It is checked only if it is parenthesized, as TESS_AXIS() is, because other text may be
// part of a literal.
#define TESS_ARGS_AXIS_LAST(n, ...)                                                                \
    TESS_IF_COUNT(n, TESS_AXES_LAST_##n, TESS_AXES_SEEK_0, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_LAST_3(a, b, axis) a, b, TESS_GIVEN_AXIS(axis)
#define TESS_AXES_LAST_4(a, ...) a, TESS_AXES_LAST_3(__VA_ARGS__)
#define TESS_AXES_LAST_5(a, ...) a, TESS_AXES_LAST_4(__VA_ARGS__)
#define TESS_AXES_NEXT(next, ...) TESS_IF_COUNT(1, TESS_AXES_FOUND, next, __VA_ARGS__)
#define TESS_AXES_SEEK_0(...) TESS_AXES_NEXT(TESS_AXES_SEEK_1, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_1(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_2, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_2(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_3, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_3(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_4, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_4(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_5, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_5(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_6, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_6(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_7, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_7(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_8, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_8(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_9, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_9(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_10, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_10(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_11, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_11(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_12, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_12(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_13, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_13(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_14, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_14(a, ...) a, TESS_AXES_NEXT(TESS_AXES_SEEK_15, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SEEK_15(a, ...) a, TESS_AXES_NEXT(TESS_SPREAD, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_FOUND(x) TESS_THIRD(TESS_AXES_OPENS x, TESS_AXES_CLOSED, TESS_SPREAD, ~)(x)
#define TESS_AXES_OPENS(...) ~,
#define TESS_AXES_SKIP(...)
#define TESS_AXES_CLOSED(x) TESS_AXES_IF_GROUP(TESS_AXES_SKIP x())(x)
#define TESS_AXES_IF_GROUP(rest) TESS_THIRD(TESS_AXES_OPENS rest, TESS_GIVEN_AXIS, TESS_SPREAD, ~)

// Checks the arguments of a function whose second parameter is an axis, followed by a list.
#define TESS_ARGS_AXIS_SECOND(n, ...)                                                              \
    TESS_IF_COUNT(n, TESS_AXES_SECOND, TESS_AXES_MAYBE_SECOND, __VA_ARGS__)(__VA_ARGS__)
#define TESS_AXES_SECOND(a, axis, ...) a, TESS_GIVEN_AXIS(axis), __VA_ARGS__
#define TESS_AXES_MAYBE_SECOND(a, b, ...) a, TESS_AXES_FOUND(b), __VA_ARGS__

#endif
