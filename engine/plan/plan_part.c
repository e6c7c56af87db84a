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
// Parts of a few bytes would cost more than what they save. Where they would be small, each is cut
// out of several neighbouring chunks at once. If one task may not have so many, an array goes in
// between whose chunks are, along each axis, between those of both sides, as large as session.h:
// between_bytes allows; its bytes are moved twice, by parts that are larger (rechunker's algorithm
// does the same for arrays in stores). Each part is a task, so for arrays of terabytes both sizes
// grow, as far as the memory allows.
//
// Moves are put in when all operations are there, so the others know nothing of them.

#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/compare.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/plan/plan_build.h"
#include "engine/program/move.h"

// Parts of one chunk, so that those who wait for it can be gone through.
#define PARTS_MAX 4096

// Parts of one array, beyond which it pays to move its bytes twice. Parts then grow by a factor
// more, since there are two rounds of them.
#define ARRAY_PARTS_MAX (INT64_C(1) << 24)
#define GROWTH 16

// A task may read this many times `whole_bytes` of the caller's memory in place.
#define IN_PLACE_FACTOR 3

// Boundaries of one axis.
#define BOUNDS_LOOKED_AT_MAX (INT64_C(1) << 20)

// The operations with the moves between them, and where each of the old ones is.
struct parting {
    struct tsi_plan_builder *builder;
    const struct tsi_plan_parts *given;
    uint64_t whole_bytes;  // that a task may have of chunks that it uses in part
    int64_t part_bytes;    // that a part of the current input should have
    int64_t between_bytes; // that a chunk between may have, likewise
    TSI_VEC(struct tsi_chunk_op) ops;
    uint16_t *place;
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
    int64_t *const bounds = tsi_calloc((size_t)(axis->count + others + 3), sizeof *bounds);
    if (bounds == NULL) {
        return tsi_plan_nomem(builder);
    }
    int64_t count = 0;
    for (int64_t i = 1; i <= axis->count; i++) {
        bounds[count++] = tsi_axis_start(axis, i);
    }
    for (int64_t i = 0; other != NULL && i <= others; i++) {
        bounds[count++] = boundary_at(rule, tsi_axis_start(other, i));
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

// Sets the sizes to aim at for a source that would be cut into `parts`.
static void
choose_sizes(struct parting *parting, const struct tsi_chunk_op *source,
             const struct tsi_grid *parts)
{
    const struct tsi_plan_parts *given = parting->given;
    const int64_t whole = chunk_bytes(&source->array, source->dtype);
    const int64_t all = tsi_saturate_multiply_i64(whole, tsi_grid_chunk_count(&source->array));
    const uint64_t least =
        tsi_number_larger_u64((uint64_t)all / ARRAY_PARTS_MAX, (uint64_t)whole / PARTS_MAX);
    parting->part_bytes = (int64_t)given->part_bytes;
    parting->between_bytes = (int64_t)given->between_bytes;
    if (least > given->part_bytes && (uint64_t)chunk_bytes(parts, source->dtype) < least) {
        parting->part_bytes = (int64_t)least * GROWTH;
        parting->between_bytes = (int64_t)tsi_number_larger_u64(
            given->between_bytes, tsi_number_smaller_u64(given->room_bytes, (uint64_t)whole));
    }
}

static bool
are_parts_small(const struct parting *parting, const struct tsi_grid *parts,
                const struct tsi_chunk_op *source)
{
    const int64_t part = chunk_bytes(parts, source->dtype);
    const int64_t whole = chunk_bytes(&source->array, source->dtype);
    return part < (whole < parting->part_bytes ? whole : parting->part_bytes) ||
           (part > 0 && whole / part > PARTS_MAX);
}

// Chunks between those of the source and of its reader: `parts` put together, along the axes on
// which the source is cut no further until what the reader takes of one is large enough, and along
// the others until what a chunk of the source gives to one is; not along those `for_one` reader.
static tess_status
choose_between(const struct parting *parting, const struct tsi_chunk_op *source,
               const struct tsi_grid *parts, bool for_one, struct tsi_grid *between)
{
    const int64_t part = chunk_bytes(parts, source->dtype);
    int64_t every[TESS_NDIM_MAX];
    int64_t grown[2] = {1, 1}; // parts in a chunk, along the one kind of axes and the other
    bool grows = true;
    for (int a = 0; a < parts->ndim; a++) {
        every[a] = 1;
    }
    while (grows) {
        grows = false;
        for (int a = 0; a < parts->ndim; a++) {
            const int kind = parts->axis[a].count > source->array.axis[a].count;
            const int64_t all = 2 * grown[0] * grown[1];
            if (!(for_one && kind == 1) && every[a] < parts->axis[a].count &&
                part * grown[kind] < parting->part_bytes &&
                tsi_saturate_multiply_i64(part, all) <= parting->between_bytes) {
                every[a] *= 2;
                grown[kind] *= 2;
                grows = true;
            }
        }
    }
    tess_status status = TESS_OK;
    between->ndim = parts->ndim;
    for (int a = 0; a < parts->ndim && status == TESS_OK; a++) {
        status = tsi_plan_coarsen(parting->builder, &parts->axis[a], every[a], &between->axis[a]);
    }
    return status;
}

bool
tsi_plan_move(struct tsi_arena *arena, const struct tsi_chunk_op *ops, int source,
              const struct tsi_grid *grid, struct tsi_chunk_op *move)
{
    const struct tsi_input input = {.op = (uint16_t)source, .map = tsi_index_map_identity(grid)};
    const struct tsi_tile_instruction load = {.code = TSI_TILE_LOAD, .dtype = ops[source].dtype};
    *move = (struct tsi_chunk_op){
        .work = TSI_WORK_TILE,
        .dtype = ops[source].dtype,
        .input_count = 1,
        .inputs = tsi_arena_copy(arena, &input, sizeof input),
        .label = "move",
        .site = ops[source].site,
        .tile = {.instruction_count = 1,
                 .register_count = 1,
                 .instructions = tsi_arena_copy(arena, &load, sizeof load),
                 .sink = TSI_SINK_STORE},
    };
    return move->inputs != NULL && move->tile.instructions != NULL &&
           tsi_grid_copy(arena, grid, &move->loop) && tsi_grid_copy(arena, grid, &move->array);
}

// An operation with the elements of operation `source` of the new list, cut as `grid` says; one
// that is there already is taken.
static tess_status
add_move(struct parting *parting, int source, const struct tsi_grid *grid, int *op)
{
    struct tsi_plan_builder *const builder = parting->builder;
    struct tsi_arena *const arena = &builder->program->arena;
    for (size_t i = (size_t)source + 1; i < parting->ops.count; i++) {
        const struct tsi_chunk_op *const other = &parting->ops.items[i];
        if (tsi_chunk_op_is_move(other) && other->inputs[0].op == source &&
            tsi_index_map_is_identity(&other->inputs[0].map) &&
            tsi_grid_equal(&other->array, grid)) {
            *op = (int)i;
            return TESS_OK;
        }
    }
    const struct tsi_chunk_op from = parting->ops.items[source];
    struct tsi_chunk_op move;
    if (parting->ops.count >= TSI_PROGRAM_OPS_MAX) {
        return tsi_error_set(builder->error, TESS_ELIMIT,
                             "%s: the expression needs more than %d chunk operations", from.label,
                             TSI_PROGRAM_OPS_MAX);
    }
    if (!tsi_plan_move(arena, parting->ops.items, source, grid, &move) ||
        !tsi_vec_push(&parting->ops, move)) {
        return tsi_plan_nomem(builder);
    }
    *op = (int)parting->ops.count - 1;
    return TESS_OK;
}

// Cuts the chunks of operation `*op` for the tasks of `loop`, if one would have more than `most`
// bytes of them.
static tess_status
cut_if_large(struct parting *parting, const struct tsi_grid *loop, const struct tsi_index_map *map,
             uint64_t most, int *op)
{
    const struct tsi_chunk_op *const source = &parting->ops.items[*op];
    struct tsi_grid parts;
    bool in_part = false;
    if ((uint64_t)measure_input(loop, source, map, &in_part) <= most) {
        return TESS_OK;
    }
    const tess_status status = cut_for_reader(parting->builder, &source->array, map, loop, &parts);
    return status != TESS_OK || tsi_grid_equal(&parts, &source->array)
               ? status
               : add_move(parting, *op, &parts, op);
}

// Puts an array between operation `*op`, whose chunks would be cut into small `parts`, and its
// reader.
static tess_status
add_between(struct parting *parting, const struct tsi_chunk_op *reader,
            const struct tsi_index_map *map, const struct tsi_grid *parts, int *op)
{
    const struct tsi_index_map identity = tsi_index_map_identity(parts);
    const uint64_t most = parting->whole_bytes;
    struct tsi_grid between;
    const struct tsi_chunk_op *const source = &parting->ops.items[*op];
    bool in_part = false;
    tess_status status = choose_between(parting, source, parts, true, &between);
    if (status == TESS_OK &&
        (are_parts_small(parting, &between, source) ||
         (uint64_t)measure_input(&between, source, &identity, &in_part) > most)) {
        status = choose_between(parting, source, parts, false, &between);
    }
    if (status == TESS_OK) {
        status = cut_if_large(parting, &between, &identity, most, op);
    }
    if (status == TESS_OK) {
        status = add_move(parting, *op, &between, op);
    }
    return status != TESS_OK ? status
                             : cut_if_large(parting, &reader->loop, map,
                                            most / (uint64_t)reader->input_count, op);
}

// Puts moves between `input`, which names an operation of the new list, and its reader.
static tess_status
part_input(struct parting *parting, const struct tsi_chunk_op *reader, struct tsi_input *input)
{
    const struct tsi_chunk_op source = parting->ops.items[input->op];
    struct tsi_grid parts;
    int op = input->op;
    tess_status status =
        cut_for_reader(parting->builder, &source.array, &input->map, &reader->loop, &parts);
    if (status != TESS_OK || tsi_grid_equal(&parts, &source.array)) {
        return status;
    }
    // A product adds up chunk by chunk along its inner axis, so there no other chunks may do.
    const bool has_choice = reader->work != TSI_WORK_MATMUL;
    choose_sizes(parting, &source, has_choice ? &parts : &source.array);
    if (are_parts_small(parting, &parts, &source)) {
        if (!has_choice) {
            return TESS_OK;
        }
        status = add_between(parting, reader, &input->map, &parts, &op);
    } else {
        status = add_move(parting, op, &parts, &op);
    }
    input->op = (uint16_t)op;
    return status;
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
        const struct tsi_chunk_op *const source = &parting->ops.items[parting->place[input->op]];
        bool in_part = false;
        if (source->work == TSI_WORK_FOREIGN && reads_elements(reader, &input->map)) {
            bytes = tsi_saturate_add(
                bytes, (uint64_t)measure_input(&reader->loop, source, &input->map, &in_part));
        }
    }
    return bytes / IN_PLACE_FACTOR <= parting->whole_bytes;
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
    for (int i = 0; i < copy.input_count; i++) {
        struct tsi_input *const input = &copy.inputs[i];
        input->op = parting->place[input->op];
        TSI_CHECK(input->op < parting->ops.count && parting->ops.items != NULL);
        const struct tsi_chunk_op *const source = &parting->ops.items[input->op];
        const bool is_free = source->work == TSI_WORK_FOREIGN && is_in_place;
        if (reads_elements(&copy, &input->map) && !is_free) {
            const int64_t touched = measure_input(&copy.loop, source, &input->map, &in_part[i]);
            bytes = bytes > INT64_MAX - touched ? INT64_MAX : bytes + touched;
        }
    }
    tess_status status = TESS_OK;
    for (int i = 0; i < copy.input_count && status == TESS_OK; i++) {
        if (in_part[i] && (uint64_t)bytes > parts->whole_bytes) {
            status = part_input(parting, &copy, &copy.inputs[i]);
        }
    }
    if (status == TESS_OK && parting->ops.count >= TSI_PROGRAM_OPS_MAX) {
        return tsi_plan_too_long(parting->builder, &copy);
    }
    return status != TESS_OK || tsi_vec_push(&parting->ops, copy)
               ? status
               : tsi_plan_nomem(parting->builder);
}

// Whether no task can touch more than `most` bytes, even if it read whole arrays.
static bool
are_all_small(const struct tsi_plan_builder *builder, uint64_t most)
{
    bool are = true;
    for (size_t i = 0; i < builder->ops.count && are; i++) {
        const uint64_t elements = (uint64_t)tsi_grid_element_count(&builder->ops.items[i].array);
        are = elements <= most / TSI_OP_INPUTS_MAX / sizeof(double);
    }
    return are;
}

tess_status
tsi_plan_part(struct tsi_plan_builder *builder, const struct tsi_plan_parts *parts, uint16_t *ops,
              int count)
{
    struct parting parting = {
        .builder = builder, .given = parts, .whole_bytes = parts->whole_bytes};
    tess_status status = TESS_OK;
    if (parts->whole_bytes == UINT64_MAX || are_all_small(builder, parts->whole_bytes)) {
        return TESS_OK;
    }
    parting.place = tsi_calloc(builder->ops.count, sizeof *parting.place);
    if (parting.place == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (size_t i = 0; i < builder->ops.count && status == TESS_OK; i++) {
        status = part_reader(&parting, &builder->ops.items[i], parts);
        parting.place[i] = (uint16_t)(parting.ops.count - 1);
    }
    for (int i = 0; i < count && status == TESS_OK; i++) {
        ops[i] = parting.place[ops[i]];
    }
    for (int i = 0; i < builder->program->target_count && status == TESS_OK; i++) {
        struct tsi_target *const target = &builder->program->targets[i];
        target->op = parting.place[target->op];
    }
    tsi_free(parting.place);
    tsi_vec_fini(&builder->ops);
    memcpy(&builder->ops, &parting.ops, sizeof builder->ops);
    return status;
}
