// SPDX-License-Identifier: Apache-2.0
//
// Compile-time detection of the element type of a buffer.
//
// The macros in this header find the dtype of a pointer to real or complex numbers, or of a C array
// with up to four dimensions. They yield TESS_NONE for `void *`, `char *`, `unsigned char *`,
// structures, and any type that the compiler cannot identify.

#ifndef TESSERA_BUFFER_H
#define TESSERA_BUFFER_H

#include "tessera/arguments.h"
#include "tessera/dtype.h"
#include "tessera/geometry.h"

TESS_BEGIN

// Checks that a buffer with elements of type `buffer` can hold `dtype`, and returns `dtype`. If it
// cannot, prints a warning to standard error, once per process. The tess_from_memory() macro calls
// this function.
TESS_API tess_dtype tess_buffer_check(tess_dtype buffer, tess_dtype dtype);

// Implements the Fortran module. Returns the first element of the array that a CFI_cdesc_t
// describes, and sets its `strides` in bytes. `shape` is the shape of that array. Returns NULL if
// the descriptor has another layout than those of gfortran and flang.
TESS_API void *tess_buffer_of_descriptor(const void *descriptor, tess_shape shape,
                                         int64_t *strides);

TESS_END

enum {
    TESS_BUFFER_LONG = sizeof(long) == 8 ? TESS_I64 : TESS_I32,
    TESS_BUFFER_ULONG = sizeof(long) == 8 ? TESS_U64 : TESS_U32
};

// Expands to ROW(type, dtype) for each C numeric type.
#define TESS_BUFFER_TYPES(ROW)                                                                     \
    ROW(signed char, TESS_I8)                                                                      \
    ROW(short, TESS_I16)                                                                           \
    ROW(int, TESS_I32)                                                                             \
    ROW(long, TESS_BUFFER_LONG)                                                                    \
    ROW(long long, TESS_I64)                                                                       \
    ROW(unsigned short, TESS_U16)                                                                  \
    ROW(unsigned int, TESS_U32)                                                                    \
    ROW(unsigned long, TESS_BUFFER_ULONG)                                                          \
    ROW(unsigned long long, TESS_U64)                                                              \
    ROW(float, TESS_F32)                                                                           \
    ROW(double, TESS_F64)

// Tests whether an input buffer with elements of type `buffer` can hold `dtype`. It can if the
// types are equal, if the buffer has integers of the same size (for integers, bool and 16-bit
// floats), or if it has the real and imaginary parts of a complex `dtype`. Bit `buffer` of the mask
// is set for each such type; the modulo maps the complex types to bits 12 and 13. An invalid dtype
// passes, because the function itself rejects it.
// clang-format off
#define TESS_BUFFER_FITS(buffer, dtype) (TESS_BUFFER_HOLDERS(((int)(dtype))) >> (buffer) % 20 & 1)
#define TESS_BUFFER_HOLDERS(d)                                                                     \
    ((d) == TESS_BOOL || (d) == TESS_I8 || (d) == TESS_U8 ? 0x47                                   \
     : (d) == TESS_I16 || (d) == TESS_U16 || (d) == TESS_F16 || (d) == TESS_BF16 ? 0x89            \
     : (d) == TESS_I32 || (d) == TESS_U32 ? 0x111                                                  \
     : (d) == TESS_I64 || (d) == TESS_U64 ? 0x221                                                  \
     : (d) == TESS_F32 ? 0x401 : (d) == TESS_C64 ? 0x1401                                          \
     : (d) == TESS_F64 ? 0x801 : (d) == TESS_C128 ? 0x2801 : 0xFFFF)
// clang-format on
#define TESS_BUFFER_ADVICE "the memory does not hold this dtype: cast it to void * if that is meant"

