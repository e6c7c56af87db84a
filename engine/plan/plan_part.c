// SPDX-License-Identifier: Apache-2.0
//
// What is read in part is cut first.
//
// A task needs the chunks that it reads as a whole, however little of them it uses: a row of an
// array that is cut into columns needs all columns. So where tasks use half or less of what they
// touch, a *move* stands between: a tile program of one load, cut at the boundaries of both sides,
// of whose parts each reader takes all. A chunk is cut as soon as it is there, and goes; each byte
// is moved about once. Chunks that one task may have whole stay whole, which saves the copy: moves
// change no bits, so they may depend on the memory of the workers (session.h: whole_bytes).
//
// Parts of a few bytes would cost more than they save, so the array is then shuffled (shuffle.h).
// A strided slice is first taken of each chunk by itself. Halos are cut off if a stencil would
// otherwise hold two large layers of chunks.
//
// Moves are put in when all operations are there, so the others know nothing of them.

#include <stdlib.h>

#include "engine/base/check.h"
#include "engine/base/compare.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/constructors/slice.h"
#include "engine/plan/moves.h"
#include "engine/plan/shuffle.h"

// A task that takes less than so many bytes of each of so many chunks is served by a shuffle, even
// if it could have them all.
#define PIECE_BYTES_MIN ((uint64_t)tsi_threshold(1024))
#define PIECES_MIN 256

// A task that would hold more than this for a strided slice gets only the selected elements.
#define STRIDED_BYTES_MAX tsi_threshold(2 << 20)

// Between hosts, that is so for all chunks of this size.
#define FETCHED_BYTES_MIN tsi_threshold(32 << 10)

// A task may read this many times `whole_bytes` of the caller's memory in place.
#define IN_PLACE_FACTOR 3

// Boundaries of one axis.
#define BOUNDS_LOOKED_AT_MAX (INT64_C(1) << 20)

struct parting {
    struct tsi_moves moves;
    const struct tsi_plan_parts *given;
};

// Where loop index `at` stands on a source axis, as a boundary between elements: what the loop
// chunks on both sides of it use lies on both sides of it there.
static int64_t
boundary_at(const struct tsi_map_axis *rule, int64_t at)
{
    return rule->offset + rule->stride * at + (rule->stride < 0 ? -rule->stride : 0);
}

// Elements that a loop chunk uses at most of source axis `source`, and how many the chunks have
// that it touches for that.
static void
measure_axis(const struct tsi_map_axis *rule, const struct tsi_grid *loop,
             const struct tsi_axis *source, int64_t *used, int64_t *touched)
{
    const int64_t chunk = tsi_axis_chunk_size_max(source);
    const int64_t indices = rule->axis < 0 ? 1 : tsi_axis_chunk_size_max(&loop->axis[rule->axis]);
    const int64_t stride = rule->stride < 0 ? -rule->stride : rule->stride;
    const int64_t apart = tsi_saturate_multiply_i64(indices > 0 ? indices - 1 : 0, stride);
    const int64_t span = apart > INT64_MAX - rule->extent ? INT64_MAX : apart + rule->extent;
    *used = span < source->size ? span : source->size;
    if (chunk == 0 || tsi_map_axis_touches_one(rule, loop, source)) {
        *touched = chunk;
        return;
    }
    const int64_t chunks = (*used - 1) / chunk + 2;
    const int64_t all = tsi_saturate_multiply_i64(chunks, chunk);
    *touched = all < source->size ? all : source->size;
}

// Bytes that a task has to have of an input, and whether it uses half of them or less.
static int64_t
measure_input(const struct tsi_grid *loop, const struct tsi_chunk_op *source,
              const struct tsi_index_map *map, bool *in_part)
{
    int64_t used = (int64_t)tess_dtype_bytes((tess_dtype)source->dtype);
    int64_t touched = used;
    for (int a = 0; a < map->ndim; a++) {
        int64_t axis_used = 0;
        int64_t axis_touched = 0;
        measure_axis(&map->axis[a], loop, &source->array.axis[a], &axis_used, &axis_touched);
        used = tsi_saturate_multiply_i64(used, axis_used);
        touched = tsi_saturate_multiply_i64(touched, axis_touched);
    }
    *in_part = source->work != TSI_WORK_FILE && used <= touched / 2;
    return touched;
}

