// SPDX-License-Identifier: Apache-2.0
//
// Indices for each line by itself. Lines that fit a chunk are made whole; the elements of longer
// ones are points, whose other indices are where they stand.

#include "engine/ops/indexing/points.h"

// Repeats the axes of `x` that have one element, but for `axis`, to the sizes of `other`.
static tess_array *
repeat_like(tess_array *x, const tess_array *other, int axis)
{
    tess_shape shape = tsi_grid_shape(&other->grid);
    for (int a = 0; a < shape.ndim; a++) {
        shape.size[a] = a == axis || shape.size[a] == 1 ? x->grid.axis[a].size : shape.size[a];
    }
    return other->status == TESS_OK ? tess_broadcast_to(x, shape) : x;
}

static tess_array *
by_points(tess_array *x, tess_array *indices, tess_array *values, int axis)
{
    const tess_shape shape = tsi_grid_shape(&indices->grid);
    tess_array *all[TESS_NDIM_MAX];
    for (int a = 0; a < shape.ndim; a++) {
        tess_array *own = tess_index_grid(x->session, shape, a, TESS_CHUNKS_NONE, TESS_I64);
        all[a] = a == axis ? indices : tsi_array_rechunk(own, &indices->grid);
    }
    return values != NULL ? tess_put_points(x, all, shape.ndim, values, 0)
                          : tess_take_points(x, all, shape.ndim, 0);
}

// Puts `values`, or takes if they are NULL. The other axes of `x` and `indices` have the same
// sizes.
static tess_array *
by_lines(struct tsi_builder *builder, tess_array *x, tess_array *indices, tess_array *values,
         int axis)
{
    const struct tsi_axis *own = &indices->grid.axis[axis];
    const struct tsi_axis cut =
        values != NULL ? tsi_axis_regular(own->size, TESS_WHOLE_AXIS) : *own;
    const int64_t size = x->grid.axis[axis].size;
    const int64_t longest = tsi_number_larger(size, tsi_axis_chunk_size_max(&cut));
    const int64_t room =
        tsi_number_larger(tsi_chunking_room(indices), tsi_grid_chunk_elements_max(&x->grid));
    if (longest > room || x->grid.ndim == 1 || size == 0) {
        return by_points(x, indices, values, axis);
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_axis_regular(longest, TESS_WHOLE_AXIS);
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, room);
    grid.axis[axis] = cut;
    tess_array *places = tsi_array_rechunk(indices, &grid);
    grid.axis[axis] = tsi_axis_regular(size, TESS_WHOLE_AXIS);
    tess_array *lines = tsi_array_rechunk(x, &grid);
    if (values == NULL) {
        return tsi_points_gather(lines, places, axis);
    }
    values = tsi_array_values(builder, values, x->dtype, tsi_grid_shape(&indices->grid));
    return tsi_array_rechunk(tsi_points_scatter(builder, lines, places, values, axis), &x->grid);
}

static tess_array *
along(struct tsi_builder *builder, tess_array *x, tess_array *indices, tess_array *values, int axis)
{
    if (!tsi_points_check(builder, x, &indices, 1, axis)) {
        return builder->failed;
    }
    if (indices->grid.ndim != x->grid.ndim) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE, "the indices have %d axes",
                                indices->grid.ndim);
    }
    indices = repeat_like(tess_cast(indices, TESS_I64), x, axis);
    tess_array *repeated = repeat_like(x, indices, axis);
    if (!tsi_builder_ok(builder, indices) || !tsi_builder_ok(builder, repeated)) {
        return builder->failed;
    }
    if (values != NULL && repeated != x) {
        return tsi_builder_fail(
            builder, x, TESS_ESHAPE,
            "the shape of the indices does not match the array on the other axes");
    }
    return by_lines(builder, repeated, indices, values, axis);
}

TSI_BUILD(take_along_axis, tess_array *x, tess_array *indices, int axis)
{
    return along(builder, x, indices, NULL, axis);
}

TSI_BUILD(put_along_axis, tess_array *x, tess_array *indices, tess_array *values, int axis)
{
    return along(builder, x, indices, values, axis);
}
