// SPDX-License-Identifier: Apache-2.0
//
// Reductions that are composed of others. Those that skip NaN replace it while they reduce. A mean
// and a variance divide by the count of the other elements, and a variance reads its operand twice.

#include <math.h>

#include "engine/graph/constructors/reduce.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

// A reduction that plans show under the name of the operation.
static tess_array *
reduce(struct tsi_builder *builder, enum tsi_reduction reduction, tess_array *x, tess_axes axes)
{
    return tsi_builder_ok(builder, x)
               ? tsi_owner_give(tsi_reduce_of(reduction, builder->name, x, axes, 0.0))
               : builder->failed;
}

static tess_array *
count_numbers(struct tsi_builder *builder, tess_array *x, tess_axes axes)
{
    return tess_cast(reduce(builder, TSI_REDUCE_SUM, tess_logical_not(tess_isnan(x)), axes),
                     TESS_F64);
}

// NaN is replaced before `x` is widened, when there are fewer bytes to move.
static tess_array *
mean(struct tsi_builder *builder, tess_array *x, tess_axes axes)
{
    tess_array *sum =
        reduce(builder, TSI_REDUCE_SUM, tsi_array_widen(tsi_array_replace_nan(x, x, 0.0)), axes);
    return tess_divide(sum, count_numbers(builder, x, axes));
}

// Without more elements than `ddof`, the variance is NaN.
static tess_array *
variance(struct tsi_builder *builder, tess_array *x, tess_axes axes, double ddof)
{
    tess_array *apart = tess_subtract(x, mean(builder, x, axes | TESS_KEEPDIMS));
    apart = tsi_complex_is(apart) ? tess_abs(apart) : apart;
    tess_array *sum =
        reduce(builder, TSI_REDUCE_SUM, tess_square(tsi_array_replace_nan(apart, x, 0.0)), axes);
    tess_array *left = tess_subtract(count_numbers(builder, x, axes), tsi_array_number(x, ddof));
    tess_array *is_enough = tess_greater(left, tsi_array_number(x, 0.0));
    return tess_divide(sum, tess_where(is_enough, left, tsi_array_number(x, NAN)));
}

// A result of double precision in the precision that a mean of `x` has.
static tess_array *
narrow(tess_array *result, const tess_array *x)
{
    const tess_dtype dtype = tsi_array_mean_dtype(x);
    return tess_cast(result, tsi_complex_is(result) ? dtype : tsi_dtype_part(dtype));
}

TSI_BUILD(nansum, tess_array *x, tess_axes axes)
{
    return reduce(builder, TSI_REDUCE_SUM, tsi_array_replace_nan(x, x, 0.0), axes);
}

TSI_BUILD(nanprod, tess_array *x, tess_axes axes)
{
    return reduce(builder, TSI_REDUCE_PROD, tsi_array_replace_nan(x, x, 1.0), axes);
}

TSI_BUILD(nanmean, tess_array *x, tess_axes axes)
{
    tess_array *made = mean(builder, x, axes);
    if (tsi_complex_is(made)) { // as in a mean, an infinite part makes the other one NaN
        made = tess_divide(made, tess_cast(tsi_array_number(x, 1.0), made->dtype));
    }
    return narrow(made, x);
}

TSI_BUILD(nanvar, tess_array *x, tess_axes axes, double ddof)
{
    return narrow(variance(builder, tsi_array_widen(x), axes, ddof), x);
}

TSI_BUILD(nanstd, tess_array *x, tess_axes axes, double ddof)
{
    return narrow(tess_sqrt(variance(builder, tsi_array_widen(x), axes, ddof)), x);
}

TSI_BUILD(count_nonzero, tess_array *x, tess_axes axes)
{
    return reduce(builder, TSI_REDUCE_SUM, tess_cast(x, TESS_BOOL), axes);
}

TSI_BUILD(ptp, tess_array *x, tess_axes axes)
{
    if (x->dtype == TESS_BOOL) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "not defined for bool");
    }
    tess_array *largest = reduce(builder, TSI_REDUCE_MAX, x, axes);
    return tess_subtract(largest, reduce(builder, TSI_REDUCE_MIN, x, axes));
}
