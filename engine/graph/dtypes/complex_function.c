// SPDX-License-Identifier: Apache-2.0
//
// Functions of complex numbers as expressions of their two parts. Where there is a cut, it lies
// where the C standard has it, and the side follows from the sign of a zero; most formulas are
// Kahan's ("Branch Cuts for Complex Elementary Functions", 1987). Infinite numbers and NaN give
// what Annex G of the C standard says, as NumPy's functions do. Near the ends of the range,
// operands are scaled by powers of 2, so that no intermediate value overflows or underflows.

#include <math.h>

#include "engine/graph/constructors/elementwise.h"
#include "engine/graph/dtypes/complex.h"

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
TWO(ADD, add)
TWO(SUBTRACT, subtract)
TWO(MULTIPLY, multiply)
TWO(DIVIDE, divide)
TWO(HYPOT, hypot)
TWO(ATAN2, atan2)
TWO(COPYSIGN, copysign)
TWO(MAXIMUM, maximum)
TWO(MINIMUM, minimum)
TWO(LESS, less)
TWO(EQUAL, equal)
TWO(GREATER_EQUAL, greater_equal)
TWO(LOGICAL_OR, or)

static real
where_of(real condition, real x, real y)
{
    return tsi_elementwise_map(TSI_OP_WHERE, (real[]){condition, x, y});
}

// A number of the type of `like`.
static real
scalar(real like, double value)
{
    const tess_dtype dtype = like->dtype == TESS_F32 ? TESS_F32 : TESS_F64;
    const struct tess_array draft = {
        .name = "scalar",
        .kind = TSI_NODE_CONST,
        .dtype = dtype,
        .weak = true,
        .constant = tsi_scalar_from_f64(dtype, value),
    };
    return like->session != NULL ? tsi_node_make(like->session, &draft) : like;
}

