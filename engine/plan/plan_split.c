// SPDX-License-Identifier: Apache-2.0
//
// Operations choose their parts without knowing the memory, so that results do not depend on it. If
// a task would then not fit, it is split along *free* axes, whose indices do not affect each other.
// Moves cut its inputs to match, and restore its chunks for readers that depend on them.

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/descriptor.h"
#include "engine/plan/moves.h"
#include "engine/plan/plan_flow.h"
#include "engine/program/validate.h"

enum {
    LIMIT_PART = 4, // of the limit, which a split task should take
    ROW_MIN = 64,   // kernels may treat shorter rows in another order
    AXIS_CHUNKS_MAX = 1 << 16,
};

static bool
is_storing_tile(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_STORE && op->input_count > 0 &&
           op->result_count == 0;
}

// Whether a call only passes on one chunk of one of its inputs, as in a concatenation.
static bool
is_join(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op)
{
    bool is = op->call.builtin == TSI_BUILTIN_PASS && op->input_count > 1 &&
              op->loop.ndim == op->array.ndim;
    for (int k = 0; k < op->input_count && is; k++) {
        const struct tsi_index_map *map = &op->inputs[k].map;
        is = map->ndim == op->loop.ndim && ops[op->inputs[k].op].dtype == op->dtype;
        for (int a = 0; a < map->ndim && is; a++) {
            is = map->axis[a].axis == a && map->axis[a].by_chunks && map->axis[a].extent == 1;
        }
    }
    return is;
}

// Whether a call gives each chunk another shape, and leaves the axes up to `axis` as they are.
static bool
is_reshaped_after(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op, int axis)
{
    if (op->call.builtin != TSI_BUILTIN_PASS || op->input_count != 1) {
        return false;
    }
    const struct tsi_chunk_op *source = &ops[op->inputs[0].op];
    bool is = source->dtype == op->dtype && axis < source->array.ndim;
    for (int a = 0; a <= axis && is; a++) {
        const struct tsi_map_axis *rule = &op->inputs[0].map.axis[a];
        is = rule->axis == a && rule->by_chunks && rule->extent == 1 &&
             tsi_axis_equal(&source->array.axis[a], &op->array.axis[a]);
    }
    return is;
}

// Returns the loop axis of an axis of a primitive's result, or −1 if that is tied.
static int
find_primitive_axis(const struct tsi_chunk_op *op, int axis)
{
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(op->call.function);
    union tsi_parameters parameters;
    if (descriptor == NULL ||
        (descriptor->tied_axes == 0 && descriptor->crossing == TSI_CROSSES_NONE) ||
        !tsi_descriptor_decode(descriptor, &op->call.arguments, &parameters)) {
        return -1;
    }
    const int first = tsi_descriptor_axis(descriptor, &parameters);
    const int ndim = op->array.ndim - (op->call.complex_results != 0);
    if (axis < first) {
        return axis;
    }
    const bool is_free =
        first >= 0 && axis >= first + tsi_number_larger(descriptor->tied_axes, 1) && axis < ndim;
    return is_free ? axis + op->loop.ndim - ndim : -1;
}

// Whether each task reads the same indices of `source` that it makes of `made`.
static bool
is_in_step(const struct tsi_map_axis *rule, const struct tsi_axis *loop,
           const struct tsi_axis *source, const struct tsi_axis *made)
{
    if (rule->offset != 0 || rule->stride != rule->extent || source->size != made->size) {
        return false;
    }
    if (rule->extent == 1) {
        return tsi_axis_equal(rule->by_chunks ? source : loop, made);
    }
    const struct tsi_axis boxes = tsi_axis_regular(made->size, rule->extent);
    return !rule->by_chunks && tsi_axis_is_unit(loop, made->count) && tsi_axis_equal(&boxes, made);
}

