// SPDX-License-Identifier: Apache-2.0
//
// Arrays one behind the other. Once all are cut alike on the other axes, each chunk of the result
// is a chunk of one of them, which is handed on. A call has 64 inputs, so more arrays make a tree.

#include <inttypes.h>

#include "engine/base/saturate.h"
#include "engine/graph/arguments/broadcast.h"
#include "engine/ops/builder.h"

// The chunks of all arrays along `axis`.
static struct tsi_axis
join_cuts(struct tsi_builder *builder, tess_array *const *arrays, int count, int axis)
{
    const int64_t step = arrays[0]->grid.axis[axis].step;
    bool is_regular = true;
    uint64_t size = 0;
    uint64_t chunks = 0;
    for (int i = 0; i < count; i++) {
        const struct tsi_axis *cut = &arrays[i]->grid.axis[axis];
        const struct tsi_axis regular = tsi_axis_regular(cut->size, step);
        is_regular =
            is_regular && step > 0 && size % (uint64_t)step == 0 && tsi_axis_equal(cut, &regular);
        size = tsi_saturate_add(size, (uint64_t)cut->size);
        chunks = tsi_saturate_add(chunks, (uint64_t)cut->count);
    }
    if (size > INT64_MAX) {
        tsi_builder_fail(builder, arrays[0], TESS_EOVERFLOW,
                         "the joined axis does not fit in 64 bits");
    } else if (is_regular) {
        return tsi_axis_regular((int64_t)size, step);
    } else if (chunks > TSI_AXIS_BOUNDS_MAX) {
        tsi_builder_fail(builder, arrays[0], TESS_ELIMIT,
                         "%" PRIu64 " chunks of uneven sizes on one axis are too many", chunks);
    }
    int64_t *sizes = tsi_builder_alloc(builder, (int64_t)chunks, sizeof *sizes);
    int64_t used = 0;
    for (int i = 0; i < count && sizes != NULL; i++) {
        for (int64_t c = 0; c < arrays[i]->grid.axis[axis].count; c++) {
            sizes[used++] = tsi_axis_chunk_size(&arrays[i]->grid.axis[axis], c);
        }
    }
    return tsi_builder_chunks(builder, sizes, used);
}

// One call; `inputs` is room for what it reads.
static tess_array *
join_some(struct tsi_builder *builder, tess_array *const *arrays, int count, int axis,
          struct tsi_call_input *inputs)
{
    for (int i = 0; i < count; i++) {
        if (!tsi_builder_ok(builder, arrays[i])) {
            return builder->failed;
        }
    }
    if (count == 1) {
        return arrays[0];
    }
    struct tsi_grid grid = arrays[0]->grid;
    grid.axis[axis] = join_cuts(builder, arrays, count, axis);
    if (builder->failed != NULL) {
        return builder->failed;
    }
    int64_t first = 0;
    for (int i = 0; i < count; i++) {
        inputs[i] = tsi_call_chunks(arrays[i]);
        inputs[i].axis[axis].offset = -first;
        first += arrays[i]->grid.axis[axis].count;
    }
    return tsi_step_make((struct tsi_step){&tsi_step_pass, .grid = &grid}, inputs, count);
}

// Joins arrays that have elements along `axis`, and uses their list up.
static tess_array *
join_all(struct tsi_builder *builder, tess_array **arrays, int64_t count, int axis)
{
    struct tsi_call_input *inputs =
        tsi_builder_alloc(builder, tsi_number_smaller(count, TESS_INPUTS_MAX), sizeof *inputs);
    while (count > 1 && inputs != NULL) {
        int64_t made = 0;
        for (int64_t first = 0; first < count; first += TESS_INPUTS_MAX) {
            const int some = (int)tsi_number_smaller(count - first, TESS_INPUTS_MAX);
            arrays[made++] = join_some(builder, arrays + first, some, axis, inputs);
        }
        count = made;
    }
    return builder->failed != NULL ? builder->failed : arrays[0];
}

// Whether all arrays have the shape of the first, but for `axis`, which may be −1 for none.
static bool
check_shapes(struct tsi_builder *builder, tess_array *const *arrays, int64_t count, int axis)
{
    const struct tsi_grid *first = &arrays[0]->grid;
    for (int64_t i = 1; i < count; i++) {
        bool fits = arrays[i]->grid.ndim == first->ndim;
        for (int a = 0; a < first->ndim && fits; a++) {
            fits = a == axis || arrays[i]->grid.axis[a].size == first->axis[a].size;
        }
        if (!fits) {
            char text[TSI_OPERANDS_TEXT_MAX];
            tsi_builder_fail(builder, arrays[0], TESS_ESHAPE,
                             "shapes do not align: array %" PRId64 " is %s", i,
                             tsi_broadcast_text(text, &arrays[i], 1));
            return false;
        }
    }
    return true;
}

