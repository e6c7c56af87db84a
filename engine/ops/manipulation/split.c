// SPDX-License-Identifier: Apache-2.0
//
// Functions with any number of results, which are views of their operands.

#include <inttypes.h>

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/arguments/chunks.h"
#include "engine/graph/constructors/view.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

static tess_status
split(tess_array *x, int axis, int64_t count, const char *name, bool must_be_equal,
      tess_array **parts)
{
    struct tsi_builder builder;
    if (tsi_builder_begin(&builder, &x, 1, name) && tsi_builder_axis(&builder, x, &axis)) {
        const int64_t size = x->grid.axis[axis].size;
        if (count < 1) {
            tsi_builder_fail(&builder, x, TESS_EINVAL, "into %" PRId64 " parts", count);
        } else if (must_be_equal && size % count != 0) {
            tsi_builder_fail(&builder, x, TESS_ESHAPE,
                             "axis %d has %" PRId64
                             " elements, which cannot be divided into %" PRId64 " equal parts",
                             axis, size, count);
        }
        for (int64_t i = 0, start = 0; i < count; i++) {
            const int64_t length = size / count + (i < size % count ? 1 : 0);
            parts[i] = tsi_array_slice(&builder, x, axis, start, length, 1);
            start += length;
        }
    }
    return tsi_builder_end_all(&builder, parts, count);
}

tess_status(tess_split)(tess_array *x, int axis, int64_t count, tess_array **parts)
{
    return split(x, axis, count, "split", true, parts);
}

tess_status(tess_array_split)(tess_array *x, int axis, int64_t count, tess_array **parts)
{
    return split(x, axis, count, "array_split", false, parts);
}

static int64_t
clamp_index(int64_t index, int64_t size)
{
    const int64_t counted = index < 0 ? index + size : index;
    return counted < 0 ? 0 : counted > size ? size : counted;
}

tess_status(tess_split_at)(tess_array *x, int axis, const int64_t *places, int64_t count,
                           tess_array **parts)
{
    struct tsi_builder builder;
    const bool has_list = count == 0 || (count > 0 && places != NULL);
    if (tsi_builder_begin(&builder, &x, 1, "split_at") && tsi_builder_axis(&builder, x, &axis) &&
        !has_list) {
        tsi_builder_fail(&builder, NULL, TESS_EINVAL,
                         "the list of indices is NULL, or its length is negative");
    }
    for (int64_t i = 0; i <= count && has_list && builder.failed == NULL; i++) {
        const int64_t size = x->grid.axis[axis].size;
        const int64_t start = i == 0 ? 0 : clamp_index(places[i - 1], size);
        const int64_t stop = i == count ? size : clamp_index(places[i], size);
        parts[i] = tsi_array_slice(&builder, x, axis, start, stop > start ? stop - start : 0, 1);
    }
    return tsi_builder_end_all(&builder, parts, count + 1);
}

tess_status(tess_broadcast_arrays)(tess_array *const *arrays, int count, tess_array **results)
{
    struct tsi_builder builder;
    struct tsi_grid grid;
    struct tsi_error error;
    if (count < 1) {
        return count == 0 ? TESS_OK : TESS_EINVAL;
    }
    if (tsi_builder_begin(&builder, arrays, count, "broadcast_arrays") &&
        tsi_broadcast_grid(arrays, count, 0, &grid, &error) != TESS_OK) {
        tsi_builder_fail(&builder, NULL, TESS_ESHAPE, "%s", error.text);
    }
    for (int i = 0; i < count && builder.failed == NULL; i++) {
        results[i] = tsi_owner_give(tsi_view_repeat(arrays[i], &grid, builder.name));
    }
    return tsi_builder_end_all(&builder, results, count);
}

// The grid of all points. It may be large although its axes are short, so axes that are in one
// chunk get automatic chunks.
static void
grid_of_points(struct tsi_builder *builder, tess_array *const *axes, int count,
               struct tsi_grid *grid)
{
    uint32_t whole = 0;
    tess_dtype widest = axes[0]->dtype;
    if (count > TESS_NDIM_MAX) {
        tsi_builder_fail(builder, NULL, TESS_ESHAPE, "%d axes of coordinates; the limit is %d",
                         count, TESS_NDIM_MAX);
        return;
    }
    for (int i = 0; i < count; i++) {
        tess_array *x = axes[i];
        if (x->grid.ndim > 1) {
            tsi_builder_fail(builder, x, TESS_ESHAPE, "coordinates must have one axis");
        }
        grid->axis[grid->ndim++] =
            x->grid.ndim == 1 ? x->grid.axis[0] : tsi_axis_regular(1, TESS_WHOLE_AXIS);
        widest = tess_dtype_bytes(x->dtype) > tess_dtype_bytes(widest) ? x->dtype : widest;
        whole |= grid->axis[i].count == 1 ? UINT32_C(1) << i : 0;
    }
    tess_array *bad = tsi_node_too_large(builder->session, grid, widest, builder->name);
    if (bad == NULL || tsi_builder_ok(builder, bad)) {
        tsi_chunks_choose(grid, whole, widest, TSI_CHUNKS_EVEN);
    }
}

tess_status(tess_meshgrid)(tess_array *const *axes, int count, tess_array **results)
{
    struct tsi_builder builder;
    struct tsi_grid grid = {.ndim = 0};
    if (count < 1) {
        return count == 0 ? TESS_OK : TESS_EINVAL;
    }
    if (tsi_builder_begin(&builder, axes, count, "meshgrid")) {
        grid_of_points(&builder, axes, count, &grid);
    }
    for (int i = 0; i < count && builder.failed == NULL; i++) {
        struct tsi_node_view view = tsi_view_identity(1);
        view.axis[0] = i;
        results[i] = tsi_array_view(&builder, axes[i], &view, &grid);
    }
    return tsi_builder_end_all(&builder, results, count);
}
