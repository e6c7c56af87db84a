// SPDX-License-Identifier: Apache-2.0
//
// An element that is left out is replaced by one that changes nothing, as it is folded; a mean and
// a variance divide by the count of the others. A variance and an index read their operand twice.

#include <math.h>

#include "engine/graph/arguments/axes.h"
#include "engine/ops/builder.h"

struct selection {
    tess_array *x;
    tess_array *mask; // bool, cut as `x` is; NULL: all
    tess_axes axes;
    uint32_t folded;
};

// The statistics that fold by one operation, and the names of the others.
static const struct {
    const char *name;
    tess_array *(*fold)(tess_array *, tess_axes);
    tess_array *(*join)(tess_array *, tess_array *);
    double neutral; // NaN: there is none
} rows[TESS_STATISTIC_MEDIAN + 1] = {
    [TESS_STATISTIC_SUM] = {"sum", tess_sum, tess_add, 0},
    [TESS_STATISTIC_PROD] = {"prod", tess_prod, tess_multiply, 1},
    [TESS_STATISTIC_MIN] = {"min", tess_min, tess_minimum, NAN},
    [TESS_STATISTIC_MAX] = {"max", tess_max, tess_maximum, NAN},
    [TESS_STATISTIC_ANY] = {"any", tess_any, tess_logical_or, 0},
    [TESS_STATISTIC_ALL] = {"all", tess_all, tess_logical_and, 1},
    [TESS_STATISTIC_COUNT] = {.name = "count"},
    [TESS_STATISTIC_MEAN] = {.name = "mean"},
    [TESS_STATISTIC_VAR] = {.name = "var"},
    [TESS_STATISTIC_STD] = {.name = "std"},
    [TESS_STATISTIC_ARGMIN] = {.name = "argmin"},
    [TESS_STATISTIC_ARGMAX] = {.name = "argmax"},
    [TESS_STATISTIC_MEDIAN] = {.name = "median"},
};

static tess_array *
or_else(const struct selection *some, tess_array *x, tess_array *other)
{
    return some->mask == NULL ? x : tess_where(some->mask, x, tess_cast(other, x->dtype));
}

// `value` in the shape and the cut of a result.
static tess_array *
everywhere(const struct selection *some, tess_array *value, tess_axes axes)
{
    tess_array *like = tess_any(some->x, axes);
    return like->status == TESS_OK ? tsi_array_rechunk(value, &like->grid) : like;
}

static tess_array *
count(const struct selection *some, tess_axes axes)
{
    if (some->mask != NULL) {
        return tess_sum(some->mask, axes);
    }
    const int64_t length = tsi_chunking_length(&some->x->grid, some->folded);
    return everywhere(
        some,
        tess_full_int(some->x->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, TESS_I64, length),
        axes);
}

static tess_array *
mean(const struct selection *some, tess_array *x, tess_axes axes, double ddof)
{
    tess_array *zero = tess_scalar(some->x->session, 0);
    tess_array *left = tess_subtract(count(some, axes), tess_scalar(some->x->session, ddof));
    return tess_divide(tess_sum(or_else(some, x, zero), axes), tess_maximum(left, zero));
}

static tess_array *
of_moments(const struct selection *some, tess_statistic statistic, double ddof)
{
    const tess_dtype dtype = tsi_array_mean_dtype(some->x);
    tess_array *x = tsi_array_widen(some->x);
    if (statistic == TESS_STATISTIC_MEAN) {
        return tess_cast(mean(some, x, some->axes, 0), dtype);
    }
    tess_array *apart = tess_abs(tess_subtract(x, mean(some, x, some->axes | TESS_KEEPDIMS, 0)));
    tess_array *variance = mean(some, tess_square(apart), some->axes, ddof);
    return tess_cast(statistic == TESS_STATISTIC_STD ? tess_sqrt(variance) : variance,
                     tsi_dtype_part(dtype));
}

static tess_array *
of_fold(const struct selection *some, tess_statistic statistic, tess_array *initial)
{
    tess_array *x = some->x;
    const bool is_extreme = isnan(rows[statistic].neutral);
    if (is_extreme && initial != NULL && tsi_node_count(x) == 0) {
        return everywhere(some, tess_cast(initial, x->dtype), some->axes);
    }
    tess_array *other = is_extreme ? initial : tess_scalar(x->session, rows[statistic].neutral);
    tess_array *made = rows[statistic].fold(or_else(some, x, other), some->axes);
    if (initial == NULL || made->status != TESS_OK) {
        return made;
    }
    return rows[statistic].join(tess_cast(initial, made->dtype), made);
}

