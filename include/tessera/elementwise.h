// SPDX-License-Identifier: Apache-2.0
//
// Element-wise operations.
//
// Operands are broadcast as in NumPy: shapes are aligned at their last axes, and axes that are
// missing or have size 1 are repeated. Operands are promoted to a common dtype (see dtype.h).
// An operand may also be a number, as in `tess_multiply(x, 2.0)`; see operand.h.
//
// The result has the chunks of the first of the largest operands. If an axis of that operand starts
// or ends with a very thin chunk, and another operand has fewer chunks of about the same length
// there, the result takes these. An operand that is chunked differently is read across its chunk
// boundaries, without being copied first.
//
// The mathematical functions, from tess_sqrt() to tess_atanh(), preserve floating-point dtypes and
// convert integers and bool to float64. Angles are in radians. Outside a function's domain, as for
// the logarithm of −1, the result is NaN. Unless stated otherwise, the error is at most 1.02 ulp in
// float64 and 0.6 ulp in float32.
//
// Complex arrays are supported where that is meaningful: in arithmetic, comparisons, extrema,
// tess_clip(), tess_where(), the logical operations, and all mathematical functions of one operand
// except tess_cbrt() and tess_i0(). As in NumPy, they are ordered by their real parts, and then by
// their imaginary parts. Branch cuts follow the C standard. The error is small relative to the
// magnitude of the result, not to each part. A real operand multiplies or divides both parts.
//
// Comparisons return bool. They compare integers by value regardless of their types, even if a
// scalar is outside the range of the other operand's type. NaN is unordered and is not equal to
// anything, including itself.
//
// The errors are:
//
// - TESS_ESHAPE: the shapes cannot be broadcast.
// - TESS_EDTYPE: the operation is not defined for the dtype.
// - TESS_EOVERFLOW: the result is too large, or a scalar from tess_scalar_int() does not fit in the
//   integer type that it would adopt.
// - TESS_ESESSION: the operands belong to different sessions.

#ifndef TESSERA_ELEMENTWISE_H
#define TESSERA_ELEMENTWISE_H

#include "tessera/array.h"
#include "tessera/operand.h"

TESS_BEGIN

// Returns x + y. Integers wrap around. For bool, this is logical OR, as in NumPy.
TESS_API tess_array *tess_add(tess_array *x, tess_array *y);

// Returns x − y. Integers wrap around. Not defined for bool.
TESS_API tess_array *tess_subtract(tess_array *x, tess_array *y);

// Returns x·y. Integers wrap around. For bool, this is logical AND, as in NumPy.
TESS_API tess_array *tess_multiply(tess_array *x, tess_array *y);

// Returns x / y by true division. Floats keep their dtype, and integers and bool are converted to
// float64. Division by zero follows the IEEE rules.
TESS_API tess_array *tess_divide(tess_array *x, tess_array *y);

// Returns `x` raised to the power `y`. Integers wrap around, and bool is converted to int8. For a
// negative integer exponent the exact result is truncated, so it is 0 unless the base is 1 or −1.
// It is also 0 for the base 0.
TESS_API tess_array *tess_power(tess_array *x, tess_array *y);

// Returns the smaller of `x` and `y`, or NaN if either is NaN.
TESS_API tess_array *tess_minimum(tess_array *x, tess_array *y);

// Returns the larger of `x` and `y`, or NaN if either is NaN.
TESS_API tess_array *tess_maximum(tess_array *x, tess_array *y);

// Returns the smaller of `x` and `y`. If one is NaN, returns the other.
TESS_API tess_array *tess_fmin(tess_array *x, tess_array *y);

// Returns the larger of `x` and `y`. If one is NaN, returns the other.
TESS_API tess_array *tess_fmax(tess_array *x, tess_array *y);

// Returns −x in the dtype of `x`. The most negative integer is unchanged. Not defined for bool.
TESS_API tess_array *tess_negative(tess_array *x);

// Returns the absolute value. Real dtypes are preserved, so the most negative integer is unchanged.
TESS_API tess_array *tess_abs(tess_array *x);

// Returns `x` unchanged. Not defined for bool.
TESS_API tess_array *tess_positive(tess_array *x);

// Returns x·x in the dtype of `x`. bool is converted to int8.
TESS_API tess_array *tess_square(tess_array *x);

// Returns 1 / x in the dtype of `x`. For integers, the result is 0 unless `x` is 1 or −1. bool is
// converted to int8.
TESS_API tess_array *tess_reciprocal(tess_array *x);

// Returns 1 where `x` is positive, 0 where it is zero, −1 where it is negative, and NaN for NaN.
TESS_API tess_array *tess_sign(tess_array *x);

