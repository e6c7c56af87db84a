// SPDX-License-Identifier: Apache-2.0
//
// Assignment to a slice. The values are cut so that each chunk of the array gets one, which is
// empty where the slice misses it.

#include "engine/graph/constructors/slice.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/builder.h"

// How many of the elements start, start + step, …, `count` in all, each chunk of `line` has.
static struct tsi_axis
count_in_chunks(struct tsi_builder *builder, const struct tsi_axis *line, int64_t start,
                int64_t step, int64_t count)
{
    if (count == line->size) {
        return *line;
    }
    int64_t *sizes = tsi_builder_alloc(builder, line->count, sizeof *sizes);
    for (int64_t c = 0, before = 0; c < line->count && sizes != NULL; c++) {
        const int64_t end = tsi_axis_start(line, c + 1);
        sizes[c] =
            (end > start ? tsi_number_smaller((end - start - 1) / step + 1, count) : 0) - before;
        before += sizes[c];
    }
    return tsi_builder_chunks(builder, sizes, line->count);
}

// `values` has the shape of the slice that `slice` sees.
static tess_array *
paste(struct tsi_builder *builder, tess_array *x, const struct tsi_node_view *slice,
      tess_array *values)
{
    // The values with the axes of `x`, each in rising order.
    struct tsi_node_view back = {.axis = {0}};
    struct tsi_grid grid = x->grid;
    int64_t integers[2 * TESS_NDIM_MAX];
    for (int a = 0; a < values->grid.ndim; a++) {
        back.axis[a] = -1;
    }
    for (int a = 0; a < grid.ndim; a++) {
        const int own = slice->axis[a];
        const int64_t count = own >= 0 ? values->grid.axis[own].size : 1;
        const int64_t sign = slice->stride[a] < 0 ? -1 : 1;
        const int64_t lowest = sign < 0 ? count - 1 : 0;
        integers[2 * a] = slice->offset[a] + lowest * slice->stride[a];
        integers[2 * a + 1] = sign * slice->stride[a];
        grid.axis[a] =
            count_in_chunks(builder, &x->grid.axis[a], integers[2 * a], integers[2 * a + 1], count);
        if (own >= 0) {
            back.axis[own] = a;
            back.offset[own] = lowest;
            back.stride[own] = sign;
        }
    }
    tess_array *parts = tsi_array_view(builder, values, &back, &grid);
    if (tsi_node_count(values) == tsi_node_count(x)) {
        return parts;
    }
    const struct tsi_call_input inputs[] = {tsi_call_chunks(x), tsi_call_chunks(parts)};
    return tsi_step_make((struct tsi_step){TSI_RUN(paste, integers, 2 * grid.ndim)}, inputs, 2);
}

TSI_BUILD(assign, tess_array *x, tess_indices indices, tess_array *values)
{

    struct tsi_node_view slice;
    tess_array *part = tsi_owner_give(tsi_slice_of(x, &indices, &slice));
    if (tsi_builder_ok(builder, part)) {
        values = tsi_array_values(builder, values, x->dtype, tsi_grid_shape(&part->grid));
    }
    const bool changes = builder->failed == NULL && tsi_node_count(part) > 0;
    return changes ? paste(builder, x, &slice, values) : x;
}