// Returns the loop axis of an axis of the result, or −1 if that is not free.
static int
find_free_axis(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op, int axis)
{
    if (op->work != TSI_WORK_CALL) {
        return axis;
    }
    const struct tsi_axis *made = &op->array.axis[axis];
    const bool is_kept = is_join(ops, op) || is_reshaped_after(ops, op, axis);
    const int found = is_kept ? axis : find_primitive_axis(op, axis);
    if (found < 0 || found >= op->loop.ndim || op->loop.axis[found].count != made->count) {
        return -1;
    }
    bool is_read = false;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_input *input = &op->inputs[k];
        for (int a = 0; a < input->map.ndim; a++) {
            const struct tsi_map_axis *rule = &input->map.axis[a];
            if (rule->axis == found &&
                !is_in_step(rule, &op->loop.axis[found], &ops[input->op].array.axis[a], made)) {
                return -1;
            }
            is_read = is_read || (k == 0 && rule->axis == found);
        }
    }
    return is_read ? found : -1;
}

// The memory of a task, or 0 if it cannot be split. A tile program will get only the parts of
// chunks that it uses (plan_part.c).
static uint64_t
measure_task(struct tsi_chunk_op *ops, const struct tsi_chunk_op *op)
{
    if (!is_storing_tile(op)) {
        const bool is_call = op->work == TSI_WORK_CALL && op->input_count > 0 &&
                             op->result_count == 0 && !op->is_planes;
        return is_call ? tsi_flow_task_bytes(ops, op) : 0;
    }
    uint64_t bytes = tess_dtype_bytes((tess_dtype)op->dtype);
    for (int k = 0; k < op->input_count; k++) {
        bytes += tess_dtype_bytes((tess_dtype)ops[op->inputs[k].op].dtype);
    }
    return tsi_saturate_multiply(bytes, (uint64_t)tsi_grid_chunk_elements_max(&op->loop));
}

static bool
is_too_large(struct tsi_chunk_op *ops, const struct tsi_chunk_op *op, uint64_t limit_bytes)
{
    return measure_task(ops, op) > limit_bytes && tsi_flow_task_bytes(ops, op) > limit_bytes;
}

// Splits the tasks of `op` into about `pieces` each. For each loop axis that changes, `split` gets
// the new axis of the result.
static tess_status
split_loop(struct tsi_plan_builder *builder, struct tsi_chunk_op *op, int64_t pieces,
           const struct tsi_axis **split)
{
    tess_status status = TESS_OK;
    for (int a = 0; a < op->array.ndim && pieces > 1 && status == TESS_OK; a++) {
        struct tsi_axis *made = &op->array.axis[a];
        const struct tsi_axis before = *made;
        const int free_axis = find_free_axis(builder->ops.items, op, a);
        const int64_t most = tsi_number_smaller(pieces, AXIS_CHUNKS_MAX / made->count);
        if (free_axis < 0 || most < 2 || tsi_axis_chunk_size_min(made) == 0) {
            continue;
        }
        int64_t row = 1;
        for (int b = a + 1; b < op->array.ndim && row < ROW_MIN; b++) {
            row *= tsi_number_larger(tsi_axis_chunk_size_min(&op->array.axis[b]), 1);
        }
        status = tsi_plan_split_axis(builder, made, most, (ROW_MIN - 1) / row + 1);
        struct tsi_axis *loop = &op->loop.axis[free_axis];
        *loop = tsi_axis_equal(loop, &before) ? *made : tsi_axis_regular(made->count, 1);
        split[free_axis] = made;
        pieces = pieces * tsi_axis_chunk_size_max(made) / tsi_axis_chunk_size_max(&before);
    }
    return status;
}

// Whether a function gets the same boxes from any chunks, because it names only elements.
static bool
reads_boxes(const struct tsi_chunk_op *reader, const struct tsi_axis *const *split,
            const struct tsi_index_map *map)
{
    bool does = reader->work == TSI_WORK_CALL && reader->call.builtin == TSI_BUILTIN_NONE;
    for (int a = 0; a < map->ndim && does; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        does = !rule->by_chunks && (rule->axis < 0 || split[rule->axis] == NULL);
    }
    return does;
}

