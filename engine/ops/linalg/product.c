// SPDX-License-Identifier: Apache-2.0
//
// NumPy's products of two arrays. Most are one product of terms, whose labels are the numbers of
// the axes.

#include "engine/base/saturate.h"
#include "engine/graph/arguments/axes.h"
#include "engine/ops/linalg/term.h"

static tess_array *
tensordot(tess_array *x, tess_array *y, tess_order x_axes, tess_order y_axes)
{
    const int count = x_axes.ndim;
    if (x->status != TESS_OK || y->status != TESS_OK || count != y_axes.ndim || count < 0 ||
        count > TESS_NDIM_MAX) {
        return tsi_array_fail_shapes(x, y, "the two lists of axes differ in length");
    }
    int found[2][TESS_NDIM_MAX];
    tess_array *bad = tsi_axes_find(x, tsi_array_operation(x), x_axes.axis, count, found[0]);
    bad =
        bad != NULL ? bad : tsi_axes_find(y, tsi_array_operation(y), y_axes.axis, count, found[1]);
    if (bad != NULL) {
        return bad;
    }
    const tess_dtype dtype = tess_dtype_promote(x->dtype, y->dtype);
    struct tsi_term left = {tsi_term_cast(x, dtype), "ABCDEFGHIJKLMNOP"};
    struct tsi_term right = {tsi_term_cast(y, dtype), "abcdefghijklmnop"};
    left.labels[x->grid.ndim] = right.labels[y->grid.ndim] = '\0';
    for (int i = 0; i < count; i++) {
        if (tsi_array_size(x, found[0][i]) != tsi_array_size(y, found[1][i])) {
            return tsi_array_fail_shapes(x, y, "sizes that are summed over differ");
        }
        right.labels[found[1][i]] = left.labels[found[0][i]];
    }
    char kept[TSI_TERM_LABELS] = "";
    for (int letter = 'A'; letter <= 'z'; letter++) {
        const char label = (char)letter;
        if (tsi_term_has(left.labels, label) != tsi_term_has(right.labels, label)) {
            tsi_term_add(kept, label);
        }
    }
    return tess_cast(tsi_term_arrange(tsi_term_multiply(left, right, kept), kept), dtype);
}

TSI_BUILD(tensordot, tess_array *x, tess_array *y, tess_order x_axes, tess_order y_axes)
{
    return tensordot(x, y, x_axes, y_axes);
}

static tess_array *
over_last(tess_array *x, tess_array *y, int y_axis)
{
    return x->grid.ndim == 0 || y->grid.ndim == 0
               ? tess_multiply(x, y)
               : tensordot(x, y, TESS_ORDER(-1), TESS_ORDER(y_axis));
}

TSI_BUILD(dot, tess_array *x, tess_array *y)
{
    return over_last(x, y, y->grid.ndim > 1 ? -2 : -1);
}

TSI_BUILD(inner, tess_array *x, tess_array *y)
{
    return over_last(x, y, -1);
}

static tess_array *
sum_conjugated(tess_array *x, tess_array *y, tess_axes axes)
{
    const tess_dtype dtype = tess_dtype_promote(x->dtype, y->dtype);
    tess_array *products = tess_multiply(tsi_array_conj(tess_cast(x, tsi_dtype_wide(x->dtype))), y);
    return tess_cast(tess_sum(products, axes), dtype);
}

TSI_BUILD(vdot, tess_array *x, tess_array *y)
{
    if (tess_array_count(x) != tess_array_count(y)) {
        return tsi_array_fail_shapes(x, y, "the numbers of elements differ");
    }
    return sum_conjugated(x, tess_reshape(y, tess_array_shape(x)), TESS_AXES_ALL);
}

static tess_array *
to_last(tess_array *x, int axis)
{
    return tess_moveaxis(x, TESS_ORDER(axis), TESS_ORDER(-1));
}

static tess_array *
vecdot(tess_array *x, tess_array *y)
{
    return tsi_array_size(x, -1) == tsi_array_size(y, -1)
               ? sum_conjugated(x, y, TESS_AXIS(-1))
               : tsi_array_fail_shapes(x, y, "the lengths of the vectors differ");
}

TSI_BUILD(vecdot, tess_array *x, tess_array *y, int axis)
{
    return vecdot(to_last(x, axis), to_last(y, axis));
}

TSI_BUILD(outer, tess_array *x, tess_array *y)
{
    const tess_order none = {0};
    return tensordot(tess_ravel(x), tess_ravel(y), none, none);
}

// All products, with each axis of `y` behind that of `x`, matched from the last; the two become
// one.
TSI_BUILD(kron, tess_array *x, tess_array *y)
{
    tess_array *all = tensordot(x, y, (tess_order){0}, (tess_order){0});
    tess_shape shape = {x->grid.ndim > y->grid.ndim ? x->grid.ndim : y->grid.ndim, {0}};
    tess_order order = {0};
    for (int a = -shape.ndim; a < 0 && all->status == TESS_OK; a++) {
        int64_t size = 1;
        if (a >= -x->grid.ndim) {
            order.axis[order.ndim++] = x->grid.ndim + a;
            size = tsi_array_size(x, a);
        }
        if (a >= -y->grid.ndim) {
            order.axis[order.ndim++] = a;
            size = tsi_saturate_multiply_i64(size, tsi_array_size(y, a));
        }
        shape.size[shape.ndim + a] = size;
    }
    return tess_reshape(tess_transpose(all, order), shape);
}

static tess_array *
component(tess_array *x, int i)
{
    return tsi_array_range(x, -1, i % 3, i % 3 + 1);
}

static tess_array *
cross(tess_array *x, tess_array *y, int axis)
{
    if (tsi_array_size(x, -1) != 3 || tsi_array_size(y, -1) != 3) {
        return tsi_array_fail_shapes(x, y, "the vectors must have three elements");
    }
    tess_array *parts[3];
    for (int i = 0; i < 3; i++) {
        tess_array *forth = tess_multiply(component(x, i + 1), component(y, i + 2));
        parts[i] = tess_subtract(forth, tess_multiply(component(x, i + 2), component(y, i + 1)));
    }
    return tess_moveaxis(tess_concatenate(parts, 3, -1), TESS_ORDER(-1), TESS_ORDER(axis));
}

TSI_BUILD(cross, tess_array *x, tess_array *y, int axis)
{
    return cross(to_last(x, axis), to_last(y, axis), axis);
}

TSI_BUILD(trace, tess_array *x, int64_t offset, int axis, int other)
{
    return tess_sum(tess_diagonal(x, offset, axis, other), TESS_AXIS(-1));
}
