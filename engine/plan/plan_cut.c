// SPDX-License-Identifier: Apache-2.0
//
// How an array is cut for the tasks that write it to a file or to the caller's memory.
//
// In a file in C order the rows of a chunk are apart, unless the chunk has all of every axis behind
// the first. Writing short spans costs several times what the bytes cost, and leaves them in as
// many small pieces in the system's cache, from where they are read, and mapped, more slowly. So
// chunks that are neighbours along the last axes become one part, as many as make a span of
// SPAN_BYTES; in turn the part has fewer of the outer axes, so that it is no larger than a chunk,
// or PART_BYTES. Each chunk is then read by several tasks, and a task reads several chunks.

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/plan/plan_build.h"

#define SPAN_BYTES ((uint64_t)tsi_threshold(256 << 10))
#define PART_BYTES ((uint64_t)tsi_threshold(1 << 20))
#define PARTS_LOOKED_AT 1024

tess_status
tsi_plan_coarsen(struct tsi_plan_builder *builder, const struct tsi_axis *axis, int64_t every,
                 struct tsi_axis *coarse)
{
    if (every >= axis->count) {
        *coarse = tsi_axis_regular(axis->size, TESS_WHOLE_AXIS);
        return TESS_OK;
    }
    if (axis->bounds == NULL) {
        *coarse = tsi_axis_shifted(axis->size, axis->first + (every - 1) * axis->step,
                                   every * axis->step);
        return TESS_OK;
    }
    const int64_t count = (axis->count + every - 1) / every;
    int64_t *sizes = tsi_calloc((size_t)count, sizeof *sizes);
    if (sizes == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (int64_t i = 0; i < count; i++) {
        const int64_t end = (i + 1) * every < axis->count ? (i + 1) * every : axis->count;
        sizes[i] = tsi_axis_start(axis, end) - tsi_axis_start(axis, i * every);
    }
    const tess_status status = tsi_axis_from_sizes(&builder->program->arena, axis->size, sizes,
                                                   count, coarse, builder->error);
    tsi_free(sizes);
    return status;
}

// The cut of `axis` without its empty chunks: nothing waits for those, so they must not be there.
static tess_status
drop_empty_chunks(struct tsi_plan_builder *builder, const struct tsi_axis *axis,
                  struct tsi_axis *dense)
{
    *dense = *axis;
    if (axis->bounds == NULL || axis->size == 0) {
        return TESS_OK;
    }
    int64_t *sizes = tsi_calloc((size_t)axis->count, sizeof *sizes);
    int64_t count = 0;
    if (sizes == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (int64_t i = 0; i < axis->count; i++) {
        sizes[count] = tsi_axis_chunk_size(axis, i);
        count += sizes[count] > 0 ? 1 : 0;
    }
    const tess_status status = tsi_axis_from_sizes(&builder->program->arena, axis->size, sizes,
                                                   count, dense, builder->error);
    tsi_free(sizes);
    return status;
}

tess_status
tsi_plan_cut(struct tsi_plan_builder *builder, const struct tsi_grid *own, struct tsi_grid *grid)
{
    const bool is_empty = tsi_grid_element_count(own) == 0;
    tess_status status = TESS_OK;
    grid->ndim = own->ndim;
    for (int a = 0; a < grid->ndim && status == TESS_OK; a++) {
        const struct tsi_axis *axis = &own->axis[a];
        if (is_empty) {
            grid->axis[a] = tsi_axis_regular(axis->size, TESS_WHOLE_AXIS);
        } else {
            status = drop_empty_chunks(builder, axis, &grid->axis[a]);
        }
    }
    return status;
}

// The last axis along which the grid is cut, and how many bytes of a chunk lie side by side in a
// file; -1 if it is not cut.
static int
find_cut(const struct tsi_grid *grid, size_t element_bytes, uint64_t *span)
{
    int axis = grid->ndim - 1;
    *span = element_bytes;
    while (axis >= 0 && grid->axis[axis].count == 1) {
        *span = tsi_saturate_multiply(*span, (uint64_t)grid->axis[axis--].size);
    }
    if (axis >= 0) {
        *span = tsi_saturate_multiply(*span, (uint64_t)tsi_axis_chunk_size_max(&grid->axis[axis]));
    }
    return axis;
}

// Puts neighbours together, from the last axis on, until spans have `least` bytes or `most` chunks
// are one. `*first` is the first axis along which any were; the number of axes if none.
static tess_status
merge(struct tsi_plan_builder *builder, size_t element_bytes, uint64_t least, uint64_t most,
      struct tsi_grid *grid, int *first)
{
    uint64_t span = 0;
    uint64_t merged = 1;
    int axis = find_cut(grid, element_bytes, &span);
    *first = grid->ndim;
    while (axis >= 0 && span > 0 && span < least) {
        const struct tsi_axis whole = grid->axis[axis];
        uint64_t every = (least + span - 1) / span;
        every = every < (uint64_t)whole.count ? every : (uint64_t)whole.count;
        every = every < most / merged ? every : most / merged;
        if (every < 2) {
            return TESS_OK;
        }
        const tess_status status =
            tsi_plan_coarsen(builder, &whole, (int64_t)every, &grid->axis[axis]);
        if (status != TESS_OK || every < (uint64_t)whole.count) {
            *first = axis;
            return status;
        }
        *first = axis;
        merged *= every;
        axis = find_cut(grid, element_bytes, &span);
    }
    return TESS_OK;
}

// A divisor of `size` not far below `most`, so that no part goes across the boundary of a chunk;
// `most` if none is found.
static int64_t
even_part(int64_t size, int64_t most)
{
    const int64_t least = most / 2 > most - PARTS_LOOKED_AT ? most / 2 : most - PARTS_LOOKED_AT;
    for (int64_t part = most; part > least; part--) {
        if (size % part == 0) {
            return part;
        }
    }
    return most;
}

// Makes parts of at most `most` bytes by cutting the axes before `end`, the first one first.
static void
cut_outer(struct tsi_grid *grid, size_t element_bytes, int end, uint64_t most)
{
    for (int i = 0; i < end; i++) {
        const uint64_t bytes =
            tsi_saturate_multiply((uint64_t)tsi_grid_chunk_elements_max(grid), element_bytes);
        const int64_t size = tsi_axis_chunk_size_max(&grid->axis[i]);
        if (bytes <= most) {
            return;
        }
        const uint64_t parts = 1 + (bytes - 1) / most;
        const int64_t fewer = parts < (uint64_t)size ? size / (int64_t)parts : 1;
        grid->axis[i] = tsi_axis_regular(grid->axis[i].size, even_part(size, fewer));
    }
}

tess_status
tsi_plan_widen(struct tsi_plan_builder *builder, const struct tsi_grid *own, size_t element_bytes,
               const struct tsi_plan_room *room, struct tsi_grid *wide)
{
    const uint64_t chunk =
        tsi_saturate_multiply((uint64_t)tsi_grid_chunk_elements_max(own), element_bytes);
    const uint64_t part = room->bytes < PART_BYTES ? room->bytes : PART_BYTES;
    const uint64_t most = chunk > part ? chunk : part;
    // A span of this length, less one byte, and another one fit in a part.
    const uint64_t least = most / 2 < SPAN_BYTES ? most / 2 : SPAN_BYTES;
    int first = 0;
    *wide = *own;
    const tess_status status = merge(builder, element_bytes, least, room->chunks, wide, &first);
    if (status == TESS_OK && first < wide->ndim) {
        cut_outer(wide, element_bytes, first, most);
    }
    return status;
}

bool
tsi_plan_reads_in_place(const struct tsi_plan_builder *builder, const struct tess_array *array,
                        const struct tsi_chunk_op *op)
{
    bool does = array->session->is_local;
    for (int i = 0; i < op->input_count; i++) {
        does = does && builder->ops.items[op->inputs[i].op].work == TSI_WORK_FOREIGN;
    }
    return does;
}

static bool
has_transposed_input(const struct tsi_chunk_op *op)
{
    bool has = false;
    for (int i = 0; i < op->input_count; i++) {
        const struct tsi_index_map *map = &op->inputs[i].map;
        for (int a = 0; a < map->ndim - 1; a++) {
            has = has || map->axis[a].axis == op->loop.ndim - 1;
        }
    }
    return has;
}

struct input_bytes {
    uint64_t computed; // of all inputs that are not in the caller's memory
    uint64_t touched;  // of the chunks that one band reads, roughly
};

static struct input_bytes
measure_inputs(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    struct input_bytes bytes = {0};
    for (int i = 0; i < op->input_count; i++) {
        const struct tsi_chunk_op *source = &builder->ops.items[op->inputs[i].op];
        const uint64_t all = tsi_saturate_multiply((uint64_t)tsi_grid_element_count(&source->array),
                                                   tess_dtype_bytes((tess_dtype)source->dtype));
        const int64_t rows = source->array.ndim > 0 ? source->array.axis[0].count : 1;
        bytes.computed =
            tsi_saturate_add(bytes.computed, source->work == TSI_WORK_FOREIGN ? 0 : all);
        bytes.touched = tsi_saturate_add(bytes.touched, all / (uint64_t)tsi_number_larger(rows, 1));
    }
    return bytes;
}

static bool
reads_all(const struct tsi_chunk_op *op, const struct tsi_index_map *map,
          const struct tsi_grid *source)
{
    bool does = true;
    for (int a = 0; a < source->ndim && does; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        does = source->axis[a].count == 1 ||
               (rule->axis >= 0 && rule->offset == 0 && rule->stride == 1 &&
                op->loop.axis[rule->axis].size >= source->axis[a].size);
    }
    return does;
}

// Tiles of whole rows would have to be gathered from the chunks of the small computed inputs. Each
// of these becomes one chunk instead, by a move that takes the place of the operation.
static tess_status
join_small_inputs(struct tsi_plan_builder *builder, int *number)
{
    const struct tsi_chunk_op op = builder->ops.items[*number];
    tess_status status = TESS_OK;
    for (int i = 0; i < op.input_count && status == TESS_OK; i++) {
        const struct tsi_chunk_op *source = &builder->ops.items[op.inputs[i].op];
        struct tsi_grid whole = source->array;
        if (source->work == TSI_WORK_FOREIGN || source->work == TSI_WORK_FILE || whole.ndim == 0 ||
            whole.axis[whole.ndim - 1].count == 1 || !reads_all(&op, &op.inputs[i].map, &whole)) {
            continue;
        }
        for (int a = 0; a < whole.ndim; a++) {
            whole.axis[a] = tsi_axis_regular(whole.axis[a].size, TESS_WHOLE_AXIS);
        }
        if (!tsi_plan_move(&builder->program->arena, builder->ops.items, op.inputs[i].op, &whole,
                           &builder->ops.items[*number])) {
            return tsi_plan_nomem(builder);
        }
        op.inputs[i].op = (uint16_t)*number;
        *number = (int)builder->ops.count;
        status = tsi_plan_append(builder, &op);
    }
    return status;
}

// A large result is made in bands of whole rows if its own chunks are too few to keep the threads
// busy, or if their rows are short: memory copies one long span twice as fast as rows of 8 kB that
// lie apart. Transposes work in rectangles, and inputs must be copied if a band touches too much of
// them. These two get bands only if neighbouring chunks would otherwise share cache lines.
tess_status
tsi_plan_cut_result(struct tsi_plan_builder *builder, const struct tess_array *array, int *number)
{
    struct tsi_chunk_op *op = &builder->ops.items[*number];
    enum { BAND_BYTES = 4 << 20, BANDS_MIN = 4, ROW_BYTES_MIN = 64 << 10, SHARED_BYTES_MIN = 1024 };
    const int64_t bytes = (int64_t)tess_dtype_bytes(array->dtype);
    const int64_t bands = tsi_node_count(array) * bytes / tsi_threshold(BAND_BYTES);
    const struct input_bytes inputs = measure_inputs(builder, op);
    if (bands < BANDS_MIN || array->session->whole_bytes < (uint64_t)tsi_threshold(BAND_BYTES) ||
        !array->session->is_local || inputs.computed > (uint64_t)tsi_threshold(BAND_BYTES) / 4) {
        return TESS_OK;
    }
    int64_t row_bytes = bytes;
    for (int a = op->loop.ndim - 1; a >= 0; a--) {
        row_bytes *= tsi_axis_chunk_size_min(&op->loop.axis[a]);
        if (op->loop.axis[a].count > 1) {
            row_bytes = a > 0 ? row_bytes : tsi_threshold(ROW_BYTES_MIN);
            break;
        }
    }
    const bool is_costly = has_transposed_input(op) || inputs.touched > array->session->whole_bytes;
    const int64_t least =
        is_costly ? tsi_threshold(SHARED_BYTES_MIN) : tsi_threshold(ROW_BYTES_MIN);
    if (row_bytes >= least && tsi_grid_chunk_count(&op->loop) >= BANDS_MIN) {
        return TESS_OK;
    }
    int64_t room = tsi_threshold(BAND_BYTES) / bytes;
    for (int a = op->loop.ndim - 1; a >= 0; a--) {
        const int64_t size = op->loop.axis[a].size;
        const int64_t count = (size - 1) / tsi_number_larger(room, 1) + 1;
        op->loop.axis[a] = op->array.axis[a] = tsi_axis_regular(size, (size - 1) / count + 1);
        room /= size;
    }
    return join_small_inputs(builder, number);
}

tess_status
tsi_plan_split_axis(struct tsi_plan_builder *builder, struct tsi_axis *axis, int64_t pieces,
                    int64_t least)
{
    int64_t *sizes = tsi_calloc((size_t)(axis->count * pieces), sizeof *sizes);
    int64_t count = 0;
    if (sizes == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (int64_t i = 0; i < axis->count; i++) {
        const int64_t size = tsi_axis_chunk_size(axis, i);
        const int64_t own = tsi_number_larger(tsi_number_smaller(pieces, size / least), 1);
        for (int64_t k = 0; k < own; k++) {
            sizes[count++] = size / own + (k < size % own);
        }
    }
    const tess_status status = tsi_axis_from_sizes(&builder->program->arena, axis->size, sizes,
                                                   count, axis, builder->error);
    tsi_free(sizes);
    return status;
}