// Gives an input the chunks that its reader expects. A tile program that stores takes any.
static tess_status
match_input(struct tsi_moves *moves, const struct tsi_chunk_op *reader,
            const struct tsi_axis *const *split, struct tsi_input *input)
{
    struct tsi_grid grid = moves->builder->ops.items[input->op].array;
    input->op = moves->place[input->op];
    if (is_storing_tile(reader) || reads_boxes(reader, split, &input->map)) {
        return TESS_OK;
    }
    for (int a = 0; a < grid.ndim; a++) {
        struct tsi_map_axis *rule = &input->map.axis[a];
        if (rule->axis >= 0 && split[rule->axis] != NULL) {
            grid.axis[a] = *split[rule->axis];
            *rule = (struct tsi_map_axis){
                .axis = rule->axis, .by_chunks = true, .stride = 1, .extent = 1};
        }
    }
    return tsi_moves_add(moves, &grid, &input->op);
}

static tess_status
append_split(struct tsi_moves *moves, struct tsi_chunk_op op, uint64_t limit_bytes)
{
    struct tsi_chunk_op *ops = moves->builder->ops.items;
    const struct tsi_axis *split[TESS_NDIM_MAX] = {NULL};
    tess_status status = TESS_OK;
    if (is_too_large(ops, &op, limit_bytes)) {
        // Powers of two often give neighbouring operations the same chunks.
        const uint64_t least = measure_task(ops, &op) / (limit_bytes / LIMIT_PART + 1);
        int64_t pieces = 2;
        while ((uint64_t)pieces < least && pieces < AXIS_CHUNKS_MAX) {
            pieces *= 2;
        }
        status = split_loop(moves->builder, &op, pieces, split);
    }
    for (int k = 0; k < op.input_count && status == TESS_OK; k++) {
        status = match_input(moves, &op, split, &op.inputs[k]);
    }
    return status == TESS_OK ? tsi_moves_append(moves, &op) : status;
}

static bool
has_free_axis(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op)
{
    bool has = false;
    for (int a = 0; a < op->array.ndim && !has; a++) {
        has = find_free_axis(ops, op, a) >= 0;
    }
    return has;
}

// Only the chunks of a persisted target are seen. It gets a move of its own, since an equal one
// might be another target.
static tess_status
restore_target(struct tsi_moves *moves, int op)
{
    const struct tsi_chunk_op *old = &moves->builder->ops.items[op];
    struct tsi_chunk_op move;
    if (tsi_grid_equal(&old->array, &moves->ops.items[moves->place[op]].array)) {
        return TESS_OK;
    }
    if (!tsi_plan_move(&moves->builder->program->arena, moves->ops.items, moves->place[op],
                       &old->array, &move)) {
        return tsi_plan_nomem(moves->builder);
    }
    move.label = old->label;
    moves->place[op] = (uint16_t)moves->ops.count;
    return tsi_moves_append(moves, &move);
}

// A plan changes only if one of its calls is too large. Its large tile programs are then split too.
tess_status
tsi_plan_split(struct tsi_plan_builder *builder, uint64_t limit_bytes, uint16_t *ops, int count)
{
    bool is_needed = false;
    for (size_t i = 0; i < builder->ops.count && limit_bytes > 0 && !is_needed; i++) {
        const struct tsi_chunk_op *op = &builder->ops.items[i];
        is_needed = op->work == TSI_WORK_CALL &&
                    is_too_large(builder->ops.items, op, limit_bytes) &&
                    has_free_axis(builder->ops.items, op);
    }
    if (!is_needed) {
        return TESS_OK;
    }
    struct tsi_moves moves;
    tess_status status = tsi_moves_begin(&moves, builder);
    for (size_t i = 0; i < builder->ops.count && status == TESS_OK; i++) {
        status = append_split(&moves, builder->ops.items[i], limit_bytes);
        moves.place[i] = (uint16_t)(moves.ops.count - 1);
    }
    for (int i = 0; i < builder->program->target_count && status == TESS_OK; i++) {
        const struct tsi_target *target = &builder->program->targets[i];
        status = target->mode == TSI_TARGET_KEEP ? restore_target(&moves, target->op) : TESS_OK;
    }
    return tsi_moves_end(&moves, status, ops, count);
}