// Returns 1 where `x` is positive, `y` where it is zero, 0 where it is negative, and NaN for NaN.
// Integers are converted to float64.
TESS_API tess_array *tess_heaviside(tess_array *x, tess_array *y);

// Returns x / y rounded down. bool is converted to int8.
//
// Division by zero gives 0 for integers, and the result of tess_divide() for floats. An infinite
// `x` gives NaN. An infinite `y` gives 0, or −1 if `x` has the opposite sign.
TESS_API tess_array *tess_floor_divide(tess_array *x, tess_array *y);

// Returns the remainder of tess_floor_divide(), which has the sign of `y`. bool is converted to
// int8.
//
// Division by zero gives 0 for integers and NaN for floats. An infinite `x` gives NaN. An infinite
// `y` gives `x`, or `y` if `x` has the opposite sign.
TESS_API tess_array *tess_remainder(tess_array *x, tess_array *y);

// Returns the remainder of truncated division, which has the sign of `x`, as in C. Division by zero
// gives 0 for integers and NaN for floats. bool is converted to int8.
TESS_API tess_array *tess_fmod(tess_array *x, tess_array *y);

// Returns the greatest common divisor of the absolute values. A result that does not fit the dtype
// wraps around. bool is converted to int8. Not defined for floats.
TESS_API tess_array *tess_gcd(tess_array *x, tess_array *y);

// Returns the least common multiple of the absolute values. Dtypes are handled as in tess_gcd().
TESS_API tess_array *tess_lcm(tess_array *x, tess_array *y);

// Rounds down. The dtype is preserved, so integers and bool are unchanged.
TESS_API tess_array *tess_floor(tess_array *x);

// Rounds up. The dtype is preserved.
TESS_API tess_array *tess_ceil(tess_array *x);

// Rounds towards zero. The dtype is preserved.
TESS_API tess_array *tess_trunc(tess_array *x);

// Rounds to the nearest integer, with ties to even. The dtype is preserved.
TESS_API tess_array *tess_round(tess_array *x);

// Limits `x` to the range from `low` to `high`. Returns `high` where `low` exceeds `high`, and NaN
// where any operand is NaN. A lower limit below the range of an integer dtype has no effect, and
// neither has an upper limit above it. For a single limit, use tess_maximum() or tess_minimum().
TESS_API tess_array *tess_clip(tess_array *x, tess_array *low, tess_array *high);

// Returns the square root, correctly rounded.
TESS_API tess_array *tess_sqrt(tess_array *x);

// Returns the cube root.
TESS_API tess_array *tess_cbrt(tess_array *x);

// Returns e raised to the power `x`.
TESS_API tess_array *tess_exp(tess_array *x);

// Returns 2 raised to the power `x`.
TESS_API tess_array *tess_exp2(tess_array *x);

// Returns exp(x) − 1, with full precision near 0.
TESS_API tess_array *tess_expm1(tess_array *x);

// Returns the natural logarithm.
TESS_API tess_array *tess_log(tess_array *x);

// Returns log(1 + x), with full precision near 0.
TESS_API tess_array *tess_log1p(tess_array *x);

// Returns the base-2 logarithm.
TESS_API tess_array *tess_log2(tess_array *x);

// Returns the base-10 logarithm.
TESS_API tess_array *tess_log10(tess_array *x);

// Returns log(exp(x) + exp(y)). In float64, the error is within 2 ulp of the larger operand or
// of 1.
TESS_API tess_array *tess_logaddexp(tess_array *x, tess_array *y);

// Returns log2(2^x + 2^y). Its error can exceed the general bound; see
// docs/reference/operations.md.
TESS_API tess_array *tess_logaddexp2(tess_array *x, tess_array *y);

// Returns sin(πx)/(πx), which is 1 at 0.
TESS_API tess_array *tess_sinc(tess_array *x);

// Returns I₀, the modified Bessel function of the first kind and order 0.
TESS_API tess_array *tess_i0(tess_array *x);

// Returns sqrt(x² + y²).
TESS_API tess_array *tess_hypot(tess_array *x, tess_array *y);

// Returns the sine.
TESS_API tess_array *tess_sin(tess_array *x);

// Returns the cosine.
TESS_API tess_array *tess_cos(tess_array *x);

// Returns the tangent.
TESS_API tess_array *tess_tan(tess_array *x);

// Returns the inverse sine.
TESS_API tess_array *tess_asin(tess_array *x);

// Returns the inverse cosine.
TESS_API tess_array *tess_acos(tess_array *x);

