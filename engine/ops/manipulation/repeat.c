// SPDX-License-Identifier: Apache-2.0
//
// Elements that come again, or later: views, joined or merged with an axis that repeats them.

#include <inttypes.h>

#include "engine/base/memory.h"
#include "engine/base/threshold.h"
#include "engine/graph/constructors/view.h"
#include "engine/ops/manipulation/reshape.h"

TSI_BUILD(roll, tess_array *x, int64_t shift, int axis)
{
    const int64_t size = x->grid.axis[axis].size;
    if (size == 0 || shift % size == 0) {
        return x;
    }
    const int64_t moved = shift % size + (shift < 0 ? size : 0);
    tess_array *const parts[] = {tsi_array_slice(builder, x, axis, size - moved, moved, 1),
                                 tsi_array_slice(builder, x, axis, 0, size - moved, 1)};
    return tsi_array_rechunk(tess_concatenate(parts, 2, axis), &x->grid);
}

// The way of arrays that have no axis to spare.
static tess_array *
repeat_by_indices(tess_array *x, int64_t times, int axis, bool is_each)
{
    const int64_t size = x->grid.axis[axis].size;
    tess_array *places =
        tess_index_grid(x->session, TESS_SHAPE(size * times), 0, TESS_CHUNKS_AUTO, TESS_I64);
    return tess_take(x,
                     is_each ? tess_floor_divide(places, tess_scalar_int(x->session, times))
                             : tess_remainder(places, tess_scalar_int(x->session, size)),
                     axis);
}

// The new axis stands behind `axis` if each element is repeated, before it if all are.
static tess_array *
repeat_by_view(struct tsi_builder *builder, tess_array *x, int64_t times, int axis, bool is_each)
{
    // More copies than these are put together to larger chunks.
    enum { COPIES_APART_MAX = 64 };
    const struct tsi_axis *line = &x->grid.axis[axis];
    const bool keeps_chunks = !is_each && times <= tsi_threshold(COPIES_APART_MAX);
    struct tsi_grid grid = x->grid;
    struct tsi_grid pair = {.ndim = 2};
    pair.axis[is_each ? 0 : 1] = is_each || keeps_chunks ? *line : tsi_axis_regular(line->size, 0);
    pair.axis[is_each ? 1 : 0] = tsi_axis_regular(times, keeps_chunks ? 1 : TESS_WHOLE_AXIS);
    tsi_array_splice(builder, x, &grid, axis, 1, &pair);
    tsi_chunking_split(builder, &grid, ~(UINT32_C(3) << axis), tsi_chunking_room(x));
    struct tsi_node_view view = tsi_view_identity(x->grid.ndim);
    for (int a = is_each ? axis + 1 : axis; a < x->grid.ndim; a++) {
        view.axis[a]++;
    }
    return tsi_reshape_merge(builder, tsi_array_view(builder, x, &view, &grid), axis, 2);
}

static tess_array *
repeat(struct tsi_builder *builder, tess_array *x, int64_t times, int axis, bool is_each)
{
    int64_t size = 0;
    if (!tsi_builder_ok(builder, x) || times == 1) {
        return x;
    }
    if (!tsi_mul_i64(x->grid.axis[axis].size, times, &size)) {
        return tsi_builder_fail(builder, x, times < 0 ? TESS_EINVAL : TESS_EOVERFLOW,
                                "axis %d cannot be repeated %" PRId64 " times", axis, times);
    }
    return x->grid.ndim < TESS_NDIM_MAX - 1 ? repeat_by_view(builder, x, times, axis, is_each)
                                            : repeat_by_indices(x, times, axis, is_each);
}

TSI_BUILD(repeat, tess_array *x, int64_t times, int axis)
{
    return repeat(builder, x, times, axis, true);
}

TSI_BUILD(tile, tess_array *x, tess_shape times)
{
    if (times.ndim < 0 || times.ndim > TESS_NDIM_MAX) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE, "numbers for %d axes", times.ndim);
    }
    for (int a = x->grid.ndim; a < times.ndim; a++) {
        x = tess_expand_dims(x, TESS_AXIS(0));
    }
    for (int a = times.ndim - 1; a >= 0; a--) {
        x = repeat(builder, x, times.size[a], x->grid.ndim - times.ndim + a, false);
    }
    return x;
}
