// SPDX-License-Identifier: Apache-2.0
//
// The rules of each builtin, and their table. How they run is the table of
// engine/exec/calls/run_call.c.

#include "engine/program/builtin.h"

#include <math.h>
#include <string.h>

#include "engine/program/validate.h"

// Task c takes a result of task c of its input, and has the array of that result.
static bool
is_pick_valid(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (op->input_count != 1 || op->call.arguments.integer_count != 1) {
        return false;
    }
    const struct tsi_chunk_op *from = &program->ops[op->inputs[0].op];
    const int64_t index = op->call.arguments.integers[0];
    if (index < 0 || index >= from->result_count) {
        return false;
    }
    const int planes = tsi_chunk_op_result_planes(from, (int)index);
    return op->is_planes == (planes >= 0) && (planes < 0 || (int)op->plane_reduction == planes) &&
           tsi_index_map_is_identity(&op->inputs[0].map) &&
           tsi_grid_equal(&op->loop, &from->array) && op->dtype == from->results[index].dtype &&
           tsi_grid_equal(&op->array, &from->results[index].grid);
}

// A folded axis takes windows side by side that cover the source, which has one element a chunk.
// In a chain it takes a part of each window.
static bool
is_folded_axis(const struct tsi_map_axis *rule, const struct tsi_axis *loop,
               const struct tsi_axis *source)
{
    return rule->offset >= 0 && rule->offset + rule->extent <= rule->stride &&
           tsi_axis_is_unit(source, source->size) &&
           tsi_axis_is_unit(loop, (source->size - 1) / rule->stride + 1);
}

static bool
is_carried_axis(const struct tsi_map_axis *rule, const struct tsi_axis *loop,
                const struct tsi_axis *source)
{
    return !rule->by_chunks && rule->offset == 0 && rule->stride == 1 && rule->extent == 1 &&
           tsi_axis_equal(loop, source);
}

static bool
has_planes_of(const struct tsi_chunk_op *op, const struct tsi_chunk_op *source)
{
    return op->is_planes && source->is_planes && op->plane_reduction == source->plane_reduction &&
           op->dtype == source->dtype && tsi_grid_equal(&op->loop, &op->array);
}

// That a chunk lies in one of the source is seen when its task runs.
static bool
is_part_valid(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (op->input_count != 1) {
        return false;
    }
    const struct tsi_chunk_op *source = &program->ops[op->inputs[0].op];
    bool is_valid = has_planes_of(op, source) && source->array.ndim == op->loop.ndim &&
                    tsi_index_map_is_identity(&op->inputs[0].map);
    for (int a = 0; a < op->loop.ndim && is_valid; a++) {
        is_valid = op->loop.axis[a].size == source->array.axis[a].size;
    }
    return is_valid;
}

static bool
is_fold_input(const struct tsi_chunk_op *op, const struct tsi_index_map *map,
              const struct tsi_chunk_op *source)
{
    bool is_valid = source->is_planes && source->array.ndim == op->loop.ndim;
    for (int a = 0; a < op->loop.ndim && is_valid; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        is_valid =
            rule->axis == a && (is_folded_axis(rule, &op->loop.axis[a], &source->array.axis[a]) ||
                                is_carried_axis(rule, &op->loop.axis[a], &source->array.axis[a]));
    }
    return is_valid;
}

static bool
is_fold_valid(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    if (op->input_count < 1) {
        return false;
    }
    const struct tsi_chunk_op *source = &program->ops[op->inputs[0].op];
    bool is_valid = true;
    for (int k = 0; k < op->input_count && is_valid; k++) {
        const struct tsi_chunk_op *other = &program->ops[op->inputs[k].op];
        is_valid = is_fold_input(op, &op->inputs[k].map, other) && other->dtype == source->dtype &&
                   other->plane_reduction == source->plane_reduction;
    }
    if (op->is_planes) {
        return is_valid && has_planes_of(op, source);
    }
    const tess_arguments *arguments = &op->call.arguments;
    return is_valid && arguments->real_count == 2 && isfinite(arguments->reals[0]) &&
           arguments->reals[0] >= 0 && tsi_grid_agrees(&op->loop, 0, &op->array);
}

static bool
is_join_valid(const struct tsi_program *, const struct tsi_chunk_op *op)
{
    const tess_arguments *path = &op->call.arguments;
    return op->input_count > 0 && !op->is_planes && tsi_grid_equal(&op->loop, &op->array) &&
           path->byte_count < TSI_PATH_MAX &&
           (path->byte_count == 0 || strlen(path->bytes) == path->byte_count);
}

static const struct tsi_builtin_row rows[TSI_BUILTIN_COUNT] = {
    [TSI_BUILTIN_PASS] = {TSI_FUNCTION_PASS, NULL},
    [TSI_BUILTIN_PICK] = {TSI_FUNCTION_PICK, is_pick_valid},
    [TSI_BUILTIN_FOLD] = {TSI_FUNCTION_FOLD, is_fold_valid},
    [TSI_BUILTIN_JOIN] = {TSI_FUNCTION_JOIN, is_join_valid},
    [TSI_BUILTIN_PART] = {TSI_FUNCTION_PART, is_part_valid},
};

const struct tsi_builtin_row *
tsi_builtin_row(enum tsi_builtin builtin)
{
    return &rows[builtin];
}

enum tsi_builtin
tsi_builtin_find(const char *name)
{
    int found = TSI_BUILTIN_COUNT - 1;
    while (found != TSI_BUILTIN_NONE && strcmp(rows[found].name, name) != 0) {
        found--;
    }
    return (enum tsi_builtin)found;
}

void
tsi_builtin_set(struct tsi_chunk_op *op, enum tsi_builtin builtin, tess_arguments arguments)
{
    op->work = TSI_WORK_CALL;
    op->call = (struct tsi_work_call){
        .function = rows[builtin].name, .builtin = builtin, .arguments = arguments};
}
