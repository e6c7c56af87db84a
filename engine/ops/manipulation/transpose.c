// SPDX-License-Identifier: Apache-2.0
//
// Views with the same axes in another order or in reverse.

#include "engine/graph/arguments/axes.h"
#include "engine/graph/constructors/slice.h"
#include "engine/graph/constructors/view.h"
#include "engine/ops/builder.h"

// Axis i of the result is axis from[i] of `x`, in reverse if `reversed` has bit i.
static tess_array *
permute(struct tsi_builder *builder, tess_array *x, const int *from, uint32_t reversed)
{
    struct tsi_grid grid = {.ndim = x->grid.ndim};
    struct tsi_node_view view = tsi_view_identity(grid.ndim);
    struct tsi_error error;
    for (int i = 0; i < grid.ndim; i++) {
        const struct tsi_axis *axis = &x->grid.axis[from[i]];
        grid.axis[i] = *axis;
        view.axis[from[i]] = i;
        if ((reversed >> i & 1) != 0 && axis->size > 1) {
            view.offset[from[i]] = axis->size - 1;
            view.stride[from[i]] = -1;
            if (tsi_slice_axis(&builder->arena, axis, axis->size - 1, axis->size, -1, &grid.axis[i],
                               &error) != TESS_OK) {
                return tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
            }
        }
    }
    return tsi_array_view(builder, x, &view, &grid);
}

// The same for the order in which only two axes, or none, are exchanged.
static tess_array *
exchange(struct tsi_builder *builder, tess_array *x, int axis, int other, uint32_t reversed)
{
    int from[TESS_NDIM_MAX];
    for (int i = 0; i < TESS_NDIM_MAX; i++) {
        from[i] = i == axis ? other : i == other ? axis : i;
    }
    return permute(builder, x, from, reversed);
}

TSI_BUILD(transpose, tess_array *x, tess_order order)
{
    const int ndim = x->grid.ndim;
    int from[TESS_NDIM_MAX] = {0};
    if (order.ndim != ndim && order.ndim != TESS_EVERY_AXIS) {
        return tsi_builder_fail(builder, x, TESS_EAXIS, "an order of %d axes", order.ndim);
    }
    for (int i = 0; i < ndim && order.ndim == TESS_EVERY_AXIS; i++) {
        order.axis[i] = ndim - 1 - i;
    }
    tess_array *bad = tsi_axes_find(x, builder->name, order.axis, ndim, from);
    return bad != NULL ? bad : permute(builder, x, from, 0);
}

// The axes that are not moved keep their order around those that are.
TSI_BUILD(moveaxis, tess_array *x, tess_order source, tess_order destination)
{
    const int count = source.ndim;
    if (count < 0 || count > x->grid.ndim) {
        return tsi_builder_fail(builder, x, TESS_EAXIS, "to move %d axes", count);
    }
    if (count != destination.ndim) {
        return tsi_builder_fail(builder, x, TESS_EAXIS, "%d axes to move, but %d destinations",
                                count, destination.ndim);
    }
    int moving[TESS_NDIM_MAX];
    int to[TESS_NDIM_MAX];
    tess_array *bad = tsi_axes_find(x, builder->name, source.axis, count, moving);
    bad = bad != NULL ? bad : tsi_axes_find(x, builder->name, destination.axis, count, to);
    if (bad != NULL) {
        return bad;
    }
    int from[TESS_NDIM_MAX] = {0};
    uint32_t moved = 0;
    uint32_t taken = 0;
    for (int i = 0; i < count; i++) {
        from[to[i]] = moving[i];
        moved |= UINT32_C(1) << moving[i];
        taken |= UINT32_C(1) << to[i];
    }
    for (int i = 0; i < x->grid.ndim; i++) {
        if ((taken >> i & 1) == 0) {
            from[i] = __builtin_ctz(~moved);
            moved |= UINT32_C(1) << from[i];
        }
    }
    return permute(builder, x, from, 0);
}

TSI_BUILD(swapaxes, tess_array *x, int axis, int other)
{
    return exchange(builder, x, axis, other, 0);
}

TSI_BUILD(flip, tess_array *x, tess_axes axes)
{
    uint32_t reversed = 0;
    return tsi_builder_axes(builder, x, axes, &reversed) ? exchange(builder, x, 0, 0, reversed)
                                                         : builder->failed;
}

TSI_BUILD(flipud, tess_array *x)
{
    return tsi_build_flip(builder, x, TESS_AXIS(0));
}

TSI_BUILD(fliplr, tess_array *x)
{
    return tsi_build_flip(builder, x, TESS_AXIS(1));
}

TSI_BUILD(rot90, tess_array *x, int64_t times, int axis, int other)
{
    int plane[2];
    tess_array *bad = tsi_axes_find(x, builder->name, (const int[]){axis, other}, 2, plane);
    if (bad != NULL) {
        return bad;
    }
    const int64_t quarters = (times % 4 + 4) % 4;
    const uint32_t reversed = (quarters == 1 || quarters == 2 ? UINT32_C(1) << plane[0] : 0) |
                              (quarters >= 2 ? UINT32_C(1) << plane[1] : 0);
    return exchange(builder, x, plane[0], plane[quarters % 2], reversed);
}
