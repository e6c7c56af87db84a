// SPDX-License-Identifier: Apache-2.0
//
// Internal macros that check argument types at compile time. Programs do not use them directly.
//
// TESS_ARGS_3(_, AXES, REAL, ...) passes each of three arguments through the TESS_GIVEN_ macro of
// its kind; `_` checks nothing. The preprocessor also splits at the commas of a compound literal,
// so a call that appears to have a different number of arguments is left unchanged.

#ifndef TESSERA_ARGUMENTS_H
#define TESSERA_ARGUMENTS_H

#include "tessera/export.h"

// TESS_WARNING(name, text) declares a warning, and TESS_WARN_IF(name, constant) is a constant
// expression that raises it. Both are for C. The warning is a deprecation, because compilers report
// those even for the macros of system headers: GCC for a type, Clang for an overload.
#if defined(__clang__) && !defined(__cplusplus)
#define TESS_WARNING(name, text)                                                                   \
    __attribute__((overloadable)) char name(int);                                                  \
    __attribute__((overloadable, deprecated(text))) char name(long);
#define TESS_WARN_IF(name, constant) sizeof(name(__builtin_choose_expr(constant, 0L, 0)))
#elif defined(__GNUC__) && !defined(__cplusplus)
// clang-format off
#define TESS_WARNING(name, text)                                                                   \
    _Pragma("GCC diagnostic push")                                                                 \
    _Pragma("GCC diagnostic ignored \"-Wdeprecated-declarations\"")                                \
    struct name { char unused; } __attribute__((deprecated(text)));                                \
    extern struct name *name;                                                                      \
    _Pragma("GCC diagnostic pop")
// clang-format on
#define TESS_WARN_IF(name, constant) sizeof(__typeof__(*__builtin_choose_expr(constant, name, "")))
#else
#define TESS_WARNING(name, text)
#define TESS_WARN_IF(name, constant) 0
#endif

#define TESS_GIVEN__(x) x

// Checks a parameter of type double. C would silently drop the imaginary part of a complex number
// (type class 9), whereas C++ rejects the conversion.
TESS_WARNING(tess_complex_given, "the imaginary part is dropped: see tess_complex()")
#if defined(__GNUC__) && !defined(__cplusplus)
#define TESS_GIVEN_REAL(x)                                                                         \
    ((void)TESS_WARN_IF(tess_complex_given, __builtin_classify_type(x) == 9), x)
#else
#define TESS_GIVEN_REAL(x) x
#endif

// Checks a double that becomes an array element, and also warns if an integer constant would be
// rounded. Clang has that warning built in.
#if defined(__GNUC__) && !defined(__clang__)
static __attribute__((noinline, unused, warning("a double rounds this integer"))) void
tess_rounded_given(void)
{
    __asm__("");
}
#define TESS_GIVEN_EXACT(x)                                                                        \
    (__builtin_constant_p(x) && __builtin_classify_type(x) == 1 &&                                 \
             __builtin_islessgreater((long double)(x), (long double)(double)(x))                   \
         ? tess_rounded_given()                                                                    \
         : (void)0,                                                                                \
     TESS_GIVEN_REAL(x))
#elif defined(__clang__) && !defined(__cplusplus)
#define TESS_GIVEN_EXACT(x) __builtin_choose_expr(sizeof(TESS_GIVEN_REAL(x)), x, 0)
#else
#define TESS_GIVEN_EXACT(x) x
#endif

