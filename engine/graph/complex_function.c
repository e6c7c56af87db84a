// SPDX-License-Identifier: Apache-2.0
//
// Functions of complex numbers as expressions of their two parts. Where there is a cut, it lies
// where the C standard has it, and the side follows from the sign of a zero; the formulas are
// Kahan's ("Branch Cuts for Complex Elementary Functions", 1987). Infinite numbers and NaN give
// what Annex G of the C standard says, as NumPy's functions do.

#include <math.h>

#include "engine/graph/complex.h"
#include "engine/graph/elementwise.h"

typedef struct tess_array *real;

static real
of_one(enum tsi_op op, real x)
{
    return tsi_elementwise_map(op, (real[]){x});
}

static real
of_two(enum tsi_op op, real x, real y)
{
    return tsi_elementwise_map(op, (real[]){x, y});
}

#define ONE(NAME, name)                                                                            \
    static real name##_of(real x)                                                                  \
    {                                                                                              \
        return of_one(TSI_OP_##NAME, x);                                                           \
    }
#define TWO(NAME, name)                                                                            \
    static real name##_of(real x, real y)                                                          \
    {                                                                                              \
        return of_two(TSI_OP_##NAME, x, y);                                                        \
    }

ONE(NEGATIVE, negative)
ONE(ABS, abs)
ONE(SQRT, sqrt)
ONE(EXP, exp)
ONE(EXP2, exp2)
ONE(EXPM1, expm1)
ONE(LOG, log)
ONE(LOG1P, log1p)
ONE(SIN, sin)
ONE(COS, cos)
ONE(TAN, tan)
ONE(SINH, sinh)
ONE(COSH, cosh)
ONE(ASINH, asinh)
ONE(SQUARE, square)
ONE(ISINF, isinf)
ONE(ISNAN, isnan)
ONE(ISFINITE, isfinite)
ONE(LOGICAL_NOT, not )
TWO(ADD, add)
TWO(SUBTRACT, subtract)
TWO(MULTIPLY, multiply)
TWO(DIVIDE, divide)
TWO(HYPOT, hypot)
TWO(ATAN2, atan2)
TWO(COPYSIGN, copysign)
TWO(LESS, less)
TWO(EQUAL, equal)
TWO(GREATER_EQUAL, greater_equal)
TWO(LOGICAL_AND, and)
TWO(LOGICAL_OR, or)

static real
where_of(real condition, real x, real y)
{
    return tsi_elementwise_map(TSI_OP_WHERE, (real[]){condition, x, y});
}

// A number that takes the type of what it meets.
static real
scalar(real like, double value)
{
    const struct tess_array draft = {
        .name = "scalar",
        .kind = TSI_NODE_CONST,
        .dtype = TESS_F64,
        .weak = true,
        .constant = tsi_scalar_from_f64(TESS_F64, value),
    };
    return like->session != NULL ? tsi_node_make(like->session, &draft) : like;
}

static real
times(double factor, real x)
{
    return multiply_of(scalar(x, factor), x);
}

static real
plus(double term, real x)
{
    return add_of(scalar(x, term), x);
}

static real
is_zero(real x)
{
    return equal_of(x, scalar(x, 0));
}

static struct tsi_complex
either(real condition, struct tsi_complex a, struct tsi_complex b)
{
    return (struct tsi_complex){where_of(condition, a.x, b.x), where_of(condition, a.y, b.y)};
}

static real
is_infinite(struct tsi_complex z)
{
    return or_of(isinf_of(z.x), isinf_of(z.y));
}

// An angle that is no number does not matter where `is_free`: it counts as 0 then.
static real
settled(real is_free, real angle)
{
    const real is_none = and_of(is_free, not_of(isfinite_of(angle)));
    return where_of(is_none, scalar(angle, 0), angle);
}

// size·sin(angle) of a size above 0. Without an angle it is 0, whatever the size.
static real
height(real size, real angle, real settled_angle)
{
    return where_of(is_zero(angle), angle, multiply_of(size, sin_of(settled_angle)));
}

// i·z and −i·z
static struct tsi_complex
turn(struct tsi_complex z)
{
    return (struct tsi_complex){negative_of(z.y), z.x};
}

static struct tsi_complex
turn_back(struct tsi_complex z)
{
    return (struct tsi_complex){z.y, negative_of(z.x)};
}

// The quotient by the larger part of the divisor, as Smith has it (1962), so that nothing overflows
// on the way. By 0 each part is divided by itself.
struct tsi_complex
tsi_complex_divide(struct tsi_complex a, struct tsi_complex b)
{
    const real is_flat = greater_equal_of(abs_of(b.x), abs_of(b.y));
    const real large = where_of(is_flat, b.x, b.y);
    const real small = where_of(is_flat, b.y, b.x);
    const real ratio = divide_of(small, large);
    const real one = scalar(ratio, 1);
    const real of_x = where_of(is_flat, one, ratio);
    const real of_y = where_of(is_flat, ratio, one);
    const real x = add_of(multiply_of(a.x, of_x), multiply_of(a.y, of_y));
    const real y = subtract_of(multiply_of(a.y, of_x), multiply_of(a.x, of_y));
    const real is_none = is_zero(large);
    const real scale =
        divide_of(one, where_of(is_none, abs_of(b.x), add_of(large, multiply_of(small, ratio))));
    return (struct tsi_complex){multiply_of(where_of(is_none, a.x, x), scale),
                                multiply_of(where_of(is_none, a.y, y), scale)};
}

// The root whose real part is not negative. Halves keep the sum of magnitudes finite.
static struct tsi_complex
root(struct tsi_complex z)
{
    const real half = add_of(times(0.5, abs_of(z.x)), times(0.5, hypot_of(z.x, z.y)));
    const real large = sqrt_of(where_of(isinf_of(z.y), abs_of(z.y), half));
    const real is_none = is_zero(large);
    const real rest = divide_of(times(0.5, abs_of(z.y)), large);
    const real small =
        where_of(is_none, scalar(large, 0), where_of(isinf_of(z.y), abs_of(z.y), rest));
    const real is_right = greater_equal_of(z.x, scalar(z.x, 0));
    return (struct tsi_complex){where_of(is_right, large, small),
                                copysign_of(where_of(is_right, small, large), z.y)};
}

// Next to the unit circle the logarithm of the magnitude is that of 1 + (x² − 1 + y²).
static struct tsi_complex
logarithm(struct tsi_complex z)
{
    const real size = hypot_of(z.x, z.y);
    const real most = of_two(TSI_OP_MAXIMUM, abs_of(z.x), abs_of(z.y));
    const real least = of_two(TSI_OP_MINIMUM, abs_of(z.x), abs_of(z.y));
    const real beyond = add_of(multiply_of(plus(-1, most), plus(1, most)), square_of(least));
    const real is_near = and_of(less_of(scalar(size, 0.5), size), less_of(size, scalar(size, 2)));
    return (struct tsi_complex){where_of(is_near, times(0.5, log1p_of(beyond)), log_of(size)),
                                atan2_of(z.y, z.x)};
}

// The number of that size and angle, where the size is the exponential of `power`.
static struct tsi_complex
polar(real power, real size, real angle)
{
    const real turned = settled(isinf_of(power), angle);
    return (struct tsi_complex){multiply_of(size, cos_of(turned)), height(size, angle, turned)};
}

static struct tsi_complex
hyperbolic_sine(struct tsi_complex z)
{
    const real is_free = or_of(isinf_of(z.x), is_zero(z.x));
    return (struct tsi_complex){multiply_of(sinh_of(z.x), cos_of(settled(is_free, z.y))),
                                height(cosh_of(z.x), z.y, z.y)};
}

static struct tsi_complex
hyperbolic_cosine(struct tsi_complex z)
{
    const real x = multiply_of(cosh_of(z.x), cos_of(settled(isinf_of(z.x), z.y)));
    const real y = multiply_of(sinh_of(z.x), sin_of(settled(is_zero(z.x), z.y)));
    const real none = multiply_of(copysign_of(scalar(z.x, 1), z.x), z.y);
    return (struct tsi_complex){x, where_of(is_zero(z.y), none, y)};
}

// Far from the imaginary axis it is ±1 and an imaginary part that is next to nothing.
static struct tsi_complex
hyperbolic_tangent(struct tsi_complex z)
{
    const real t = tan_of(z.y);
    const real beta = plus(1, square_of(t));
    const real s = sinh_of(z.x);
    const real rho = sqrt_of(plus(1, square_of(s)));
    const real below = plus(1, multiply_of(beta, square_of(s)));
    const real angle = where_of(isinf_of(z.x), copysign_of(scalar(z.y, 0), z.y), z.y);
    const real decay = exp_of(times(-2, abs_of(z.x)));
    const real rest = times(4, multiply_of(multiply_of(sin_of(angle), cos_of(angle)), decay));
    const struct tsi_complex far = {copysign_of(plus(1, times(0, angle)), z.x), rest};
    const struct tsi_complex near = {divide_of(multiply_of(multiply_of(beta, rho), s), below),
                                     divide_of(t, below)};
    const struct tsi_complex value = either(less_of(scalar(z.x, 20), abs_of(z.x)), far, near);
    return (struct tsi_complex){where_of(is_zero(z.x), z.x, value.x),
                                where_of(is_zero(z.y), z.y, value.y)};
}

// The roots of 1 − z and 1 + z, from which the inverse functions follow.
static struct tsi_complex
root_below(struct tsi_complex z)
{
    return root((struct tsi_complex){subtract_of(scalar(z.x, 1), z.x), negative_of(z.y)});
}

static struct tsi_complex
root_above(struct tsi_complex z)
{
    return root((struct tsi_complex){plus(1, z.x), z.y});
}

// The imaginary part of the conjugate of a, times b.
static real
cross(struct tsi_complex a, struct tsi_complex b)
{
    return subtract_of(multiply_of(a.x, b.y), multiply_of(a.y, b.x));
}

// The quarter of a circle, with the sign of `side`.
static real
quarter(real side)
{
    return copysign_of(scalar(side, 0x1.921fb54442d18p0), side);
}

static struct tsi_complex
inverse_sine(struct tsi_complex z)
{
    const struct tsi_complex a = root_below(z);
    const struct tsi_complex b = root_above(z);
    const real below = subtract_of(multiply_of(a.x, b.x), multiply_of(a.y, b.y));
    const real x = where_of(is_zero(z.x), z.x, atan2_of(z.x, below));
    const struct tsi_complex end = {copysign_of(atan2_of(abs_of(z.x), abs_of(z.y)), z.x),
                                    copysign_of(scalar(z.y, INFINITY), z.y)};
    return either(is_infinite(z), end, (struct tsi_complex){x, asinh_of(cross(a, b))});
}

static struct tsi_complex
inverse_cosine(struct tsi_complex z)
{
    const struct tsi_complex a = root_below(z);
    const struct tsi_complex b = root_above(z);
    const real x = where_of(is_zero(z.x), abs_of(quarter(z.x)), times(2, atan2_of(a.x, b.x)));
    const struct tsi_complex end = {abs_of(atan2_of(z.y, z.x)),
                                    negative_of(copysign_of(scalar(z.y, INFINITY), z.y))};
    return either(is_infinite(z), end, (struct tsi_complex){x, asinh_of(cross(b, a))});
}

static struct tsi_complex
inverse_hyperbolic_cosine(struct tsi_complex z)
{
    const struct tsi_complex a = root((struct tsi_complex){plus(-1, z.x), z.y});
    const struct tsi_complex b = root_above(z);
    const real x = add_of(multiply_of(a.x, b.x), multiply_of(a.y, b.y));
    const real y = where_of(is_zero(z.x), quarter(z.y), times(2, atan2_of(a.y, b.x)));
    const struct tsi_complex end = {scalar(z.x, INFINITY), atan2_of(z.y, z.x)};
    return either(is_infinite(z), end, (struct tsi_complex){asinh_of(x), y});
}

static struct tsi_complex
inverse_hyperbolic_tangent(struct tsi_complex z)
{
    const real below = subtract_of(scalar(z.x, 1), z.x);
    const real ratio = divide_of(times(4, z.x), add_of(square_of(below), square_of(z.y)));
    const real x = where_of(is_zero(z.x), z.x, times(0.25, log1p_of(ratio)));
    const real across = subtract_of(multiply_of(below, plus(1, z.x)), square_of(z.y));
    const real y = times(0.5, atan2_of(times(2, z.y), across));
    const real side = where_of(isnan_of(z.y), z.y, quarter(z.y));
    const struct tsi_complex end = {copysign_of(scalar(z.x, 0), z.x), side};
    return either(is_infinite(z), end, (struct tsi_complex){x, y});
}

// exp(z) − 1 and log(1 + z) with their digits next to 0.
static struct tsi_complex
exponential_less_one(struct tsi_complex z)
{
    const real angle = settled(isinf_of(z.x), z.y);
    const real lost = times(2, square_of(sin_of(times(0.5, angle))));
    const real x = subtract_of(multiply_of(expm1_of(z.x), cos_of(angle)), lost);
    return (struct tsi_complex){plus(0, x), // 0 is positive
                                height(exp_of(z.x), z.y, angle)};
}

static struct tsi_complex
logarithm_of_more(struct tsi_complex z)
{
    const real beyond = add_of(multiply_of(z.x, plus(2, z.x)), square_of(z.y));
    const real size = hypot_of(plus(1, z.x), z.y);
    const real is_far = less_of(scalar(size, 8), size);
    return (struct tsi_complex){where_of(is_far, log_of(size), times(0.5, log1p_of(beyond))),
                                atan2_of(z.y, plus(1, z.x))};
}

static struct tsi_complex
scale(struct tsi_complex z, double factor)
{
    return (struct tsi_complex){times(factor, z.x), times(factor, z.y)};
}

static struct tsi_complex
unit(struct tsi_complex z)
{
    const real size = hypot_of(z.x, z.y);
    const real is_none = is_zero(size);
    return (struct tsi_complex){where_of(is_none, size, divide_of(z.x, size)),
                                where_of(is_none, size, divide_of(z.y, size))};
}

static struct tsi_complex
reciprocal(struct tsi_complex z)
{
    return tsi_complex_divide((struct tsi_complex){scalar(z.x, 1), scalar(z.x, 0)}, z);
}

static struct tsi_complex
conjugate(struct tsi_complex z)
{
    return (struct tsi_complex){z.x, negative_of(z.y)};
}

// Those that are others, of the same z or of i·z.
#define ALSO(name, value)                                                                          \
    static struct tsi_complex name(struct tsi_complex z)                                           \
    {                                                                                              \
        return value;                                                                              \
    }

ALSO(exponential, polar(z.x, exp_of(z.x), z.y))
ALSO(exponential_2, polar(z.x, exp2_of(z.x), times(0x1.62e42fefa39efp-1, z.y)))
ALSO(logarithm_2, scale(logarithm(z), 0x1.71547652b82fep0))
ALSO(logarithm_10, scale(logarithm(z), 0x1.bcb7b1526e50ep-2))
ALSO(sine, turn_back(hyperbolic_sine(turn(z))))
ALSO(cosine, hyperbolic_cosine(turn(z)))
ALSO(tangent, turn_back(hyperbolic_tangent(turn(z))))
ALSO(inverse_tangent, turn_back(inverse_hyperbolic_tangent(turn(z))))
ALSO(inverse_hyperbolic_sine, turn_back(inverse_sine(turn(z))))

static struct tsi_complex (*const functions[TSI_OP_COUNT])(struct tsi_complex z) = {
    [TSI_OP_CONJ] = conjugate,
    [TSI_OP_SIGN] = unit,
    [TSI_OP_RECIPROCAL] = reciprocal,
    [TSI_OP_SQRT] = root,
    [TSI_OP_EXP] = exponential,
    [TSI_OP_EXP2] = exponential_2,
    [TSI_OP_EXPM1] = exponential_less_one,
    [TSI_OP_LOG] = logarithm,
    [TSI_OP_LOG1P] = logarithm_of_more,
    [TSI_OP_LOG2] = logarithm_2,
    [TSI_OP_LOG10] = logarithm_10,
    [TSI_OP_SINH] = hyperbolic_sine,
    [TSI_OP_COSH] = hyperbolic_cosine,
    [TSI_OP_TANH] = hyperbolic_tangent,
    [TSI_OP_SIN] = sine,
    [TSI_OP_COS] = cosine,
    [TSI_OP_TAN] = tangent,
    [TSI_OP_ASIN] = inverse_sine,
    [TSI_OP_ACOS] = inverse_cosine,
    [TSI_OP_ATAN] = inverse_tangent,
    [TSI_OP_ASINH] = inverse_hyperbolic_sine,
    [TSI_OP_ACOSH] = inverse_hyperbolic_cosine,
    [TSI_OP_ATANH] = inverse_hyperbolic_tangent,
};

bool
tsi_complex_function(enum tsi_op op, struct tsi_complex z, struct tsi_complex *value)
{
    if (functions[op] == NULL) {
        return false;
    }
    *value = functions[op](z);
    return true;
}
