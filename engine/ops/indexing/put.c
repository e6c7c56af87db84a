// SPDX-License-Identifier: Apache-2.0
//
// Values at indices, in the place of what was there or before it. Listed indices are sorted, so
// that the values go to the chunks and the array stays where it is. Others go as those of take.c
// do.

#include <inttypes.h>

#include "engine/ops/indexing/points.h"
#include "engine/ops/indexing/shuffle.h"
#include "engine/ops/indexing/take.h"
#include "engine/ops/manipulation/reshape.h"

// The places of `list` in rising order, cut by the chunks of `x` that they name, and `*values` in
// the same order. Unless all are to stay, only the last of equal places does.
static tess_array *
sort_places(struct tsi_builder *builder, tess_array *x, const int64_t *list, tess_array **values,
            int axis, bool keeps_all)
{
    const int64_t count = (*values)->grid.axis[axis].size;
    int64_t *order = tsi_points_order(builder, list, count);
    int64_t *sorted = tsi_builder_alloc(builder, count, sizeof *sorted);
    int64_t used = 0;
    for (int64_t k = 0; k < count && sorted != NULL; k++) {
        if (keeps_all || k == count - 1 || list[order[k]] != list[order[k + 1]]) {
            sorted[used] = list[order[k]];
            order[used++] = order[k];
        }
    }
    *values = tsi_take_listed(builder, *values, order, used, axis);
    return tsi_points_array(builder, sorted,
                            tsi_points_cut(builder, &x->grid.axis[axis], sorted, used));
}

static tess_array *
put_computed(struct tsi_builder *builder, tess_array *x, tess_array *places, tess_array *values,
             int axis)
{
    const int64_t count = tsi_node_count(places);
    const int64_t longest = tsi_number_larger(count, x->grid.axis[axis].size);
    if ((longest > tsi_chunking_room(x) || count > tsi_chunking_room(places)) &&
        tsi_shuffle_is_possible(places)) {
        return tsi_shuffle_put(builder, x, tess_ravel(places), values, axis);
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(longest, TESS_WHOLE_AXIS);
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    grid.axis[axis] = tsi_axis_regular(x->grid.axis[axis].size, TESS_WHOLE_AXIS);
    places = tess_ravel(tess_rechunk(places, TESS_CHUNKS_NONE));
    return tsi_points_scatter(builder, tsi_array_rechunk(x, &grid), places, values, axis);
}

TSI_BUILD(put_points, tess_array *x, tess_array *const *indices, int64_t count, tess_array *values,
          int axis)
{
    struct tsi_points points;
    struct tsi_grid grid = x->grid;
    if (!tsi_points_check(builder, x, indices, count, axis) ||
        !tsi_points_find(builder, x, indices, (int)count, axis, &points) ||
        !tsi_array_splice(builder, x, &grid, axis, (int)count, &points.grid)) {
        return builder->failed;
    }
    values = tsi_array_values(builder, values, x->dtype, tsi_grid_shape(&grid));
    values = tsi_reshape_merge(builder, values, axis, points.grid.ndim);
    if (!tsi_builder_ok(builder, values) || tsi_node_count(values) == 0) {
        return x;
    }
    tess_array *line = points.line;
    if (points.listed != NULL) {
        tess_array *places = sort_places(builder, line, points.listed, &values, axis, false);
        line = tsi_points_scatter(builder, line, places, values, axis);
    } else {
        line = tsi_array_rechunk(put_computed(builder, line, points.places, values, axis),
                                 &line->grid);
    }
    return tsi_array_rechunk(tsi_array_regrid(builder, line, &points.cut->grid), &x->grid);
}

tess_array *(tess_put)(tess_array *x, tess_array *indices, tess_array *values, int axis)
{
    return tess_put_points(x, &indices, 1, values, axis);
}

// Each chunk takes in the values that go before its elements.
static tess_array *
insert_apart(struct tsi_builder *builder, tess_array *x, const int64_t *list, tess_array *values,
             int axis)
{
    const struct tsi_axis *line = &x->grid.axis[axis];
    tess_array *places = sort_places(builder, x, list, &values, axis, true);
    int64_t *sizes = tsi_builder_alloc(builder, line->count, sizeof *sizes);
    if (!tsi_builder_ok(builder, places)) {
        return builder->failed;
    }
    for (int64_t c = 0; c < line->count; c++) {
        sizes[c] = tsi_axis_chunk_size(line, c) + tsi_axis_chunk_size(&places->grid.axis[0], c);
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_builder_chunks(builder, sizes, line->count);
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, 2 * tsi_chunking_room(x));
    struct tsi_grid old = grid;
    struct tsi_grid added = grid;
    old.axis[axis] = *line;
    added.axis[axis] = places->grid.axis[0];
    const struct tsi_call_input inputs[] = {tsi_call_chunks(tsi_array_rechunk(x, &old)),
                                            tsi_step_beside(places, axis),
                                            tsi_call_chunks(tsi_array_rechunk(values, &added))};
    return tsi_step_make((struct tsi_step){TSI_RUN(insert, axis), .grid = &grid}, inputs, 3);
}

TSI_BUILD(insert, tess_array *x, tess_array *indices, tess_array *values, int axis)
{
    if (!tsi_points_check(builder, x, &indices, 1, axis)) {
        return builder->failed;
    }
    if (indices->grid.ndim > 1) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE, "the indices have %d axes",
                                indices->grid.ndim);
    }
    const int64_t size = x->grid.axis[axis].size;
    const int64_t count = tsi_node_count(indices);
    int64_t *list = tsi_points_read(builder, indices);
    list = list != NULL ? list : tsi_builder_compute(builder, indices);
    bool is_one_place = true;
    for (int64_t k = 0; k < count && list != NULL; k++) {
        if (list[k] < -size || list[k] > size) {
            return tsi_builder_fail(builder, x, TESS_EINDEX,
                                    "index %" PRId64
                                    " is out of bounds for axis %d with size %" PRId64,
                                    list[k], axis, size);
        }
        list[k] += list[k] < 0 ? size : 0;
        is_one_place = is_one_place && list[k] == list[0];
    }
    tess_shape shape = tsi_grid_shape(&x->grid);
    const int own_axis = axis + values->grid.ndim - shape.ndim;
    shape.size[axis] = count == 1 && own_axis >= 0 ? values->grid.axis[own_axis].size : count;
    values = tsi_array_values(builder, values, x->dtype, shape);
    if (list == NULL || builder->failed != NULL || count == 0) {
        return x;
    }
    if (!is_one_place) {
        return insert_apart(builder, x, list, values, axis);
    }
    tess_array *const parts[] = {tsi_array_slice(builder, x, axis, 0, list[0], 1), values,
                                 tsi_array_slice(builder, x, axis, list[0], size - list[0], 1)};
    return tess_concatenate(parts, 3, axis);
}

TSI_BUILD(delete, tess_array *x, tess_array *indices, int axis)
{
    if (tsi_points_check(builder, x, &indices, 1, axis)) {
        tess_array *yes = tess_ones(x->session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, TESS_BOOL);
        tess_array *all = tsi_array_rechunk(yes, &(struct tsi_grid){1, {x->grid.axis[axis]}});
        tess_array *kept = tess_put(all, indices, tess_scalar_int(x->session, 0), 0);
        if (kept->status == TESS_EINDEX) {
            tsi_points_check_bounds(builder, x, indices, axis);
        }
        x = tess_compress(x, kept, axis);
    }
    return x;
}