// What is left out becomes the opposite extreme of the dtype, and may still tie with an element.
static tess_array *
of_index(const struct selection *some, bool of_largest)
{
    tess_array *x = some->x;
    if (some->mask == NULL) {
        return (of_largest ? tess_argmax : tess_argmin)(x, some->axes);
    }
    const double far = !of_largest ? INFINITY : x->dtype == TESS_BOOL ? 0 : -INFINITY;
    tess_array *other = tsi_array_full(x, &(struct tsi_grid){0}, TESS_F64, far);
    tess_array *best =
        (of_largest ? tess_max : tess_min)(or_else(some, x, other), some->axes | TESS_KEEPDIMS);
    tess_array *hits =
        tess_logical_and(some->mask, tess_logical_or(tess_equal(x, best), tess_isnan(x)));
    return tess_where(tess_any(hits, some->axes), tess_argmax(hits, some->axes),
                      tess_scalar_int(x->session, -1));
}

static tess_array *
of_median(const struct selection *some)
{
    tess_array *x = tess_cast(some->x, tsi_array_mean_dtype(some->x));
    tess_array *nan = tsi_array_number(some->x, NAN);
    tess_array *has_nan =
        tess_any(or_else(some, tess_isnan(x), tsi_array_number(some->x, 0)), some->axes);
    return tess_where(has_nan, nan, tess_nanmedian(or_else(some, x, nan), some->axes));
}

static tess_array *
bad_initial(tess_array *x, tess_statistic statistic, const tess_array *where,
            const tess_array *initial)
{
    const char *name = rows[statistic].name;
    if (initial == NULL) {
        return where == NULL || !isnan(rows[statistic].neutral)
                   ? NULL
                   : tsi_node_fail(x->session, TESS_EINVAL, name,
                                   "`where` may leave no element, so it needs `initial`");
    }
    if (rows[statistic].fold == NULL) {
        return tsi_node_fail(x->session, TESS_EINVAL, name, "does not accept `initial`");
    }
    return initial->grid.ndim == 0
               ? NULL
               : tsi_node_fail(x->session, TESS_ESHAPE, name,
                               "`initial` has %d axes, and must have none", initial->grid.ndim);
}

static tess_array *
reduce_where(struct selection some, tess_statistic statistic, tess_array *initial, bool skip_nan,
             double ddof)
{
    tess_array *x = some.x;
    tess_array *bad =
        tsi_axes_resolve(x, x->grid.ndim, rows[statistic].name, some.axes, &some.folded);
    bad = bad != NULL ? bad : bad_initial(x, statistic, some.mask, initial);
    if (bad != NULL) {
        return bad;
    }
    if (skip_nan && initial == NULL && isnan(rows[statistic].neutral)) {
        return (statistic == TESS_STATISTIC_MIN ? tess_nanmin : tess_nanmax)(x, some.axes);
    }
    if (some.mask != NULL) {
        some.mask = tsi_array_rechunk(
            tess_broadcast_to(tess_cast(some.mask, TESS_BOOL), tess_array_shape(x)), &x->grid);
    }
    if (skip_nan && tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT) {
        tess_array *known = tess_logical_not(tess_isnan(x));
        some.mask = some.mask == NULL ? known : tess_logical_and(some.mask, known);
    }
    if (statistic == TESS_STATISTIC_COUNT) {
        return count(&some, some.axes);
    }
    if (statistic >= TESS_STATISTIC_ARGMIN) {
        return statistic == TESS_STATISTIC_MEDIAN
                   ? of_median(&some)
                   : of_index(&some, statistic == TESS_STATISTIC_ARGMAX);
    }
    return rows[statistic].fold != NULL ? of_fold(&some, statistic, initial)
                                        : of_moments(&some, statistic, ddof);
}

TSI_BUILD(reduce_where, tess_array *x, tess_axes axes, tess_statistic statistic, tess_array *where,
          tess_array *initial, bool skip_nan, double ddof)
{
    if ((unsigned)statistic > TESS_STATISTIC_MEDIAN || rows[statistic].name == NULL) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "%d is not a supported statistic", (int)statistic);
    }
    tsi_builder_rename(builder, rows[statistic].name);
    return reduce_where((struct selection){.x = x, .mask = where, .axes = axes}, statistic, initial,
                        skip_nan, ddof);
}
