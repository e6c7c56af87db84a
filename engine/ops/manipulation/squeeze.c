// SPDX-License-Identifier: Apache-2.0
//
// Views that remove or add axes of size 1.

#include <inttypes.h>

#include "engine/graph/arguments/axes.h"
#include "engine/graph/constructors/view.h"
#include "engine/ops/builder.h"

TSI_BUILD(squeeze, tess_array *x, tess_axes axes)
{
    uint32_t gone = 0;
    if (!tsi_builder_axes(builder, x, axes, &gone)) {
        return builder->failed;
    }
    struct tsi_grid grid = {.ndim = 0};
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    for (int i = 0; i < x->grid.ndim; i++) {
        const struct tsi_axis *axis = &x->grid.axis[i];
        if ((gone >> i & 1) != 0 && axis->size == 1) {
            view.axis[i] = -1;
        } else if ((gone >> i & 1) == 0 || (axes & TESS_AXES_ALL) == TESS_AXES_ALL) {
            view.axis[i] = grid.ndim;
            grid.axis[grid.ndim++] = *axis;
        } else {
            return tsi_builder_fail(builder, x, TESS_ESHAPE,
                                    "axis %d has %" PRId64 " elements, not one", i, axis->size);
        }
    }
    return tsi_array_view(builder, x, &view, &grid);
}

// `x` with new axes at these positions of the result, one bit each.
static tess_array *
expand(struct tsi_builder *builder, tess_array *x, uint32_t added)
{
    struct tsi_grid grid = {.ndim = x->grid.ndim + __builtin_popcount(added)};
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    for (int i = 0, from = 0; i < grid.ndim; i++) {
        if ((added >> i & 1) != 0) {
            grid.axis[i] = tsi_axis_regular(1, TESS_WHOLE_AXIS);
        } else {
            grid.axis[i] = x->grid.axis[from];
            view.axis[from++] = i;
        }
    }
    return tsi_array_view(builder, x, &view, &grid);
}

TSI_BUILD(expand_dims, tess_array *x, tess_axes axes)
{
    uint32_t added = 0;
    const int count = __builtin_popcountll(axes & ~(TESS_KEEPDIMS | TESS_AXES_BAD));
    if (x->grid.ndim + count > TESS_NDIM_MAX) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE, "the result has more than %d axes",
                                TESS_NDIM_MAX);
    }
    tess_array *bad = tsi_axes_resolve(x, x->grid.ndim + count, builder->name, axes, &added);
    if (bad == NULL && __builtin_popcount(added) != count) {
        return tsi_builder_fail(builder, x, TESS_EAXIS, "one axis of the result is named twice");
    }
    return bad != NULL ? bad : expand(builder, x, added);
}

TSI_BUILD(atleast_1d, tess_array *x)
{
    return x->grid.ndim >= 1 ? x : expand(builder, x, 1);
}

TSI_BUILD(atleast_2d, tess_array *x)
{
    return x->grid.ndim >= 2 ? x : expand(builder, x, x->grid.ndim == 0 ? 3 : 1);
}

TSI_BUILD(atleast_3d, tess_array *x)
{
    static const uint32_t added[] = {7, 5, 4};
    return x->grid.ndim >= 3 ? x : expand(builder, x, added[x->grid.ndim]);
}