// Sizes of the chunks between `count` boundaries in any order, in their place; how many there are.
static int64_t
bounds_to_sizes(int64_t *bounds, int64_t count, int64_t size)
{
    int64_t sizes = 0;
    int64_t last = 0;
    qsort(bounds, (size_t)count, sizeof *bounds, tsi_compare_i64);
    for (int64_t i = 0; i < count; i++) {
        if (bounds[i] > last && bounds[i] <= size) {
            const int64_t next = bounds[i];
            bounds[sizes++] = next - last;
            last = next;
        }
    }
    return sizes;
}

static bool
has_halo(const struct tsi_map_axis *rule)
{
    return rule->axis >= 0 && !rule->by_chunks && rule->stride == 1 && rule->extent > 1;
}

// `axis` cut at its own boundaries and at those that the loop has there by `rule`.
static tess_status
cut_axis(struct tsi_plan_builder *builder, const struct tsi_axis *axis,
         const struct tsi_map_axis *rule, const struct tsi_grid *loop, struct tsi_axis *cut)
{
    const struct tsi_axis *const other = rule->axis < 0 ? NULL : &loop->axis[rule->axis];
    const int64_t others = other == NULL ? 1 : other->count;
    *cut = *axis;
    if (axis->size == 0 || axis->count > BOUNDS_LOOKED_AT_MAX || others > BOUNDS_LOOKED_AT_MAX) {
        return TESS_OK;
    }
    int64_t *const bounds = tsi_calloc((size_t)(axis->count + 2 * others + 4), sizeof *bounds);
    if (bounds == NULL) {
        return tsi_plan_nomem(builder);
    }
    int64_t count = 0;
    for (int64_t i = 1; i <= axis->count; i++) {
        bounds[count++] = tsi_axis_start(axis, i);
    }
    for (int64_t i = 0; other != NULL && i <= others; i++) {
        bounds[count++] = boundary_at(rule, tsi_axis_start(other, i));
        if (has_halo(rule)) {
            bounds[count] = bounds[count - 1] + rule->extent - 1;
            count++;
        }
    }
    if (other == NULL) {
        bounds[count++] = rule->offset;
        bounds[count++] = rule->offset + rule->extent;
    }
    count = bounds_to_sizes(bounds, count, axis->size);
    const tess_status status = tsi_axis_from_sizes(&builder->program->arena, axis->size, bounds,
                                                   count, cut, builder->error);
    tsi_free(bounds);
    return status;
}

// The source's grid, cut where chunks of the loop begin and end as well.
static tess_status
cut_for_reader(struct tsi_plan_builder *builder, const struct tsi_grid *source,
               const struct tsi_index_map *map, const struct tsi_grid *loop, struct tsi_grid *parts)
{
    tess_status status = TESS_OK;
    parts->ndim = source->ndim;
    for (int a = 0; a < source->ndim && status == TESS_OK; a++) {
        status = cut_axis(builder, &source->axis[a], &map->axis[a], loop, &parts->axis[a]);
    }
    return status;
}

static int64_t
chunk_bytes(const struct tsi_grid *grid, uint8_t dtype)
{
    return tsi_saturate_multiply_i64(tsi_grid_chunk_elements_max(grid),
                                     (int64_t)tess_dtype_bytes((tess_dtype)dtype));
}

static bool
are_parts_small(const struct parting *parting, const struct tsi_grid *parts,
                const struct tsi_chunk_op *source)
{
    const int64_t part = chunk_bytes(parts, source->dtype);
    const int64_t whole = chunk_bytes(&source->array, source->dtype);
    return part < tsi_number_smaller(whole, (int64_t)parting->given->part_bytes) ||
           (part > 0 && whole / part > INT64_C(4) * TSI_SHUFFLE_FAN_OUT);
}

// Lets a tile program read an array of only the elements that it uses, if these are few.
static tess_status
add_selection(struct parting *parting, const struct tsi_chunk_op *reader, struct tsi_input *input)
{
    struct tsi_plan_builder *builder = parting->moves.builder;
    const struct tsi_grid *source = &parting->moves.ops.items[input->op].array;
    struct tsi_grid grid = *source;
    struct tsi_index_map selection = tsi_index_map_identity(source);
    struct tsi_index_map rest = input->map;
    tess_status status = TESS_OK;
    for (int a = 0; a < grid.ndim && status == TESS_OK; a++) {
        struct tsi_map_axis *rule = &rest.axis[a];
        const int64_t stride = rule->axis < 0 ? 0 : rule->stride;
        const int64_t count = stride == 0 ? 1 : reader->loop.axis[rule->axis].size;
        const int64_t step = tsi_number_larger(llabs(stride), 1);
        const int64_t start = rule->offset + (stride < 0 ? (count - 1) * stride : 0);
        if (reader->work != TSI_WORK_TILE || count == 0 || start < 0 ||
            start + (count - 1) * step >= source->axis[a].size) {
            return TESS_OK;
        }
        status = tsi_slice_axis(&builder->program->arena, &source->axis[a], start, count, step,
                                &grid.axis[a], builder->error);
        selection.axis[a].offset = start;
        selection.axis[a].stride = step;
        rule->offset = stride < 0 ? count - 1 : 0;
        rule->stride = rule->axis < 0 ? rule->stride : stride / step;
    }
    if (status != TESS_OK ||
        tsi_grid_chunk_elements_max(&grid) > tsi_grid_chunk_elements_max(source) / 3 * 2) {
        return status;
    }
    input->map = rest;
    return tsi_moves_add_mapped(&parting->moves, &grid, &selection, &input->op);
}