#if defined(__cplusplus)
extern "C++" {
// std::complex is recognized by its members, so that this header need not include <complex>.
template <class Element>
auto tess_buffer_part(Element *z) -> decltype(z->imag(z->real()), typename Element::value_type());
char tess_buffer_part(...);
template <class Part> struct tess_buffer_pair {
    enum { dtype = TESS_NONE };
};
template <> struct tess_buffer_pair<float> {
    enum { dtype = TESS_C64 };
};
template <> struct tess_buffer_pair<double> {
    enum { dtype = TESS_C128 };
};
template <class Element> struct tess_buffer_element {
    enum { dtype = TESS_NONE };
};
template <template <class> class Complex, class Part>
struct tess_buffer_element<Complex<Part>>
    : tess_buffer_pair<decltype(tess_buffer_part(static_cast<Complex<Part> *>(nullptr)))> {
};
#define TESS_BUFFER_ROW(type, number)                                                              \
    template <> struct tess_buffer_element<type> {                                                 \
        enum { dtype = number };                                                                   \
    };
TESS_BUFFER_TYPES(TESS_BUFFER_ROW)
TESS_BUFFER_ROW(bool, TESS_BOOL)
#if defined(__GNUC__)
__extension__ typedef float _Complex tess_buffer_c64;
__extension__ typedef double _Complex tess_buffer_c128;
TESS_BUFFER_ROW(tess_buffer_c64, TESS_C64)
TESS_BUFFER_ROW(tess_buffer_c128, TESS_C128)
#endif
#undef TESS_BUFFER_ROW
template <class Element>
struct tess_buffer_element<volatile Element> : tess_buffer_element<Element> {
};
template <class Element, size_t count>
struct tess_buffer_element<Element[count]> : tess_buffer_element<Element> {
};
// These functions are never defined. They are used only inside sizeof.
template <class Element>
char (&tess_buffer_look(Element *))[tess_buffer_element<Element>::dtype + 1];
char (&tess_buffer_look(...))[1];
template <class Element>
char (&tess_buffer_read(const Element *))[tess_buffer_element<Element>::dtype + 1];
char (&tess_buffer_read(...))[1];
#if defined(__GNUC__)
template <bool is_wrong> struct tess_buffer_given {
    tess_dtype dtype;
    tess_dtype operator|=(int) const
    {
        return dtype;
    }
};
template <> struct tess_buffer_given<true> {
    tess_dtype dtype;
    __attribute__((deprecated(TESS_BUFFER_ADVICE))) tess_dtype operator|=(int) const
    {
        return dtype;
    }
};
#endif
}
#define TESS_BUFFER_DTYPE(out) static_cast<tess_dtype>(sizeof(tess_buffer_look(out)) - 1)
#define TESS_BUFFER_READ(data) static_cast<tess_dtype>(sizeof(tess_buffer_read(data)) - 1)

#elif defined(__GNUC__)
// A pointer to an array of any length is compatible with a pointer to an array of unspecified
// length. That covers one dimension; further ones are removed by dereferencing. The expansion is
// kept short, because macros such as test assertions turn it into a string.
// clang-format off
// NOLINTBEGIN(bugprone-macro-parentheses): types and their associations take none.
#define TESS_BUFFER_ROW(type, dtype) type *: dtype, type (*)[]: dtype,
#define TESS_BUFFER_POINTED(p, deeper)                                                             \
    _Generic(p, TESS_BUFFER_ALL(TESS_BUFFER_ROW) default: deeper)
#define TESS_BUFFER_ALL(ROW)                                                                       \
    TESS_BUFFER_TYPES(ROW) ROW(_Bool, TESS_BOOL) ROW(float _Complex, TESS_C64)                     \
    ROW(double _Complex, TESS_C128)
#define TESS_BUFFER_KNOWN(p)                                                                       \
    _Generic(p, void *: "", const void *: "", void **: "", int: "", default: p)
// NOLINTEND(bugprone-macro-parentheses)
// clang-format on
// Yields what `p` points to if that is an array, which has the type class of a pointer (5).
// Otherwise yields a pointer to char.
#define TESS_BUFFER_INNER(p) __builtin_choose_expr(__builtin_classify_type(*(p)) == 5, *(p), "")
#define TESS_BUFFER_DTYPE(out) ((tess_dtype)TESS_BUFFER_POINTED((out), TESS_BUFFER_DEEPER((out))))
#define TESS_BUFFER_DEEPER(p)                                                                      \
    TESS_BUFFER_POINTED(TESS_BUFFER_INNER(TESS_BUFFER_INNER(TESS_BUFFER_KNOWN(p))), TESS_NONE)

