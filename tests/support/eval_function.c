// SPDX-License-Identifier: Apache-2.0
//
// Written from the promises of tessera/elementwise.h alone, by the C library's functions of long
// double, and for integers by magnitudes and signs.

#include "tests/support/eval_function.h"

#include <math.h>
#include <string.h>

static long double
add_exponentials(long double x, long double y)
{
    if (isnan(x) || isnan(y)) {
        return (long double)NAN;
    }
    return x == y ? x + logl(2) : fmaxl(x, y) + log1pl(expl(-fabsl(x - y)));
}

static long double
sincl(long double x)
{
    const long double pi = acosl(-1);
    const long double whole = rintl(x);
    const long double sine = sinl(pi * (x - whole)) * (fmodl(whole, 2) != 0 ? -1 : 1);
    return x == 0 ? 1 : sine / (pi * x) + 0;
}

static long double
i0l(long double x)
{
    if (!(fabsl(x) < 800)) {
        return fabsl(x) * (long double)INFINITY;
    }
    long double sum = 0;
    long double root = 1; // of a term
    for (int k = 1; sum + root * root != sum; k++) {
        sum += root * root;
        root *= x / (2 * k);
    }
    return sum;
}

#define ONE(NAME, name)                                                                            \
    case TSI_OP_##NAME:                                                                            \
        return name##l(x);
#define TWO(NAME, name)                                                                            \
    case TSI_OP_##NAME:                                                                            \
        return name##l(x, y);

long double
test_function_exact(enum tsi_op op, long double x, long double y)
{
    switch ((int)op) {
        ONE(EXP, exp)
        ONE(LOG, log)
        ONE(SIN, sin)
        ONE(COS, cos)
        ONE(TAN, tan)
        ONE(ASIN, asin)
        ONE(ACOS, acos)
        ONE(ATAN, atan)
        ONE(SINH, sinh)
        ONE(COSH, cosh)
        ONE(TANH, tanh)
        ONE(ASINH, asinh)
        ONE(ACOSH, acosh)
        ONE(ATANH, atanh)
        ONE(EXP2, exp2)
        ONE(EXPM1, expm1)
        ONE(LOG1P, log1p)
        ONE(RANDOM_TAN, tan)
        ONE(RANDOM_EXPM1, expm1)
        ONE(RANDOM_LOG1P, log1p)
        ONE(LOG2, log2)
        ONE(LOG10, log10)
        ONE(CBRT, cbrt)
        ONE(SINC, sinc)
        ONE(I0, i0)
        TWO(POWER, pow)
        TWO(ATAN2, atan2)
        TWO(HYPOT, hypot)
    case TSI_OP_LOGADDEXP2:
        return x == y ? x + 1 : add_exponentials(x * logl(2), y * logl(2)) / logl(2);
    case TSI_OP_LOGADDEXP:
        return add_exponentials(x, y);
    default:
        return 0;
    }
}

bool
test_function_rounds(enum tsi_op op)
{
    return op == TSI_OP_POWER || (op >= TSI_OP_EXP && op <= TSI_OP_COS) ||
           (op >= TSI_OP_TAN && op <= TSI_OP_CBRT) ||
           (op >= TSI_OP_LOGADDEXP2 && op <= TSI_OP_I0) ||
           (op >= TSI_OP_RANDOM_TAN && op <= TSI_OP_RANDOM_LOG1P);
}

static bool
is_signed(tess_dtype dtype)
{
    return dtype >= TESS_I8 && dtype <= TESS_I64;
}

static uint64_t
bits_of(struct test_value x)
{
    return is_signed(x.dtype) || x.dtype == TESS_BOOL ? (uint64_t)x.i : x.u;
}

static bool
is_negative(struct test_value x)
{
    return is_signed(x.dtype) && x.i < 0;
}

static uint64_t
magnitude_of(struct test_value x)
{
    return is_negative(x) ? 0 - bits_of(x) : bits_of(x);
}

static uint64_t
euclid(uint64_t a, uint64_t b)
{
    return b == 0 ? a : euclid(b, a % b);
}

static uint64_t
count_ones(uint64_t a)
{
    return a == 0 ? 0 : a % 2 + count_ones(a / 2);
}

static uint64_t
map_magnitudes(enum tsi_op op, const struct test_value *x)
{
    const uint64_t a = magnitude_of(x[0]);
    const uint64_t b = magnitude_of(x[1]);
    const uint64_t divisor = euclid(a, b);
    switch (op) {
    case TSI_OP_GCD:
        return divisor;
    case TSI_OP_LCM:
        return divisor == 0 ? 0 : a * (b / divisor);
    case TSI_OP_FMOD:
        return b == 0 ? 0 : is_negative(*x) ? 0 - a % b : a % b;
    default:
        return count_ones(a);
    }
}