// The source of `input` with one chunk for what each task of the reader takes.
static tess_status
cut_as_read(const struct parting *parting, const struct tsi_chunk_op *reader,
            const struct tsi_input *input, struct tsi_grid *grid)
{
    struct tsi_grid whole = parting->moves.ops.items[input->op].array;
    for (int a = 0; a < whole.ndim; a++) {
        whole.axis[a] = tsi_axis_regular(whole.axis[a].size, TESS_WHOLE_AXIS);
    }
    return cut_for_reader(parting->moves.builder, &whole, &input->map, &reader->loop, grid);
}

// Joins many small chunks once, if many tasks would each read them all, as after a shuffle.
static tess_status
join_broadcast(struct parting *parting, const struct tsi_chunk_op *reader, struct tsi_input *input)
{
    enum { MANY = 16 };
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    const int64_t chunk = chunk_bytes(&source->array, source->dtype);
    bool in_part = false;
    const int64_t touched = measure_input(&reader->loop, source, &input->map, &in_part);
    if (reader->work != TSI_WORK_TILE || in_part || chunk == 0 || touched / chunk < MANY ||
        (uint64_t)chunk >= parting->given->part_bytes ||
        tsi_grid_element_count(&reader->loop) / MANY < tsi_grid_element_count(&source->array)) {
        return TESS_OK;
    }
    struct tsi_grid joined;
    const tess_status status = cut_as_read(parting, reader, input, &joined);
    return status == TESS_OK && chunk_bytes(&joined, source->dtype) <= touched
               ? tsi_moves_add(&parting->moves, &joined, &input->op)
               : status;
}

static tess_status
add_shuffle(struct parting *parting, const struct tsi_chunk_op *reader,
            const struct tsi_grid *pieces, struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    struct tsi_grid readers;
    struct tsi_shuffle shuffle = {&source->array,
                                  &readers,
                                  pieces,
                                  .element_bytes = tess_dtype_bytes((tess_dtype)source->dtype),
                                  .part_bytes = parting->given->part_bytes,
                                  .room_bytes = parting->given->room_bytes};
    tess_status status = cut_as_read(parting, reader, input, &readers);
    for (int a = 0; a < pieces->ndim; a++) {
        int64_t touched = 0;
        measure_axis(&input->map.axis[a], &reader->loop, &pieces->axis[a], &shuffle.read_lengths[a],
                     &touched);
    }
    struct tsi_grid grids[TSI_SHUFFLE_GRIDS_MAX];
    int count = 0;
    status = status == TESS_OK ? tsi_shuffle_plan(parting->moves.builder, &shuffle, grids, &count)
                               : status;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = tsi_moves_add(&parting->moves, &grids[i], &input->op);
    }
    return status;
}

// Puts moves between `input`, which names an operation of the new list, and its reader.
static tess_status
part_input(struct parting *parting, const struct tsi_chunk_op *reader, struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    struct tsi_grid parts;
    const tess_status status =
        cut_for_reader(parting->moves.builder, &source->array, &input->map, &reader->loop, &parts);
    if (status != TESS_OK || tsi_grid_equal(&parts, &source->array)) {
        return status;
    }
    if (!are_parts_small(parting, &parts, source)) {
        return tsi_moves_add(&parting->moves, &parts, &input->op);
    }
    // A product adds up chunk by chunk along its inner axis, so there no other chunks may do.
    return reader->work != TSI_WORK_MATMUL ? add_shuffle(parting, reader, &parts, input) : TESS_OK;
}

static bool
has_layers(const struct tsi_index_map *map, const struct tsi_grid *grid, int axis)
{
    return has_halo(&map->axis[axis]) && grid->axis[axis].count > 2;
}