#else
#define TESS_BUFFER_DTYPE(out) TESS_NONE
#endif

// TESS_BUFFER_GIVEN(data, dtype) is the dtype of the elements of the input `data`. It raises a
// compiler warning if `dtype` is a constant that the buffer cannot hold.
TESS_WARNING(tess_buffer_given, TESS_BUFFER_ADVICE)
#if defined(__cplusplus) && defined(__GNUC__)
#define TESS_BUFFER_GIVEN(data, dtype)                                                             \
    (tess_buffer_given<(                                                                           \
         __builtin_constant_p(dtype) ? !TESS_BUFFER_FITS(TESS_BUFFER_READ(data), dtype) : false)>{ \
         TESS_BUFFER_READ(data)} |= dtype)
#elif defined(__GNUC__)
// An input may be const or have an incomplete type, so TESS_BUFFER_DTYPE() cannot be used. A type
// is an array if adding a qualifier changes it as a parameter type. The last conditional has the
// type int * only if its cast is a null pointer constant. The block is never executed: its result
// is encoded in the size of a type.
// clang-format off
// NOLINTBEGIN(bugprone-macro-parentheses): types and their associations take none.
#define TESS_BUFFER_ELEMENT(T, E)                                                                  \
    typedef __typeof__(**__builtin_choose_expr(                                                    \
        __builtin_types_compatible_p(void(T), void(volatile T)), (T **)0, (T *)0)) E;
#define TESS_BUFFER_CONST_ROW(type, dtype) const type *: dtype,
#define TESS_BUFFER_GIVEN(data, dtype)                                                             \
    ((tess_dtype)(sizeof *__extension__({                                                          \
        typedef __typeof__(*TESS_BUFFER_KNOWN((data))) tess_1;                                     \
        TESS_BUFFER_ELEMENT(tess_1, tess_2)                                                        \
        TESS_BUFFER_ELEMENT(tess_2, tess_3)                                                        \
        TESS_BUFFER_ELEMENT(tess_3, tess_4)                                                        \
        typedef char tess_seen[1 + _Generic((const tess_4 *)0,                                     \
            TESS_BUFFER_ALL(TESS_BUFFER_CONST_ROW) default: TESS_NONE)];                           \
        (void)TESS_WARN_IF(tess_buffer_given, _Generic(                                            \
            1 ? (void *)(size_t)TESS_BUFFER_FITS(sizeof(tess_seen) - 1, dtype) : (int *)0,         \
            int *: 1, default: 0));                                                                \
        (tess_seen *)0;                                                                            \
    }) - 1))
// NOLINTEND(bugprone-macro-parentheses)
// clang-format on
#else
#define TESS_BUFFER_GIVEN(data, dtype) TESS_NONE
#endif

// Returns the dtype `declared` of an output with strides, unless its elements are known to have a
// type that cannot hold it. Then it returns TESS_NONE, which the library refuses.
static inline tess_dtype
tess_buffer_actual(tess_dtype buffer, tess_dtype declared)
{
    return TESS_BUFFER_FITS(buffer, declared) ? declared : TESS_NONE;
}

// Checks the arguments of tess_from_memory() and tess_value_array(). The latter has no run-time
// check, because modules that do not link the library also use it.
#define TESS_ARGS_BUFFER(n, form, ...)                                                             \
    TESS_IF_COUNT(n, TESS_BUFFER_##form, TESS_SPREAD, __VA_ARGS__)(__VA_ARGS__)
#define TESS_BUFFER_SOURCE(session, data, dtype, ...)                                              \
    session, data, tess_buffer_check(TESS_BUFFER_GIVEN(data, dtype), dtype), __VA_ARGS__
#define TESS_BUFFER_STRIDED(x, out, dtype, ...)                                                    \
    x, out, tess_buffer_actual(TESS_BUFFER_DTYPE(out), dtype), __VA_ARGS__
#define TESS_BUFFER_BOUND(prepared, ...) prepared, TESS_BUFFER_STRIDED(__VA_ARGS__)
#define TESS_BUFFER_VALUE(data, dtype, ...)                                                        \
    data, ((void)TESS_BUFFER_GIVEN(data, dtype), dtype), __VA_ARGS__

#endif
