// SPDX-License-Identifier: Apache-2.0
//
// Derivatives of the parabola through three neighbours, written by the slopes between them. All is
// element-wise on slices, so it is fused.

#include "engine/ops/builder.h"

// Between each element and the next along `axis`. `widths` has no axes where they are all the same.
struct intervals {
    tess_array *slopes;
    tess_array *widths;
    tess_array *starts; // the elements at both ends of each interval
    tess_array *ends;
    int axis; // from the last
};

static struct intervals
some_of(struct intervals all, int64_t start, int64_t stop)
{
    return (struct intervals){tsi_array_range(all.slopes, all.axis, start, stop),
                              tsi_array_range(all.widths, all.axis, start, stop),
                              tsi_array_range(all.starts, all.axis, start, stop),
                              tsi_array_range(all.ends, all.axis, start, stop), all.axis};
}

// Slopes are more accurate than NumPy's weighted sum of three elements, but differ from it next to
// an infinite element or a repeated coordinate. The sum replaces a `derivative` that is not finite.
// `offset` is twice the distance from the middle of `before` to the place of the derivative.
static tess_array *
keep_infinities(tess_array *derivative, struct intervals before, struct intervals after,
                tess_array *offset)
{
    tess_array *p = before.widths;
    tess_array *q = after.widths;
    tess_array *span = tess_add(p, q);
    tess_array *first = tess_divide(tess_subtract(offset, span), tess_multiply(p, span));
    tess_array *second = tess_divide(tess_subtract(q, offset), tess_multiply(p, q));
    tess_array *third = tess_divide(offset, tess_multiply(q, span));
    tess_array *sum =
        tess_add(tess_multiply(before.starts, first), tess_multiply(before.ends, second));
    sum = tess_add(sum, tess_multiply(after.ends, third));
    return tess_where(tess_isfinite(derivative), derivative, sum);
}

// By how much the derivative at the end of `own` that `next` touches is more than its slope.
static tess_array *
bend(struct intervals own, struct intervals next)
{
    tess_array *share = tess_divide(own.widths, tess_add(own.widths, next.widths));
    return tess_multiply(tess_subtract(next.slopes, own.slopes), share);
}

static tess_array *
at_end(struct intervals all, int64_t own, int64_t next, int order)
{
    const struct intervals last = some_of(all, own, own + 1);
    if (order == 1) {
        return last.slopes;
    }
    const struct intervals inner = some_of(all, next, next + 1);
    tess_array *derivative = tess_subtract(last.slopes, bend(last, inner));
    if (own < next) {
        return keep_infinities(derivative, last, inner, tess_negative(last.widths));
    }
    tess_array *offset = tess_add(inner.widths, tess_add(last.widths, last.widths));
    return keep_infinities(derivative, inner, last, offset);
}

// If the whole axis has even spacing, an element has no part in its own derivative. Otherwise it
// has one everywhere, as in NumPy, so a missing element has no derivative.
static tess_array *
inside(tess_array *x, struct intervals all)
{
    tess_array *rise = tess_subtract(tsi_array_range(x, all.axis, 2, TESS_OPEN),
                                     tsi_array_range(x, all.axis, 0, -2));
    const struct intervals before = some_of(all, 0, -1);
    const struct intervals after = some_of(all, 1, TESS_OPEN);
    tess_array *even = tess_divide(rise, tess_add(before.widths, after.widths));
    if (all.widths->grid.ndim == 0) {
        return even;
    }
    tess_array *is_even = tess_all(tess_equal(before.widths, after.widths), TESS_AXES_ALL);
    tess_array *uneven = tess_add(before.slopes, bend(before, after));
    return tess_where(is_even, even, keep_infinities(uneven, before, after, before.widths));
}

static tess_array *
widths_of(tess_array *x, tess_array *spacing, int axis)
{
    if (spacing == NULL || spacing->grid.ndim == 0) {
        return spacing != NULL ? spacing : tsi_array_number(x, 1);
    }
    if (spacing->grid.ndim != 1 || tess_array_count(spacing) != tsi_array_size(x, axis)) {
        return tsi_array_fail_shapes(x, spacing,
                                     "there must be one coordinate for each element of the axis");
    }
    // Large integers, as times are, have exact differences.
    const bool is_integer = tsi_dtype_kind(tsi_dtype_part(spacing->dtype)) != TSI_KIND_FLOAT;
    tess_array *widths = tess_diff(is_integer ? tess_cast(spacing, TESS_I64) : spacing, 1, 0);
    for (int a = axis; a < -1; a++) {
        widths = tess_expand_dims(widths, TESS_AXIS(-1));
    }
    return widths;
}

TSI_BUILD(gradient, tess_array *x, tess_array *spacing, int axis, int order)
{

    const int64_t n = tsi_array_size(x, axis);
    if (order != 1 && order != 2) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "the order at the edges must be 1 or 2, not %d",
                              order);
    }
    if (n <= order) {
        return tsi_array_fail_shapes(x, NULL,
                                     "the axis needs more elements than the order at its edges");
    }
    const tess_dtype dtype = tsi_array_floating(x->dtype);
    tess_array *f = tess_cast(x, dtype);
    struct intervals all = {.axis = axis - x->grid.ndim};
    all.widths = tess_cast(widths_of(x, spacing, all.axis), tsi_dtype_part(dtype));
    all.starts = tsi_array_range(f, all.axis, 0, -1);
    all.ends = tsi_array_range(f, all.axis, 1, TESS_OPEN);
    all.slopes = tess_divide(tess_diff(f, 1, axis), all.widths);
    tess_array *const parts[] = {at_end(all, 0, 1, order), inside(f, all),
                                 at_end(all, n - 2, n - 3, order)};
    tess_array *joined = tsi_array_rechunk(tess_concatenate(parts, 3, axis), &x->grid);
    return tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT ? tess_cast(joined, x->dtype) : joined;
}