// Tasks go in C order, so a chunk waits for its neighbours along the first axis that has a halo.
// With its halos cut off, it waits only for the next layer of chunks, and not for two. If another
// such axis has many more layers, the planner will let that one be the slowest (leaders.h).
static tess_status
part_halos(struct parting *parting, const struct tsi_chunk_op *reader, struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    struct tsi_grid parts = source->array;
    int first = 0;
    while (first < parts.ndim && !has_layers(&input->map, &parts, first)) {
        first++;
    }
    if (first == parts.ndim || reader->work != TSI_WORK_CALL || !tsi_chunk_op_is_computed(source)) {
        return TESS_OK;
    }
    int axis = first;
    uint64_t layer_bytes = tsi_chunk_op_bytes_max(source);
    for (int a = first + 1; a < parts.ndim; a++) {
        layer_bytes = tsi_saturate_multiply(layer_bytes, (uint64_t)parts.axis[a].count);
        if (first == 0 && has_layers(&input->map, &parts, a) &&
            parts.axis[a].count >= 2 * parts.axis[axis].count) {
            axis = a;
        }
    }
    if (layer_bytes / 2 <= parting->given->room_bytes ||
        input->map.axis[axis].extent > tsi_axis_chunk_size_max(&parts.axis[axis]) / 2) {
        return TESS_OK;
    }
    const tess_status status = cut_axis(parting->moves.builder, &source->array.axis[axis],
                                        &input->map.axis[axis], &reader->loop, &parts.axis[axis]);
    return status == TESS_OK ? tsi_moves_add(&parting->moves, &parts, &input->op) : status;
}

// Whether the chunks of an input may be cut otherwise than they are, to some use. Not so where a
// call counts them, joins them, or reads its neighbours' elements too.
static bool
reads_elements(const struct tsi_chunk_op *op, const struct tsi_index_map *map)
{
    if (op->work != TSI_WORK_CALL) {
        return op->work == TSI_WORK_TILE || op->work == TSI_WORK_MATMUL;
    }
    if (op->call.builtin == TSI_BUILTIN_PASS ? op->input_count > 1
                                             : op->call.builtin != TSI_BUILTIN_NONE) {
        return false;
    }
    for (int a = 0; a < map->ndim; a++) {
        const struct tsi_map_axis *const rule = &map->axis[a];
        if (rule->by_chunks || (rule->axis >= 0 && rule->stride != rule->extent)) {
            return false;
        }
    }
    return true;
}

// A local session reads the caller's memory where it is, so cutting it saves nothing. But what a
// task touches of it counts against the memory limit, and must be cut if it would not fit.
static bool
fits_in_place(const struct parting *parting, const struct tsi_chunk_op *reader)
{
    uint64_t bytes = 0;
    for (int i = 0; i < reader->input_count; i++) {
        const struct tsi_input *const input = &reader->inputs[i];
        const struct tsi_chunk_op *const source =
            &parting->moves.ops.items[parting->moves.place[input->op]];
        bool in_part = false;
        if (source->work == TSI_WORK_FOREIGN && reads_elements(reader, &input->map)) {
            bytes = tsi_saturate_add(
                bytes, (uint64_t)measure_input(&reader->loop, source, &input->map, &in_part));
        }
    }
    return bytes / IN_PLACE_FACTOR <= parting->given->whole_bytes;
}

static bool
has_strides(const struct tsi_index_map *map)
{
    for (int a = 0; a < map->ndim; a++) {
        if (map->axis[a].axis >= 0 && llabs(map->axis[a].stride) > 1) {
            return true;
        }
    }
    return false;
}

// Whether a task holds several computed chunks for a strided slice, or more than it may for any.
static bool
needs_selection(const struct parting *parting, const struct tsi_chunk_op *reader,
                const struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    bool in_part = false;
    const int64_t touched = measure_input(&reader->loop, source, &input->map, &in_part);
    const bool is_large =
        tsi_chunk_op_is_computed(source) && touched > STRIDED_BYTES_MAX &&
        tsi_grid_chunk_count(&reader->loop) <= tsi_grid_chunk_count(&source->array) / 4;
    return source->work != TSI_WORK_FILE && touched > chunk_bytes(&source->array, source->dtype) &&
           ((has_strides(&input->map) && is_large) ||
            (uint64_t)touched > parting->given->whole_bytes);
}

