// SPDX-License-Identifier: Apache-2.0
//
// Element-wise functions of floating-point numbers and their components.
//
// These functions are built from the operations in elementwise.h, and broadcast, fuse and fail in
// the same way. Unless stated otherwise, they convert integers and bool to float64 and reject
// complex numbers.
//
// For a function with two outputs, pass NULL for one that you do not need. On failure, both outputs
// are set to the failed array.

#ifndef TESSERA_FLOATS_H
#define TESSERA_FLOATS_H

#include <stdbool.h>

#include "tessera/array.h"
#include "tessera/operand.h"

TESS_BEGIN

// Converts degrees to radians.
TESS_API tess_array *tess_deg2rad(tess_array *x);

// Converts radians to degrees.
TESS_API tess_array *tess_rad2deg(tess_array *x);

// Returns the absolute value as a float.
TESS_API tess_array *tess_fabs(tess_array *x);

// Rounds to the nearest integer, with ties to even, and returns a float. Both parts of a complex
// number are rounded.
TESS_API tess_array *tess_rint(tess_array *x);

// Rounds `x` to `decimals` decimal places, or to tens, hundreds and so on if `decimals` is
// negative. Accepts any dtype and preserves it. As in NumPy, each value is scaled, rounded and
// scaled back, but a value that would overflow is left unchanged.
TESS_API tess_array *tess_around(tess_array *x, int decimals);

// Returns `x` raised to the power `y`, computed in float64 or complex128.
TESS_API tess_array *tess_float_power(tess_array *x, tess_array *y);

// Returns the step to the next representable number away from zero, which is negative for a
// negative `x`. Returns NaN for infinities.
TESS_API tess_array *tess_spacing(tess_array *x);

// Computes both tess_floor_divide() and tess_remainder(), with the dtype of those functions.
TESS_API tess_status tess_divmod(tess_array *x, tess_array *y, tess_array **quotient,
                                 tess_array **rest);

// Splits `x` into its fractional and integral parts, both with the sign of `x`.
TESS_API tess_status tess_modf(tess_array *x, tess_array **fraction, tess_array **whole);

// Decomposes `x` into mantissa·2^exponent, with ½ ≤ |mantissa| < 1 and an int32 exponent. For
// zeros, infinities and NaN, the mantissa is `x` and the exponent is 0.
TESS_API tess_status tess_frexp(tess_array *x, tess_array **mantissa, tess_array **exponent);

// Returns x·2^exponent, rounded once. Fails with TESS_EDTYPE unless `exponent` has an integer or
// bool dtype.
TESS_API tess_array *tess_ldexp(tess_array *x, tess_array *exponent);

// Returns the number of set bits in the absolute value of an integer, as uint8. Not defined for
// floats.
TESS_API tess_array *tess_bitwise_count(tess_array *x);

// Returns true where `x` is positive infinity.
TESS_API tess_array *tess_isposinf(tess_array *x);

// Returns true where `x` is negative infinity.
TESS_API tess_array *tess_isneginf(tess_array *x);

// Returns true where the imaginary part is zero. Accepts any dtype.
TESS_API tess_array *tess_isreal(tess_array *x);

// Returns true where the imaginary part is nonzero. Accepts any dtype.
TESS_API tess_array *tess_iscomplex(tess_array *x);

// Replaces NaN, positive infinity and negative infinity with the given values, separately in each
// part of a complex number. NULL selects 0, the largest finite number and the most negative finite
// number, respectively. Accepts any dtype and preserves it.
TESS_API tess_array *tess_nan_to_num(tess_array *x, tess_array *for_nan, tess_array *for_posinf,
                                     tess_array *for_neginf);

// Returns true where |x − y| ≤ absolute + relative·|y|. Accepts any dtypes. An infinity is close
// only to itself. NaN is close to NaN only if `equal_nan` is true. NumPy's defaults are 1e-5 for
// `relative` and 1e-8 for `absolute`.
TESS_API tess_array *tess_isclose(tess_array *x, tess_array *y, double relative, double absolute,
                                  bool equal_nan);

// Returns a single bool that is true if tess_isclose() holds for all elements.
TESS_API tess_array *tess_allclose(tess_array *x, tess_array *y, double relative, double absolute,
                                   bool equal_nan);

TESS_END

#define tess_deg2rad(...) TESS_SITED_ARRAY((tess_deg2rad)(__VA_ARGS__))
#define tess_rad2deg(...) TESS_SITED_ARRAY((tess_rad2deg)(__VA_ARGS__))
#define tess_fabs(...) TESS_SITED_ARRAY((tess_fabs)(__VA_ARGS__))
#define tess_rint(...) TESS_SITED_ARRAY((tess_rint)(__VA_ARGS__))
#define tess_around(...) TESS_SITED_ARRAY((tess_around)(__VA_ARGS__))
#define tess_float_power(...) TESS_SITED_ARRAY((tess_float_power)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_spacing(...) TESS_SITED_ARRAY((tess_spacing)(__VA_ARGS__))
#define tess_divmod(...)                                                                           \
    TESS_SITED_STATUS((tess_divmod)(TESS_ARGS_4(OPERAND, OPERAND, _, _, __VA_ARGS__)))
#define tess_modf(...) TESS_SITED_STATUS((tess_modf)(__VA_ARGS__))
#define tess_frexp(...) TESS_SITED_STATUS((tess_frexp)(__VA_ARGS__))
#define tess_ldexp(...) TESS_SITED_ARRAY((tess_ldexp)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_bitwise_count(...) TESS_SITED_ARRAY((tess_bitwise_count)(__VA_ARGS__))
#define tess_isposinf(...) TESS_SITED_ARRAY((tess_isposinf)(__VA_ARGS__))
#define tess_isneginf(...) TESS_SITED_ARRAY((tess_isneginf)(__VA_ARGS__))
#define tess_isreal(...) TESS_SITED_ARRAY((tess_isreal)(__VA_ARGS__))
#define tess_iscomplex(...) TESS_SITED_ARRAY((tess_iscomplex)(__VA_ARGS__))
#define tess_nan_to_num(...) TESS_SITED_ARRAY((tess_nan_to_num)(__VA_ARGS__))
#define tess_isclose(...)                                                                          \
    TESS_SITED_ARRAY((tess_isclose)(TESS_ARGS_5(OPERAND, OPERAND, REAL, REAL, _, __VA_ARGS__)))
#define tess_allclose(...)                                                                         \
    TESS_SITED_ARRAY((tess_allclose)(TESS_ARGS_5(OPERAND, OPERAND, REAL, REAL, _, __VA_ARGS__)))

#endif