// A number that depends on the range of the type of `like`.
static real
bound(real like, double for_f32, double for_f64)
{
    return scalar(like, like->dtype == TESS_F32 ? for_f32 : for_f64);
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

// Whether the squares of the parts may overflow.
static real
is_huge(struct tsi_complex z)
{
    return less_of(bound(z.x, 0x1p60, 0x1p500), add_of(abs_of(z.x), abs_of(z.y)));
}

static struct tsi_complex
scale_by(struct tsi_complex z, real factor)
{
    return (struct tsi_complex){multiply_of(factor, z.x), multiply_of(factor, z.y)};
}

// An angle that is no number does not matter where `is_free`: it counts as 0 then.
static real
settled(real is_free, real angle)
{
    return where_of(is_free, where_of(isfinite_of(angle), angle, scalar(angle, 0)), angle);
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

// z times a power of 4 that lets the parts be squared, and the sum of those squares.
struct scaled {
    struct tsi_complex z;
    real squared;
    real is_large;
    real is_small;
};

// `power(exponent)`, where z has been multiplied by 2^exponent.
static real
of_exponent(struct scaled s, double (*power)(double))
{
    const real up = bound(s.z.x, power(90), power(600));
    const real down = bound(s.z.x, power(-70), power(-600));
    return where_of(s.is_large, down, where_of(s.is_small, up, scalar(s.z.x, power(0))));
}

static double
factor_of(double exponent)
{
    return ldexp(1, (int)exponent);
}

static double
inverse_root_of(double exponent)
{
    return factor_of(-exponent / 2);
}

static double
inverse_square_log_of(double exponent)
{
    return -2 * M_LN2 * exponent;
}

static struct scaled
scaled_of(struct tsi_complex z)
{
    const real sum = add_of(abs_of(z.x), abs_of(z.y));
    struct scaled s = {.z = z,
                       .is_large = less_of(bound(z.x, 0x1p50, 0x1p450), sum),
                       .is_small = less_of(sum, bound(z.x, 0x1p-50, 0x1p-450))};
    s.z = scale_by(z, of_exponent(s, factor_of));
    s.squared =
        where_of(is_infinite(z), scalar(z.x, INFINITY), add_of(square_of(s.z.x), square_of(s.z.y)));
    return s;
}

// The root whose real part is not negative. Its larger part is the root of (|x| + |z|)/2.
static struct tsi_complex
root(struct tsi_complex z)
{
    const struct scaled s = scaled_of(z);
    const struct tsi_complex size = {abs_of(z.x), abs_of(z.y)};
    const real is_steep = isinf_of(z.y);
    const real half = times(0.5, add_of(abs_of(s.z.x), sqrt_of(s.squared)));
    const real large =
        multiply_of(sqrt_of(where_of(is_steep, size.y, half)), of_exponent(s, inverse_root_of));
    const real rest = divide_of(size.y, add_of(large, large));
    const real small = where_of(or_of(is_zero(large), is_steep), size.y, rest);
    const real is_right = greater_equal_of(z.x, scalar(z.x, 0));
    return (struct tsi_complex){where_of(is_right, large, small),
                                copysign_of(where_of(is_right, small, large), z.y)};
}

// log|z|. Next to the unit circle it is taken from `beyond`, which is |z|² − 1, with a correction
// for the digits that the sum with 1 loses.
static real
logarithm_of_size(struct tsi_complex z, real beyond)
{
    const struct scaled s = scaled_of(z);
    const real is_near = less_of(abs_of(plus(-1.25, beyond)), scalar(z.x, 1.75));
    const real squared = where_of(is_near, plus(1, beyond), s.squared);
    const real lost = divide_of(subtract_of(beyond, plus(-1, squared)), squared);
    const real rest = where_of(is_near, lost, of_exponent(s, inverse_square_log_of));
    return times(0.5, add_of(rest, log_of(squared)));
}

static struct tsi_complex
logarithm(struct tsi_complex z)
{
    const real most = maximum_of(abs_of(z.x), abs_of(z.y));
    const real least = minimum_of(abs_of(z.x), abs_of(z.y));
    const real beyond = add_of(multiply_of(plus(-1, most), plus(1, most)), square_of(least));
    return (struct tsi_complex){logarithm_of_size(z, beyond), atan2_of(z.y, z.x)};
}

// An exponential may overflow although its product with a sine does not. Where `size` is that
// large, it is therefore taken of half of `x`, and a second factor is applied after the sine.
static real
halved(real x, real size)
{
    return where_of(less_of(bound(x, 88, 709), size), times(0.5, x), x);
}

// The number with that angle whose size is `exponential(power)`.
static struct tsi_complex
polar(real (*exponential)(real), real power, real angle)
{
    const real part = halved(power, power);
    const real size = exponential(part);
    const real again = where_of(less_of(part, power), size, scalar(size, 1));
    const real turned = settled(isinf_of(part), angle);
    const real y = multiply_of(multiply_of(sin_of(turned), size), again);
    return (struct tsi_complex){multiply_of(multiply_of(cos_of(turned), size), again),
                                where_of(is_zero(angle), angle, y)};
}

// sinh(x) and cosh(x) are `odd` and `even` times `again`.
struct growth {
    real odd;
    real even;
    real again;
};

static struct growth
growth_of(real x)
{
    const real part = halved(x, abs_of(x));
    const real even = cosh_of(part);
    const real again = where_of(equal_of(part, x), scalar(x, 1), times(2, even));
    return (struct growth){sinh_of(part), even, again};
}

static struct tsi_complex
hyperbolic_sine(struct tsi_complex z)
{
    const struct growth g = growth_of(z.x);
    const real is_free = or_of(isinf_of(z.x), is_zero(z.x));
    const real x = multiply_of(g.odd, cos_of(settled(is_free, z.y)));
    const real y = multiply_of(multiply_of(g.even, sin_of(z.y)), g.again);
    return (struct tsi_complex){multiply_of(x, g.again), where_of(is_zero(z.y), z.y, y)};
}

static struct tsi_complex
hyperbolic_cosine(struct tsi_complex z)
{
    const struct growth g = growth_of(z.x);
    const real x = multiply_of(g.even, cos_of(settled(isinf_of(z.x), z.y)));
    const real y = multiply_of(g.odd, sin_of(settled(is_zero(z.x), z.y)));
    const real none = multiply_of(copysign_of(scalar(z.x, 1), z.x), z.y);
    return (struct tsi_complex){multiply_of(x, g.again),
                                where_of(is_zero(z.y), none, multiply_of(y, g.again))};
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

// The inverse sine of z has the angle atan2(x, leg) as its real part, and an imaginary part whose
// magnitude is `distance`.
struct arc {
    real x;
    real leg;
    real distance;
};

// With A the mean of the distances of z from 1 and −1, the leg is the root of A² − x², and the
// distance is acosh(A). A − 1 and A − |x| are written as sums, which lose no digits (Hull,
// Fairgrieve and Tang, 1997). A huge z is first divided by 16, which changes no angle.
static struct arc
arc_of(struct tsi_complex z)
{
    const real one = scalar(z.x, 1);
    const real huge = is_huge(z);
    const struct tsi_complex w = scale_by(z, where_of(huge, scalar(z.x, 0x1p-4), one));
    const real x = abs_of(w.x);
    const real y = abs_of(w.y);
    const real gap = abs_of(subtract_of(x, one));
    const real far = hypot_of(add_of(x, one), y);
    const real near = hypot_of(gap, y);
    const real of_far = divide_of(one, add_of(far, add_of(x, one)));
    const real of_near = add_of(near, gap);
    const real thin = multiply_of(y, sqrt_of(add_of(of_far, divide_of(one, of_near))));
    const real wide = sqrt_of(add_of(multiply_of(y, multiply_of(y, of_far)), of_near));
    const real mean = times(0.5, add_of(far, near));
    const real leg =
        multiply_of(where_of(less_of(one, x), thin, wide), sqrt_of(times(0.5, add_of(mean, x))));
    const real rise =
        multiply_of(where_of(less_of(x, one), thin, wide), sqrt_of(times(0.5, add_of(mean, one))));
    const real lost = where_of(huge, scalar(z.x, 4 * M_LN2), scalar(z.x, 0));
    const real is_end = isinf_of(far);
    return (struct arc){w.x, where_of(is_zero(z.x), one, where_of(is_end, y, leg)),
                        add_of(lost, asinh_of(where_of(is_end, far, rise)))};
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
    const struct arc arc = arc_of(z);
    return (struct tsi_complex){atan2_of(arc.x, arc.leg), copysign_of(arc.distance, z.y)};
}

static struct tsi_complex
inverse_cosine(struct tsi_complex z)
{
    const struct arc arc = arc_of(z);
    return (struct tsi_complex){atan2_of(arc.leg, arc.x),
                                negative_of(copysign_of(arc.distance, z.y))};
}

static struct tsi_complex
inverse_hyperbolic_cosine(struct tsi_complex z)
{
    const struct arc arc = arc_of(z);
    return (struct tsi_complex){arc.distance, copysign_of(atan2_of(arc.leg, arc.x), z.y)};
}

// The real part is log(1 + 4|x|/d)/4, where d is the squared distance from the nearer pole. A huge
// z is scaled along with the 1. So close to a pole that d underflows, the distance itself is used.
static struct tsi_complex
inverse_hyperbolic_tangent(struct tsi_complex z)
{
    const real one = where_of(is_huge(z), bound(z.x, 0x1p-66, 0x1p-520), scalar(z.x, 1));
    const struct tsi_complex w = scale_by((struct tsi_complex){abs_of(z.x), z.y}, one);
    const real below = subtract_of(one, w.x);
    const real squared = add_of(square_of(below), square_of(w.y));
    const real is_close = less_of(squared, bound(z.x, 0x1p-120, 0x1p-1000));
    const real d =
        where_of(is_close, multiply_of(bound(z.x, 0x1p30, 0x1p60), abs_of(z.y)), squared);
    const real steep = log1p_of(multiply_of(divide_of(times(4, w.x), d), one));
    const real close = times(0.5, add_of(bound(z.x, 29 * M_LN2, 59 * M_LN2), steep));
    const real x = where_of(is_close, close, times(0.25, steep));
    const real across = subtract_of(multiply_of(below, add_of(one, w.x)), square_of(w.y));
    const real y = times(0.5, atan2_of(multiply_of(times(2, w.y), one), across));
    const real is_end = is_infinite(z);
    const real side = where_of(isnan_of(z.y), z.y, quarter(z.y));
    const real size = where_of(or_of(is_end, is_zero(z.x)), scalar(z.x, 0), x);
    return (struct tsi_complex){copysign_of(size, z.x), where_of(is_end, side, y)};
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
    const struct tsi_complex more = {plus(1, z.x), z.y};
    return (struct tsi_complex){logarithm_of_size(more, beyond), atan2_of(more.y, more.x)};
}

// An infinite number points along its infinite part, unless it has two.
static struct tsi_complex
unit(struct tsi_complex z)
{
    const struct scaled s = scaled_of(z);
    const struct tsi_complex w = s.z;
    const real size = sqrt_of(s.squared);
    const real none = scalar(z.x, 0);
    const real one = scalar(z.x, 1);
    const real is_flat = isinf_of(z.x);
    const real is_steep = isinf_of(z.y);
    const struct tsi_complex end = {where_of(is_flat, copysign_of(one, z.x), none),
                                    where_of(is_steep, copysign_of(one, z.y), none)};
    const real is_end = or_of(is_zero(size), of_two(TSI_OP_LOGICAL_XOR, is_flat, is_steep));
    return either(is_end, end, (struct tsi_complex){divide_of(w.x, size), divide_of(w.y, size)});
}

static struct tsi_complex
reciprocal(struct tsi_complex z)
{
    const real is_flat = greater_equal_of(abs_of(z.x), abs_of(z.y));
    const real large = where_of(is_flat, z.x, z.y);
    const real small = where_of(is_flat, z.y, z.x);
    const real ratio = divide_of(small, large);
    const real one = scalar(ratio, 1);
    const real below = add_of(large, multiply_of(small, ratio));
    return (struct tsi_complex){divide_of(where_of(is_flat, one, ratio), below),
                                divide_of(negative_of(where_of(is_flat, ratio, one)), below)};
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

ALSO(exponential, polar(exp_of, z.x, z.y))
ALSO(exponential_2, polar(exp2_of, z.x, times(0x1.62e42fefa39efp-1, z.y)))
ALSO(logarithm_2, scale_by(logarithm(z), scalar(z.x, M_LOG2E)))
ALSO(logarithm_10, scale_by(logarithm(z), scalar(z.x, M_LOG10E)))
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