// An excerpt has no gaps, so a task that may fetch a strided slice would get all that lies between.
static bool
fetches_gaps(const struct parting *parting, const struct tsi_chunk_op *reader,
             const struct tsi_input *input)
{
    const struct tsi_chunk_op *source = &parting->moves.ops.items[input->op];
    const int64_t chunk = chunk_bytes(&source->array, source->dtype);
    bool in_part = false;
    return parting->given->is_apart && has_strides(&input->map) && chunk >= FETCHED_BYTES_MIN &&
           (tsi_chunk_op_is_computed(source) || source->work == TSI_WORK_KEPT) &&
           (reader->input_count > 1 ||
            measure_input(&reader->loop, source, &input->map, &in_part) > chunk);
}

static bool
has_tiny_pieces(const struct tsi_chunk_op *reader, const struct tsi_chunk_op *source,
                int64_t touched)
{
    const int64_t fan_in =
        touched / tsi_number_larger(chunk_bytes(&source->array, source->dtype), 1);
    const int64_t pieces = tsi_saturate_multiply_i64(fan_in, tsi_grid_chunk_count(&reader->loop));
    return fan_in >= PIECES_MIN &&
           tsi_chunk_op_array_bytes(source) / (uint64_t)pieces < PIECE_BYTES_MIN;
}

// Appends `reader` to the new list, with moves before it where they pay.
static tess_status
part_reader(struct parting *parting, const struct tsi_chunk_op *reader,
            const struct tsi_plan_parts *parts)
{
    struct tsi_chunk_op copy = *reader;
    bool in_part[TSI_OP_INPUTS_MAX] = {false};
    int64_t bytes = 0;
    const bool is_in_place = parts->is_local && fits_in_place(parting, reader);
    bool is_scattered = false;
    tess_status status = TESS_OK;
    for (int i = 0; i < copy.input_count && status == TESS_OK; i++) {
        struct tsi_input *const input = &copy.inputs[i];
        input->op = parting->moves.place[input->op];
        TSI_CHECK(input->op < parting->moves.ops.count && parting->moves.ops.items != NULL);
        if (parting->moves.ops.items[input->op].work == TSI_WORK_FOREIGN && is_in_place) {
            continue;
        }
        if (!reads_elements(&copy, &input->map)) {
            status = part_halos(parting, &copy, input);
            continue;
        }
        status = needs_selection(parting, &copy, input) || fetches_gaps(parting, &copy, input)
                     ? add_selection(parting, &copy, input)
                     : join_broadcast(parting, &copy, input);
        const struct tsi_chunk_op *const source = &parting->moves.ops.items[input->op];
        const int64_t touched = measure_input(&copy.loop, source, &input->map, &in_part[i]);
        bytes = bytes > INT64_MAX - touched ? INT64_MAX : bytes + touched;
        is_scattered = is_scattered || (in_part[i] && has_tiny_pieces(&copy, source, touched));
    }
    for (int i = 0; i < copy.input_count && status == TESS_OK; i++) {
        if (in_part[i] && (is_scattered || (uint64_t)bytes > parts->whole_bytes)) {
            status = part_input(parting, &copy, &copy.inputs[i]);
        }
    }
    return status == TESS_OK ? tsi_moves_append(&parting->moves, &copy) : status;
}

// Whether no task can touch more than `most` bytes or many chunks, even if it read whole arrays.
static bool
are_all_small(const struct tsi_plan_builder *builder, uint64_t most)
{
    bool are = true;
    for (size_t i = 0; i < builder->ops.count && are; i++) {
        const struct tsi_grid *array = &builder->ops.items[i].array;
        const uint64_t elements = (uint64_t)tsi_grid_element_count(array);
        are = elements <= most / TSI_OP_INPUTS_MAX / sizeof(double) &&
              tsi_grid_chunk_count(array) < PIECES_MIN;
    }
    return are;
}

tess_status
tsi_plan_part(struct tsi_plan_builder *builder, const struct tsi_plan_parts *parts, uint16_t *ops,
              int count)
{
    if (parts->whole_bytes == UINT64_MAX || are_all_small(builder, parts->whole_bytes)) {
        return TESS_OK;
    }
    struct parting parting = {.given = parts};
    tess_status status = tsi_moves_begin(&parting.moves, builder);
    for (size_t i = 0; i < builder->ops.count && status == TESS_OK; i++) {
        status = part_reader(&parting, &builder->ops.items[i], parts);
        parting.moves.place[i] = (uint16_t)(parting.moves.ops.count - 1);
    }
    return tsi_moves_end(&parting.moves, status, ops, count);
}