// Returns the inverse tangent.
TESS_API tess_array *tess_atan(tess_array *x);

// Returns the angle, from −π to π, of the point with the vertical coordinate `x` and the horizontal
// coordinate `y`. In float64, the error of a subnormal result is at most 1.5 ulp.
TESS_API tess_array *tess_atan2(tess_array *x, tess_array *y);

// Returns the hyperbolic sine.
TESS_API tess_array *tess_sinh(tess_array *x);

// Returns the hyperbolic cosine.
TESS_API tess_array *tess_cosh(tess_array *x);

// Returns the hyperbolic tangent.
TESS_API tess_array *tess_tanh(tess_array *x);

// Returns the inverse hyperbolic sine.
TESS_API tess_array *tess_asinh(tess_array *x);

// Returns the inverse hyperbolic cosine.
TESS_API tess_array *tess_acosh(tess_array *x);

// Returns the inverse hyperbolic tangent.
TESS_API tess_array *tess_atanh(tess_array *x);

// Returns the magnitude of `x` with the sign of `y`. Integers and bool are converted to float64.
TESS_API tess_array *tess_copysign(tess_array *x, tess_array *y);

// Returns the next representable number after `x` in the direction of `y`. Integers and bool are
// converted to float64.
TESS_API tess_array *tess_nextafter(tess_array *x, tess_array *y);

// Returns x + y·i for real operands. The result is complex64 if the operands are promoted to
// float32, and complex128 otherwise. If both operands are scalars, so is the result.
TESS_API tess_array *tess_complex(tess_array *x, tess_array *y);

// Returns the real part.
TESS_API tess_array *tess_real(tess_array *x);

// Returns the imaginary part, which is 0 for real numbers.
TESS_API tess_array *tess_imag(tess_array *x);

// Returns the complex conjugate. Real numbers are unchanged, except that bool is converted to int8.
TESS_API tess_array *tess_conj(tess_array *x);

// Returns the phase angle, from −π to π. For a real number, it is 0, π if the sign bit is set, or
// NaN for NaN. Real dtypes give float64, except that float32 is preserved.
TESS_API tess_array *tess_angle(tess_array *x);

// Returns true where the sign bit is set, including for −0. A NaN that was read from an input keeps
// its sign, but a computed NaN may have either sign.
TESS_API tess_array *tess_signbit(tess_array *x);

// Returns true where `x` is neither infinite nor NaN. Integers are always finite.
TESS_API tess_array *tess_isfinite(tess_array *x);

// Returns true where `x` is infinite.
TESS_API tess_array *tess_isinf(tess_array *x);

// Returns true where `x` is NaN.
TESS_API tess_array *tess_isnan(tess_array *x);

// Returns true where both `x` and `y` are nonzero.
TESS_API tess_array *tess_logical_and(tess_array *x, tess_array *y);

// Returns true where `x` or `y` is nonzero.
TESS_API tess_array *tess_logical_or(tess_array *x, tess_array *y);

// Returns true where exactly one of `x` and `y` is nonzero.
TESS_API tess_array *tess_logical_xor(tess_array *x, tess_array *y);

// Returns true where `x` is zero.
TESS_API tess_array *tess_logical_not(tess_array *x);

// Returns the bitwise AND of integers or bool. Not defined for floats.
TESS_API tess_array *tess_bitwise_and(tess_array *x, tess_array *y);

// Returns the bitwise OR of integers or bool. Not defined for floats.
TESS_API tess_array *tess_bitwise_or(tess_array *x, tess_array *y);

// Returns the bitwise exclusive OR of integers or bool. Not defined for floats.
TESS_API tess_array *tess_bitwise_xor(tess_array *x, tess_array *y);

// Returns the bitwise NOT of integers, or the logical NOT of bool. Not defined for floats.
TESS_API tess_array *tess_bitwise_invert(tess_array *x);

// Shifts `x` left by `y` bits. The result is 0 if `y` is negative or at least the width of the
// dtype. bool is converted to int8. Not defined for floats.
TESS_API tess_array *tess_bitwise_left_shift(tess_array *x, tess_array *y);

// Shifts `x` right by `y` bits, with sign extension. If `y` is negative or at least the width of
// the dtype, the result is 0, or −1 for a negative `x`. bool is converted to int8. Not defined for
// floats.
TESS_API tess_array *tess_bitwise_right_shift(tess_array *x, tess_array *y);

// Returns true where `x` equals `y`.
TESS_API tess_array *tess_equal(tess_array *x, tess_array *y);

// Returns true where `x` does not equal `y`.
TESS_API tess_array *tess_not_equal(tess_array *x, tess_array *y);

