// SPDX-License-Identifier: Apache-2.0
//
// The operands of a batch are rechunked to whole series. The other axes keep the chunks of the
// largest operand, which are split if a task would otherwise grow too large.

#include "engine/ops/statistics/batch.h"

#include "engine/graph/dtypes/complex.h"

void
tsi_batch_add(struct tsi_batch *batch, tess_array *x)
{
    if (x != NULL) {
        batch->operands[batch->count++] = x;
    }
}

tess_array *
tsi_batch_mask(struct tsi_builder *builder, tess_array *where)
{
    return tess_cast(where != NULL ? where : tess_scalar_int(builder->session, 1), TESS_BOOL);
}

// Returns `x` with the axes of `widest`. Its length must be `length`, unless that is negative.
static tess_array *
align_operand(tess_array *x, tess_array *widest, int axis, int64_t length)
{
    const int ndim = widest->grid.ndim;
    if (tsi_complex_is(x)) {
        return tsi_array_bad_complex(x, tsi_array_operation(x));
    }
    if (x->grid.ndim > 1 && x->grid.ndim < ndim) {
        return tsi_array_fail_shapes(x, widest, "an operand must be a vector or have all axes");
    }
    if (x->grid.ndim > 0 && length >= 0 &&
        tsi_array_size(x, x->grid.ndim > 1 ? axis : 0) != length) {
        return tsi_array_fail_shapes(x, NULL, "the series must have the same length");
    }
    if (x->grid.ndim == 0) {
        x = tess_broadcast_to(x, TESS_SHAPE(length >= 0 ? length : 1));
    }
    for (int a = tess_array_ndim(x); a < ndim; a++) {
        x = tess_expand_dims(x, TESS_AXIS(a <= axis ? 0 : -1));
    }
    return x;
}

bool
tsi_batch_align(struct tsi_builder *builder, struct tsi_batch *batch, int first, int end)
{
    tess_array **operands = batch->operands;
    if (!tsi_builder_operands(builder, operands, batch->count)) {
        return false;
    }
    tess_array *widest = operands[0];
    for (int i = 1; i < batch->count; i++) {
        widest = operands[i]->grid.ndim > widest->grid.ndim ? operands[i] : widest;
    }
    if (!tsi_builder_axis(builder, widest, &batch->axis)) {
        return false;
    }
    int64_t length = -1;
    for (int i = 0; i < batch->count; i++) {
        operands[i] = align_operand(operands[i], widest, batch->axis, i < end ? length : -1);
        if (!tsi_builder_ok(builder, operands[i])) {
            return false;
        }
        length = i == first ? tsi_array_size(operands[i], batch->axis) : length;
    }
    if (length == 0) {
        tsi_builder_fail(builder, operands[first], TESS_ESHAPE, "the series must not be empty");
    }
    return length > 0;
}

bool
tsi_batch_is_long(const tess_array *x, int axis)
{
    return tsi_array_size(x, axis) > tsi_chunking_room(x);
}

// Finds the chunks of the tasks on all axes but that of the series.
static bool
find_grid(struct tsi_builder *builder, const struct tsi_batch *batch, struct tsi_grid *grid)
{
    tess_array *largest = batch->operands[0];
    int64_t length = 0;
    int64_t room = 0;
    for (int i = 0; i < batch->count; i++) {
        tess_array *x = batch->operands[i];
        largest = tsi_node_count(x) > tsi_node_count(largest) ? x : largest;
        length = tsi_number_larger(length, tsi_array_size(x, batch->axis));
        room = tsi_number_larger(room, tsi_axis_chunk_size_max(&x->grid.axis[batch->axis]));
    }
    room = tsi_number_larger(room, tsi_chunking_room(largest));
    if (length > room) {
        tsi_builder_fail(builder, largest, TESS_ESHAPE,
                         "a series is larger than a chunk; rechunk axis %d into one chunk if a "
                         "series fits in memory",
                         batch->axis);
        return false;
    }
    *grid = largest->grid;
    for (int i = 0; i < batch->count; i++) {
        tess_array *x = batch->operands[i];
        for (int a = 0; a < grid->ndim; a++) {
            const int64_t size = x->grid.axis[a].size;
            if (grid->axis[a].size == 1) {
                grid->axis[a] = x->grid.axis[a];
            } else if (a != batch->axis && size != 1 && size != grid->axis[a].size) {
                return tsi_builder_ok(
                    builder,
                    tsi_array_fail_shapes(x, largest, "the other axes cannot be broadcast"));
            }
        }
    }
    grid->axis[batch->axis] = tsi_axis_regular(length, length);
    tsi_chunking_split(builder, grid, tsi_chunking_axes(batch->axis, 1), room);
    return true;
}

// Reads all of `axis`, which may be −1, and of the axes that are broadcast.
static struct tsi_call_input
read_series(tess_array *x, struct tsi_grid grid, int axis)
{
    struct tsi_call_input input = tsi_call_elements(x);
    const struct tsi_call_input whole = tsi_call_whole(x);
    for (int a = 0; a < grid.ndim; a++) {
        if (a == axis || x->grid.axis[a].size == 1) {
            grid.axis[a] = tsi_axis_regular(x->grid.axis[a].size, whole.axis[a].extent);
            input.axis[a] = whole.axis[a];
        }
    }
    input.array = tsi_array_rechunk(x, &grid);
    return input;
}

tess_array *
tsi_batch_step(struct tsi_builder *builder, const struct tsi_batch *batch, struct tsi_step step,
               int64_t length)
{
    struct tsi_grid grid;
    struct tsi_call_input *inputs = tsi_builder_alloc(builder, batch->count, sizeof *inputs);
    if (inputs == NULL || !tsi_builder_operands(builder, batch->operands, batch->count) ||
        !find_grid(builder, batch, &grid)) {
        return builder->failed;
    }
    for (int i = 0; i < batch->count; i++) {
        inputs[i] = read_series(batch->operands[i], grid, batch->axis);
    }
    grid.axis[batch->axis] = tsi_axis_regular(length, tsi_number_larger(length, 1));
    step.grid = &grid;
    step.dtype = TESS_F64;
    return tsi_step_make(step, inputs, batch->count);
}

tess_array *
tsi_batch_step_parts(struct tsi_builder *builder, const struct tsi_batch *batch,
                     struct tsi_step step, const struct tsi_grid *grid, int64_t length)
{
    struct tsi_call_input *inputs = tsi_builder_alloc(builder, batch->count, sizeof *inputs);
    if (inputs == NULL) {
        return builder->failed;
    }
    for (int i = 0; i < batch->count; i++) {
        inputs[i] = read_series(batch->operands[i], *grid, -1);
        inputs[i].axis[batch->axis].by_chunks = true;
    }
    struct tsi_grid result = *grid;
    result.axis[batch->axis] = tsi_axis_regular(grid->axis[batch->axis].count * length, length);
    step.grid = &result;
    step.dtype = TESS_F64;
    return tsi_step_make(step, inputs, batch->count);
}
