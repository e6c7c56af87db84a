// SPDX-License-Identifier: Apache-2.0
//
// Powers whose exponent is a small constant. The general power costs about twenty multiplications
// and is accurate to one unit in the last place. Each replacement is at least as accurate:
//
// - The exponents 0, 1, 2, -1 and 0.5 need at most one correctly rounded operation.
// - Products of integers are exact, and wrap around as the general power does.
// - float32 is multiplied in float64 and then rounded. Repeated multiplication of float64 would
//   accumulate rounding errors, so its other exponents are left to the kernel of power.
// - Complex numbers are multiplied, as in NumPy, which is more accurate than exp(y log x).

#include "engine/graph/constructors/power.h"

#include <math.h>

#include "engine/graph/dtypes/cast.h"
#include "engine/graph/dtypes/complex.h"

#define EXPONENT_MAX 8
#define MAP(OP, ...) tsi_complex_apply(TSI_OP_##OP, (struct tess_array *[]){__VA_ARGS__})

// An array like `x` that is filled with `value`.
static struct tess_array *
filled(const struct tess_array *x, double value)
{
    const tess_dtype part = tsi_dtype_part(x->dtype);
    const struct tess_array draft = {.name = "power",
                                     .kind = TSI_NODE_CONST,
                                     .dtype = part,
                                     .grid = x->grid,
                                     .constant = tsi_scalar_from_f64(part, value)};
    return tsi_complex_cast(tsi_node_make(x->session, &draft), x->dtype);
}

// `x` raised to a positive `exponent`, by repeated squaring.
static struct tess_array *
product(struct tess_array *x, int exponent)
{
    if (exponent == 1) {
        return x;
    }
    struct tess_array *even = MAP(SQUARE, product(x, exponent / 2));
    return exponent % 2 == 0 ? even : MAP(MULTIPLY, x, even);
}

// As in C's pow(), -0 gives +0 and -inf gives +inf, where sqrt() gives -0 and NaN.
static struct tess_array *
real_root(struct tess_array *x)
{
    return MAP(ABS, MAP(WHERE, MAP(ISINF, x), x, MAP(SQRT, x)));
}

static struct tess_array *
through_float64(struct tess_array *x, int exponent)
{
    struct tess_array *wide =
        product(tsi_cast_to(x, TESS_F64), exponent < 0 ? -exponent : exponent);
    return tsi_cast_to(exponent < 0 ? MAP(RECIPROCAL, wide) : wide, TESS_F32);
}

struct tess_array *
tsi_power_by_constant(struct tess_array *x, const struct tess_array *y)
{
    if (x->status != TESS_OK || y->status != TESS_OK || y->kind != TSI_NODE_CONST) {
        return NULL;
    }
    const double exponent = tsi_scalar_to_f64(y->dtype, y->constant);
    if (exponent == 0.5) {
        return tsi_complex_is(x) ? MAP(SQRT, x) : real_root(x);
    }
    if (fabs(exponent) > EXPONENT_MAX || exponent != trunc(exponent)) {
        return NULL;
    }
    const int n = (int)exponent;
    if (n == 0) {
        return filled(x, 1);
    }
    if (n == 1 || n == 2) {
        return n == 1 ? MAP(POSITIVE, x) : MAP(SQUARE, x);
    }
    if (n == -1 && tsi_dtype_kind(y->dtype) == TSI_KIND_FLOAT) {
        return MAP(RECIPROCAL, x);
    }
    if (x->dtype == TESS_F32) {
        return through_float64(x, n);
    }
    return n > 0 && x->dtype != TESS_F64 ? product(x, n) : NULL;
}