// Returns true where `x` is less than `y`.
TESS_API tess_array *tess_less(tess_array *x, tess_array *y);

// Returns true where `x` is less than or equal to `y`.
TESS_API tess_array *tess_less_equal(tess_array *x, tess_array *y);

// Returns true where `x` is greater than `y`.
TESS_API tess_array *tess_greater(tess_array *x, tess_array *y);

// Returns true where `x` is greater than or equal to `y`.
TESS_API tess_array *tess_greater_equal(tess_array *x, tess_array *y);

// Returns `x` where `condition` is nonzero, and `y` elsewhere.
TESS_API tess_array *tess_where(tess_array *condition, tess_array *x, tess_array *y);

// Returns `x` converted to `dtype`.
//
// - Conversion to a float rounds to nearest, with ties to even.
// - Conversion from a float to an integer truncates. Values out of range saturate, and NaN
//   becomes 0.
// - Conversion to a narrower integer keeps the low bits.
// - Conversion to bool gives true for nonzero values.
// - A complex array cannot be converted to a real dtype other than bool. Use tess_real().
TESS_API tess_array *tess_cast(tess_array *x, tess_dtype dtype);

TESS_END

#define tess_add(...) TESS_SITED_ARRAY((tess_add)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_subtract(...) TESS_SITED_ARRAY((tess_subtract)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_multiply(...) TESS_SITED_ARRAY((tess_multiply)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_divide(...) TESS_SITED_ARRAY((tess_divide)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_power(...) TESS_SITED_ARRAY((tess_power)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_minimum(...) TESS_SITED_ARRAY((tess_minimum)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_maximum(...) TESS_SITED_ARRAY((tess_maximum)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_negative(...) TESS_SITED_ARRAY((tess_negative)(__VA_ARGS__))
#define tess_abs(...) TESS_SITED_ARRAY((tess_abs)(__VA_ARGS__))
#define tess_sqrt(...) TESS_SITED_ARRAY((tess_sqrt)(__VA_ARGS__))
#define tess_exp(...) TESS_SITED_ARRAY((tess_exp)(__VA_ARGS__))
#define tess_log(...) TESS_SITED_ARRAY((tess_log)(__VA_ARGS__))
#define tess_sin(...) TESS_SITED_ARRAY((tess_sin)(__VA_ARGS__))
#define tess_cos(...) TESS_SITED_ARRAY((tess_cos)(__VA_ARGS__))
#define tess_equal(...) TESS_SITED_ARRAY((tess_equal)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_not_equal(...) TESS_SITED_ARRAY((tess_not_equal)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_less(...) TESS_SITED_ARRAY((tess_less)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_less_equal(...) TESS_SITED_ARRAY((tess_less_equal)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_greater(...) TESS_SITED_ARRAY((tess_greater)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_greater_equal(...) TESS_SITED_ARRAY((tess_greater_equal)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_where(...)                                                                            \
    TESS_SITED_ARRAY((tess_where)(TESS_ARGS_3(_, OPERAND, OPERAND, __VA_ARGS__)))