// `x` cut as `model` on all axes but `axis`, and finer on that if its chunks grow too much by it.
static tess_array *
cut_like(struct tsi_builder *builder, tess_array *x, const tess_array *model, int axis)
{
    struct tsi_grid grid = model->grid;
    grid.axis[axis] = x->grid.axis[axis];
    tsi_chunking_split(builder, &grid, ~(UINT32_C(1) << axis),
                       tsi_number_larger(tsi_chunking_room(x), tsi_chunking_room(model)));
    return tsi_array_rechunk(x, &grid);
}

TSI_BUILD(concatenate, tess_array *const *arrays, int64_t count, int axis)
{
    if (!check_shapes(builder, arrays, count, axis)) {
        return builder->failed;
    }
    tess_array *largest = arrays[0];
    tess_dtype dtype = largest->dtype;
    for (int64_t i = 1; i < count; i++) {
        largest = tsi_node_count(arrays[i]) > tsi_node_count(largest) ? arrays[i] : largest;
        dtype = tess_dtype_promote(dtype, arrays[i]->dtype);
    }
    tess_array **parts = tsi_builder_alloc(builder, count, sizeof *parts);
    int64_t used = 0;
    for (int64_t i = 0; i < count && parts != NULL; i++) {
        if (arrays[i]->grid.axis[axis].size > 0) {
            parts[used++] = tess_cast(cut_like(builder, arrays[i], largest, axis), dtype);
        }
    }
    return used > 0 ? join_all(builder, parts, used, axis) : tess_cast(largest, dtype);
}

// Arrays that are joined along the axis behind the new one have the chunks of their stack, in the
// same order; that saves an operation for each.
TSI_BUILD(stack, tess_array *const *arrays, int64_t count, int axis)
{
    if (!check_shapes(builder, arrays, count, -1)) {
        return builder->failed;
    }
    tess_array *first = tess_expand_dims(arrays[0], TESS_AXIS(axis));
    tess_array **parts = tsi_builder_alloc(builder, count, sizeof *parts);
    if (!tsi_builder_ok(builder, first) || !tsi_builder_axis(builder, first, &axis)) {
        return builder->failed;
    }
    struct tsi_grid grid = arrays[0]->grid;
    const bool is_last = axis == grid.ndim;
    const struct tsi_grid one = {1, {tsi_axis_regular(1, 1)}};
    tsi_array_splice(builder, first, &grid, axis, 0, &one);
    for (int64_t i = 0; i < count; i++) {
        parts[i] = tsi_array_rechunk(arrays[i], &arrays[0]->grid);
        parts[i] = is_last ? tsi_array_regrid(builder, parts[i], &grid) : parts[i];
    }
    grid.axis[axis] = tsi_axis_regular(count, 1);
    return tsi_array_regrid(builder, tess_concatenate(parts, count, axis), &grid);
}

static tess_array *
block(struct tsi_builder *builder, tess_array *const *arrays, int64_t count,
      const tess_shape *layout)
{
    tess_array **parts = tsi_builder_alloc(builder, count, sizeof *parts);
    if (parts == NULL) {
        return builder->failed;
    }
    int ndim = layout->ndim;
    for (int64_t i = 0; i < count; i++) {
        ndim = arrays[i]->grid.ndim > ndim ? arrays[i]->grid.ndim : ndim;
    }
    for (int64_t i = 0; i < count; i++) {
        parts[i] = arrays[i];
        for (int a = arrays[i]->grid.ndim; a < ndim; a++) {
            parts[i] = tess_expand_dims(parts[i], TESS_AXIS(0));
        }
    }
    for (int a = layout->ndim - 1; a >= 0; a--) {
        const int64_t row = layout->size[a];
        count /= row;
        for (int64_t i = 0; i < count; i++) {
            parts[i] = tess_concatenate(parts + i * row, row, a - layout->ndim);
        }
    }
    return parts[0];
}

tess_array *(tess_block)(tess_array *const *arrays, tess_shape layout)
{
    int64_t count = layout.ndim >= 0 && layout.ndim <= TESS_NDIM_MAX ? 1 : 0;
    for (int a = 0; a < layout.ndim && count > 0; a++) {
        count = tsi_saturate_multiply_i64(count, layout.size[a]);
    }
    struct tsi_builder builder;
    const bool ok = tsi_builder_begin(&builder, arrays, count, "block");
    return tsi_builder_end(&builder, ok ? block(&builder, arrays, count, &layout) : NULL);
}
