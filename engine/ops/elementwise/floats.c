// SPDX-License-Identifier: Apache-2.0
//
// Element-wise functions that a few operations make. Scalars are weak, so the dtype of the operand
// stays; the planner fuses the operations, so none of them is a pass over memory.

#include <float.h>
#include <math.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

static bool
has_floats(const tess_array *x)
{
    return tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT;
}

static tess_array *
inexact(tess_array *x)
{
    return has_floats(x) ? x : tess_cast(x, TESS_F64);
}

static tess_array *
refuse(tess_array *x)
{
    char text[TSI_OPERANDS_TEXT_MAX];
    return tsi_owner_give(TSI_ARRAY_FAIL(x, TESS_EDTYPE, "%s: not defined for %s",
                                         tsi_broadcast_text(text, &x, 1),
                                         tess_dtype_name(x->dtype)));
}

static tess_array *
real_floats(tess_array *x)
{
    return tsi_complex_is(x) ? refuse(x) : inexact(x);
}

// An operation that has no public function.
static tess_array *
inner(enum tsi_op op, tess_array *x, tess_array *y)
{
    return tsi_owner_give(tsi_complex_apply(op, (tess_array *[]){x, y}));
}

static tess_array *
widen(tess_array *x)
{
    return tess_cast(x, tsi_dtype_wide(x->dtype));
}

static tess_array *
scale(tess_array *x, double factor)
{
    return tess_cast(tess_multiply(widen(x), tsi_array_number(x, factor)), x->dtype);
}

// The sum with 0 takes the sign from −0.
static tess_array *
step_outwards(tess_array *x)
{
    tess_array *away =
        tess_copysign(tsi_array_number(x, INFINITY), tess_add(x, tsi_array_number(x, 0)));
    return tess_subtract(tess_nextafter(x, away), x);
}

#define OF_ONE(name, expression)                                                                   \
    TSI_BUILD(name, tess_array *x)                                                                 \
    {                                                                                              \
        return expression;                                                                         \
    }

OF_ONE(deg2rad, scale(real_floats(x), M_PI / 180))
OF_ONE(rad2deg, scale(real_floats(x), 180 / M_PI))
OF_ONE(fabs, tess_abs(real_floats(x)))
OF_ONE(rint, tess_round(inexact(x)))
OF_ONE(spacing, step_outwards(real_floats(x)))
OF_ONE(bitwise_count, tess_cast(inner(TSI_OP_BITWISE_COUNT, x, NULL), TESS_U8))
OF_ONE(isposinf, tess_equal(real_floats(x), tsi_array_number(x, INFINITY)))
OF_ONE(isneginf, tess_equal(real_floats(x), tsi_array_number(x, -INFINITY)))
OF_ONE(isreal, tess_logical_not(tess_imag(x)))
OF_ONE(iscomplex, tess_cast(tess_imag(x), TESS_BOOL))

// 10^|exponent|, or infinity.
static double
power_of_ten(int exponent)
{
    double power = 1;
    for (; exponent != 0 && isfinite(power); exponent += exponent < 0 ? 1 : -1) {
        power *= 10;
    }
    return power;
}

static tess_array *
around(tess_array *x, int decimals)
{
    if (decimals == 0 || (decimals > 0 && !has_floats(x))) {
        return tess_round(x);
    }
    if (tsi_complex_is(x)) {
        return tess_complex(around(tess_real(x), decimals), around(tess_imag(x), decimals));
    }
    tess_array *unit = tsi_array_number(x, power_of_ten(decimals));
    tess_array *whole = tess_round(decimals > 0 ? tess_multiply(x, unit) : tess_divide(x, unit));
    tess_array *back = decimals > 0 ? tess_divide(whole, unit)
                                    : tess_where(whole, tess_multiply(whole, unit), whole);
    return tess_cast(tess_where(tess_isfinite(whole), back, x), x->dtype);
}

TSI_BUILD(around, tess_array *x, int decimals)
{
    return around(x, decimals);
}

TSI_BUILD(float_power, tess_array *x, tess_array *y)
{
    return tess_power(tess_cast(x, tess_dtype_promote(x->dtype, TESS_F64)), y);
}

TSI_BUILD(divmod, tess_array *x, tess_array *y)
{
    builder->results[1] = tess_remainder(x, y);
    return tess_floor_divide(x, y);
}

TSI_BUILD(modf, tess_array *x)
{
    tess_array *real = real_floats(x);
    tess_array *whole = builder->results[1] = tess_trunc(real);
    return tess_copysign(
        tess_where(tess_isinf(real), tsi_array_number(x, 0), tess_subtract(real, whole)), real);
}

TSI_BUILD(frexp, tess_array *x)
{
    tess_array *real = real_floats(x);
    builder->results[1] = tess_cast(inner(TSI_OP_EXPONENT, real, NULL), TESS_I32);
    return inner(TSI_OP_MANTISSA, real, NULL);
}

// Exponents that float32 rounds are beyond all that matter.
TSI_BUILD(ldexp, tess_array *x, tess_array *exponent)
{
    tess_array *real = has_floats(exponent) ? refuse(exponent) : real_floats(x);
    tess_array *scaled = inner(TSI_OP_LDEXP, widen(real), tess_cast(exponent, TESS_F32));
    return tess_cast(scaled, real->dtype);
}

static double
largest_of(tess_dtype dtype)
{
    if (tsi_dtype_is_half(dtype)) {
        return dtype == TESS_F16 ? 0x1.ffcp15 : 0x1.fep127;
    }
    return dtype == TESS_F32 ? (double)FLT_MAX : DBL_MAX;
}

static tess_array *
make_finite(tess_array *x, tess_array *const given[3])
{
    if (!has_floats(x)) {
        return x;
    }
    if (tsi_complex_is(x)) {
        return tess_complex(make_finite(tess_real(x), given), make_finite(tess_imag(x), given));
    }
    const double usual[3] = {0, largest_of(x->dtype), -largest_of(x->dtype)};
    tess_array *const found[3] = {tess_isnan(x), tess_isposinf(x), tess_isneginf(x)};
    tess_array *values[3];
    for (int i = 0; i < 3; i++) {
        values[i] =
            tess_cast(given[i] != NULL ? given[i] : tsi_array_number(x, usual[i]), x->dtype);
    }
    return tess_select(found, values, 3, x);
}

TSI_BUILD(nan_to_num, tess_array *x, tess_array *for_nan, tess_array *for_posinf,
          tess_array *for_neginf)
{
    tess_array *const given[3] = {for_nan, for_posinf, for_neginf};
    return make_finite(x, given);
}

TSI_BUILD(isclose, tess_array *x, tess_array *y, double relative, double absolute, bool equal_nan)
{
    y = inexact(y); // a difference of integers would wrap around
    tess_array *allowed = tess_add(tess_multiply(tess_abs(y), tsi_array_number(x, relative)),
                                   tsi_array_number(x, absolute));
    tess_array *near = tess_less_equal(tess_abs(tess_subtract(x, y)), allowed);
    near = tess_logical_or(tess_logical_and(near, tess_isfinite(y)), tess_equal(x, y));
    if (equal_nan) {
        near = tess_logical_or(near, tess_logical_and(tess_isnan(x), tess_isnan(y)));
    }
    return near;
}

TSI_BUILD(allclose, tess_array *x, tess_array *y, double relative, double absolute, bool equal_nan)
{
    tess_array *near = tess_isclose(x, y, relative, absolute, equal_nan);
    return tess_all(near, TESS_AXES_ALL);
}