#define tess_tan(...) TESS_SITED_ARRAY((tess_tan)(__VA_ARGS__))
#define tess_asin(...) TESS_SITED_ARRAY((tess_asin)(__VA_ARGS__))
#define tess_acos(...) TESS_SITED_ARRAY((tess_acos)(__VA_ARGS__))
#define tess_atan(...) TESS_SITED_ARRAY((tess_atan)(__VA_ARGS__))
#define tess_atan2(...) TESS_SITED_ARRAY((tess_atan2)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_sinh(...) TESS_SITED_ARRAY((tess_sinh)(__VA_ARGS__))
#define tess_cosh(...) TESS_SITED_ARRAY((tess_cosh)(__VA_ARGS__))
#define tess_tanh(...) TESS_SITED_ARRAY((tess_tanh)(__VA_ARGS__))
#define tess_asinh(...) TESS_SITED_ARRAY((tess_asinh)(__VA_ARGS__))
#define tess_acosh(...) TESS_SITED_ARRAY((tess_acosh)(__VA_ARGS__))
#define tess_atanh(...) TESS_SITED_ARRAY((tess_atanh)(__VA_ARGS__))
#define tess_hypot(...) TESS_SITED_ARRAY((tess_hypot)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_exp2(...) TESS_SITED_ARRAY((tess_exp2)(__VA_ARGS__))
#define tess_expm1(...) TESS_SITED_ARRAY((tess_expm1)(__VA_ARGS__))
#define tess_log1p(...) TESS_SITED_ARRAY((tess_log1p)(__VA_ARGS__))
#define tess_log2(...) TESS_SITED_ARRAY((tess_log2)(__VA_ARGS__))
#define tess_log10(...) TESS_SITED_ARRAY((tess_log10)(__VA_ARGS__))
#define tess_logaddexp(...) TESS_SITED_ARRAY((tess_logaddexp)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_cbrt(...) TESS_SITED_ARRAY((tess_cbrt)(__VA_ARGS__))
#define tess_square(...) TESS_SITED_ARRAY((tess_square)(__VA_ARGS__))
#define tess_reciprocal(...) TESS_SITED_ARRAY((tess_reciprocal)(__VA_ARGS__))
#define tess_floor_divide(...) TESS_SITED_ARRAY((tess_floor_divide)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_remainder(...) TESS_SITED_ARRAY((tess_remainder)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_positive(...) TESS_SITED_ARRAY((tess_positive)(__VA_ARGS__))
#define tess_sign(...) TESS_SITED_ARRAY((tess_sign)(__VA_ARGS__))
#define tess_floor(...) TESS_SITED_ARRAY((tess_floor)(__VA_ARGS__))
#define tess_ceil(...) TESS_SITED_ARRAY((tess_ceil)(__VA_ARGS__))
#define tess_trunc(...) TESS_SITED_ARRAY((tess_trunc)(__VA_ARGS__))
#define tess_round(...) TESS_SITED_ARRAY((tess_round)(__VA_ARGS__))
#define tess_clip(...) TESS_SITED_ARRAY((tess_clip)(TESS_ARGS_3(_, OPERAND, OPERAND, __VA_ARGS__)))
#define tess_copysign(...) TESS_SITED_ARRAY((tess_copysign)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_nextafter(...) TESS_SITED_ARRAY((tess_nextafter)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_signbit(...) TESS_SITED_ARRAY((tess_signbit)(__VA_ARGS__))
#define tess_isfinite(...) TESS_SITED_ARRAY((tess_isfinite)(__VA_ARGS__))
#define tess_isinf(...) TESS_SITED_ARRAY((tess_isinf)(__VA_ARGS__))
#define tess_isnan(...) TESS_SITED_ARRAY((tess_isnan)(__VA_ARGS__))
#define tess_logical_and(...) TESS_SITED_ARRAY((tess_logical_and)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_logical_or(...) TESS_SITED_ARRAY((tess_logical_or)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_logical_xor(...) TESS_SITED_ARRAY((tess_logical_xor)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_logical_not(...) TESS_SITED_ARRAY((tess_logical_not)(__VA_ARGS__))
#define tess_bitwise_and(...) TESS_SITED_ARRAY((tess_bitwise_and)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_bitwise_or(...) TESS_SITED_ARRAY((tess_bitwise_or)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_bitwise_xor(...) TESS_SITED_ARRAY((tess_bitwise_xor)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_bitwise_invert(...) TESS_SITED_ARRAY((tess_bitwise_invert)(__VA_ARGS__))
#define tess_bitwise_left_shift(...)                                                               \
    TESS_SITED_ARRAY((tess_bitwise_left_shift)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_bitwise_right_shift(...)                                                              \
    TESS_SITED_ARRAY((tess_bitwise_right_shift)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_real(...) TESS_SITED_ARRAY((tess_real)(__VA_ARGS__))
#define tess_imag(...) TESS_SITED_ARRAY((tess_imag)(__VA_ARGS__))
#define tess_conj(...) TESS_SITED_ARRAY((tess_conj)(__VA_ARGS__))
#define tess_angle(...) TESS_SITED_ARRAY((tess_angle)(__VA_ARGS__))
#define tess_fmin(...) TESS_SITED_ARRAY((tess_fmin)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_fmax(...) TESS_SITED_ARRAY((tess_fmax)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_fmod(...) TESS_SITED_ARRAY((tess_fmod)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_heaviside(...) TESS_SITED_ARRAY((tess_heaviside)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_gcd(...) TESS_SITED_ARRAY((tess_gcd)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_lcm(...) TESS_SITED_ARRAY((tess_lcm)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_logaddexp2(...) TESS_SITED_ARRAY((tess_logaddexp2)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_sinc(...) TESS_SITED_ARRAY((tess_sinc)(__VA_ARGS__))
#define tess_i0(...) TESS_SITED_ARRAY((tess_i0)(__VA_ARGS__))
#define tess_complex(...) TESS_SITED_ARRAY((tess_complex)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_cast(...) TESS_SITED_ARRAY((tess_cast)(__VA_ARGS__))

#endif