// What the 15 bits of a half's magnitude stand for, if the largest exponent were as the others.
static double
size_of_half(unsigned int bits, int places)
{
    const int exponent = (int)(bits >> places);
    const int bias = (1 << (14 - places)) - 1;
    const double fraction = ldexp(bits % (1u << places), -places);
    return exponent == 0 ? ldexp(fraction, 1 - bias) : ldexp(1 + fraction, exponent - bias);
}

static double
widen_half(uint64_t bits, int places)
{
    const unsigned int size = bits & 0x7FFF;
    const unsigned int infinite = 0x7FFFu >> places << places;
    const double beyond = size == infinite ? (double)INFINITY : (double)NAN;
    return (bits == size ? 1 : -1) * (size < infinite ? size_of_half(size, places) : beyond);
}

// The bits of the nearest half, by bisection. A NaN keeps the upper bits of its fraction.
static double
narrow_half(double x, int places)
{
    const unsigned int sign = signbit(x) ? 0x8000 : 0;
    unsigned int low = 0;
    unsigned int high = 0x7FFFu >> places << places;
    if (isnan(x)) {
        uint64_t bits = 0;
        memcpy(&bits, &x, sizeof bits);
        return sign | high | (unsigned int)(bits << 12 >> (64 - places));
    }
    while (high - low > 1) {
        const unsigned int middle = (low + high) / 2;
        *(size_of_half(middle, places) <= fabs(x) ? &low : &high) = middle;
    }
    const double tie = (size_of_half(low, places) + size_of_half(high, places)) / 2;
    return sign | (fabs(x) < tie || (fabs(x) == tie && low % 2 == 0) ? low : high);
}

static struct test_value
divide_integers(bool wants_rest, struct test_value x, struct test_value y)
{
    const uint64_t a = magnitude_of(x);
    const uint64_t b = magnitude_of(y);
    if (b == 0) {
        return test_value_of_bits(x.dtype, 0);
    }
    const bool is_opposite = is_negative(x) != is_negative(y);
    const bool is_cut = is_opposite && a % b != 0;
    const uint64_t times = a / b + (is_cut ? 1 : 0);
    const uint64_t rest = is_cut ? b - a % b : a % b;
    if (wants_rest) {
        return test_value_of_bits(x.dtype, is_negative(y) ? 0 - rest : rest);
    }
    return test_value_of_bits(x.dtype, is_opposite ? 0 - times : times);
}

static struct test_value
shift(bool to_left, struct test_value x, struct test_value y)
{
    const uint64_t width = 8 * tess_dtype_bytes(x.dtype);
    const bool is_all = is_negative(y) || bits_of(y) >= width;
    if (to_left) {
        return test_value_of_bits(x.dtype, is_all ? 0 : bits_of(x) << bits_of(y));
    }
    uint64_t bits = bits_of(x);
    for (uint64_t i = 0; i < (is_all ? width : bits_of(y)); i++) {
        bits = bits >> 1 | (is_negative(x) ? UINT64_C(1) << 63 : 0);
    }
    return test_value_of_bits(x.dtype, bits);
}

static struct test_value
map_integer(enum tsi_op op, const struct test_value *x)
{
    const tess_dtype dtype = x->dtype;
    const uint64_t a = bits_of(x[0]);
    const uint64_t b = bits_of(x[1]);
    const bool is_one = a == 1 || (is_signed(dtype) && x->i == -1);
    switch (op) {
    case TSI_OP_SQUARE:
        return test_value_of_bits(dtype, a * a);
    case TSI_OP_RECIPROCAL:
        return test_value_of_bits(dtype, is_one ? a : 0);
    case TSI_OP_IMAG:
        return test_value_of_bits(dtype, 0);
    case TSI_OP_SIGN:
        return test_value_of_bits(dtype, is_negative(*x) ? UINT64_MAX : a != 0);
    case TSI_OP_FLOOR_DIVIDE:
    case TSI_OP_REMAINDER:
        return divide_integers(op == TSI_OP_REMAINDER, x[0], x[1]);
    case TSI_OP_BITWISE_AND:
    case TSI_OP_LOGICAL_AND:
        return test_value_of_bits(dtype, a & b);
    case TSI_OP_BITWISE_OR:
    case TSI_OP_LOGICAL_OR:
        return test_value_of_bits(dtype, a | b);
    case TSI_OP_BITWISE_XOR:
    case TSI_OP_LOGICAL_XOR:
        return test_value_of_bits(dtype, a ^ b);
    case TSI_OP_BITWISE_INVERT:
    case TSI_OP_LOGICAL_NOT:
        return test_value_of_bits(dtype, dtype == TESS_BOOL ? !a : ~a);
    case TSI_OP_BITWISE_LEFT_SHIFT:
    case TSI_OP_BITWISE_RIGHT_SHIFT:
        return shift(op == TSI_OP_BITWISE_LEFT_SHIFT, x[0], x[1]);
    case TSI_OP_FMOD:
    case TSI_OP_GCD:
    case TSI_OP_LCM:
    case TSI_OP_BITWISE_COUNT:
        return test_value_of_bits(dtype, map_magnitudes(op, x));
    case TSI_OP_FMIN:
    case TSI_OP_FMAX:
        return test_value_map(op == TSI_OP_FMIN ? TSI_OP_MINIMUM : TSI_OP_MAXIMUM, x);
    case TSI_OP_FROM_F16:
    case TSI_OP_FROM_BF16:
        return test_value_of_f64(TESS_F32, widen_half(a, op == TSI_OP_FROM_F16 ? 10 : 7));
    default:
        return *x;
    }
}