// TESS_IF_COUNT(n, yes, no, ...) is `yes` for exactly n arguments, and `no` otherwise.
#define TESS_IF_COUNT(n, yes, no, ...)                                                             \
    TESS_IF_MARK(TESS_AFTER_##n(__VA_ARGS__, TESS_MARK, ~, ~, ~, ~, ~, ~, ~, ~), yes, no)
#define TESS_IF_MARK(x, yes, no) TESS_THIRD(x(), yes, no, ~)
#define TESS_MARK(...) ~, ~
#define TESS_THIRD(...) TESS_AFTER_2(__VA_ARGS__)
#define TESS_AFTER_1(a, x, ...) x
#define TESS_AFTER_2(a, b, x, ...) x
#define TESS_AFTER_3(a, b, c, x, ...) x
#define TESS_AFTER_4(a, b, c, d, x, ...) x
#define TESS_AFTER_5(a, b, c, d, e, x, ...) x
#define TESS_AFTER_6(a, b, c, d, e, f, x, ...) x
#define TESS_AFTER_7(a, b, c, d, e, f, g, x, ...) x
#define TESS_AFTER_8(a, b, c, d, e, f, g, h, x, ...) x

#define TESS_ARGS(n, kinds, ...)                                                                   \
    TESS_IF_COUNT(n, TESS_CHECKED, TESS_UNCHECKED, __VA_ARGS__)(n, kinds, __VA_ARGS__)
#define TESS_UNCHECKED(n, kinds, ...) __VA_ARGS__
#define TESS_CHECKED(n, kinds, ...) TESS_APPLY(TESS_EACH_##n, TESS_SPREAD kinds, __VA_ARGS__)
#define TESS_APPLY(macro, ...) macro(__VA_ARGS__)
#define TESS_SPREAD(...) __VA_ARGS__

// clang-format off
// NOLINTBEGIN(bugprone-macro-parentheses): the capitals are names of macros.
#define TESS_EACH_1(A, a) A(a)
#define TESS_EACH_2(A, B, a, b) A(a), B(b)
#define TESS_EACH_3(A, B, C, a, b, c) A(a), B(b), C(c)
#define TESS_EACH_4(A, B, C, D, a, b, c, d) A(a), B(b), C(c), D(d)
#define TESS_EACH_5(A, B, C, D, E, a, b, c, d, e) A(a), B(b), C(c), D(d), E(e)
#define TESS_EACH_6(A, B, C, D, E, F, a, b, c, d, e, f) A(a), B(b), C(c), D(d), E(e), F(f)
#define TESS_EACH_7(A, B, C, D, E, F, G, a, b, c, d, e, f, g)                                      \
    A(a), B(b), C(c), D(d), E(e), F(f), G(g)
#define TESS_EACH_8(A, B, C, D, E, F, G, H, a, b, c, d, e, f, g, h)                                \
    A(a), B(b), C(c), D(d), E(e), F(f), G(g), H(h)
// NOLINTEND(bugprone-macro-parentheses)

#define TESS_ARGS_1(a, ...) TESS_ARGS(1, (TESS_GIVEN_##a), __VA_ARGS__)
#define TESS_ARGS_2(a, b, ...) TESS_ARGS(2, (TESS_GIVEN_##a, TESS_GIVEN_##b), __VA_ARGS__)
#define TESS_ARGS_3(a, b, c, ...)                                                                  \
    TESS_ARGS(3, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c), __VA_ARGS__)
#define TESS_ARGS_4(a, b, c, d, ...)                                                               \
    TESS_ARGS(4, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c, TESS_GIVEN_##d), __VA_ARGS__)
#define TESS_ARGS_5(a, b, c, d, e, ...)                                                            \
    TESS_ARGS(5, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c, TESS_GIVEN_##d, TESS_GIVEN_##e), \
              __VA_ARGS__)
#define TESS_ARGS_6(a, b, c, d, e, f, ...)                                                         \
    TESS_ARGS(6, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c, TESS_GIVEN_##d, TESS_GIVEN_##e,  \
                  TESS_GIVEN_##f), __VA_ARGS__)
#define TESS_ARGS_7(a, b, c, d, e, f, g, ...)                                                      \
    TESS_ARGS(7, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c, TESS_GIVEN_##d, TESS_GIVEN_##e,  \
                  TESS_GIVEN_##f, TESS_GIVEN_##g), __VA_ARGS__)
#define TESS_ARGS_8(a, b, c, d, e, f, g, h, ...)                                                   \
    TESS_ARGS(8, (TESS_GIVEN_##a, TESS_GIVEN_##b, TESS_GIVEN_##c, TESS_GIVEN_##d, TESS_GIVEN_##e,  \
                  TESS_GIVEN_##f, TESS_GIVEN_##g, TESS_GIVEN_##h), __VA_ARGS__)
// clang-format on

#endif