// As NumPy divides.
static double
floor_quotient(double x, double y)
{
    if (y == 0) {
        return x / y;
    }
    const double rest = fmod(x, y);
    const double times = rint((x - rest) / y);
    const double floored = times - (rest != 0 && (rest < 0) != (y < 0) ? 1 : 0);
    return floored == 0 ? copysign(0, x / y) : floored;
}

static double
floor_rest(double x, double y)
{
    const double rest = fmod(x, y);
    if (rest == 0) {
        return copysign(0, y);
    }
    return (rest < 0) != (y < 0) ? rest + y : rest;
}

static double
next_after(tess_dtype dtype, double x, double y)
{
    return dtype == TESS_F32 ? (double)nextafterf((float)x, (float)y) : nextafter(x, y);
}

static double
map_format(enum tsi_op op, double x, double y)
{
    const double exponent = x == 0 || !isfinite(x) ? 0 : logb(x) + 1;
    switch (op) {
    case TSI_OP_LDEXP:
        return (double)(x * exp2l(y > -9000 ? trunc(fmin(y, 9000)) : -9000));
    case TSI_OP_MANTISSA:
        return (double)(x / exp2l(exponent));
    case TSI_OP_EXPONENT:
        return exponent;
    case TSI_OP_TO_F16:
    case TSI_OP_TO_BF16:
        return narrow_half(x, op == TSI_OP_TO_F16 ? 10 : 7);
    default:
        return x;
    }
}

static double
map_float(enum tsi_op op, tess_dtype dtype, double x, double y)
{
    switch (op) {
    case TSI_OP_SQUARE:
        return x * x;
    case TSI_OP_RECIPROCAL:
        return 1 / x;
    case TSI_OP_FLOOR_DIVIDE:
        return floor_quotient(x, y);
    case TSI_OP_REMAINDER:
        return floor_rest(x, y);
    case TSI_OP_SIGN:
        return isnan(x) ? x : (x > 0) - (x < 0);
    case TSI_OP_FLOOR:
        return floor(x);
    case TSI_OP_CEIL:
        return ceil(x);
    case TSI_OP_TRUNC:
        return trunc(x);
    case TSI_OP_ROUND:
        return nearbyint(x);
    case TSI_OP_COPYSIGN:
        return copysign(x, y);
    case TSI_OP_NEXTAFTER:
        return next_after(dtype, x, y);
    case TSI_OP_IMAG:
        return 0;
    case TSI_OP_ANGLE:
        return atan2(0, x);
    case TSI_OP_SIGNBIT:
        return signbit(x) != 0;
    case TSI_OP_ISFINITE:
        return isfinite(x) != 0;
    case TSI_OP_ISINF:
        return isinf(x) != 0;
    case TSI_OP_ISNAN:
        return isnan(x) != 0;
    case TSI_OP_FMIN:
        return x == y || isnan(y) ? x : isnan(x) ? y : fmin(x, y);
    case TSI_OP_FMAX:
        return x == y || isnan(y) ? x : isnan(x) ? y : fmax(x, y);
    case TSI_OP_FMOD:
        return fmod(x, y);
    case TSI_OP_HEAVISIDE:
        return isnan(x) ? x : x == 0 ? y : x > 0;
    default:
        return map_format(op, x, y);
    }
}

struct test_value
test_function_map(enum tsi_op op, const struct test_value x[3])
{
    const tess_dtype result = tsi_op_result_dtype(op, x->dtype);
    if (op == TSI_OP_CLIP) {
        const struct test_value raised[3] = {test_value_map(TSI_OP_MAXIMUM, x), x[2]};
        return test_value_map(TSI_OP_MINIMUM, raised);
    }
    if (!test_value_is_float(x->dtype)) {
        return map_integer(op, x);
    }
    if (test_function_rounds(op)) {
        return test_value_of_f64(result, (double)test_function_exact(op, x[0].f, x[1].f));
    }
    return test_value_of_f64(result, map_float(op, x->dtype, x[0].f, x[1].f));
}
