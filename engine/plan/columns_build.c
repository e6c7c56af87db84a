// SPDX-License-Identifier: Apache-2.0
//
// Every copy has the whole grid of its original, but only the tasks that a column needs are wanted
// (wanted.h). The copies end at the *exits*. One operation takes each column from its copy of an
// exit, and another joins the columns. Both hand chunks on without copying them. No task of an exit
// runs twice, so it may call a user's function.

#include "engine/plan/columns_build.h"

#include "engine/base/memory.h"
#include "engine/program/builtin.h"

const char tsi_columns_label[] = "columns";

// A range of chunks along each axis of an operation.
struct box {
    int64_t first[TESS_NDIM_MAX];
    int64_t count[TESS_NDIM_MAX];
};

static struct box
find_column(const struct tsi_columns *columns, int op, int column)
{
    const struct tsi_grid *grid = &columns->round->program->ops[op].array;
    struct box box = {0};
    for (int a = 0; a < grid->ndim; a++) {
        box.count[a] = grid->axis[a].count;
    }
    for (int a = columns->round->program->ops[columns->pile].array.ndim - 1; a >= 0; a--) {
        const int cuts = columns->cuts[a];
        if (cuts > 1) {
            const int own = columns->roles[op].axes[a];
            box.first[own] = grid->axis[own].count * (column % cuts) / cuts;
            box.count[own] = grid->axis[own].count * (column % cuts + 1) / cuts - box.first[own];
            column /= cuts;
        }
    }
    return box;
}

// Reads the chunk that lies `sign` times the box's first chunk further on.
static struct tsi_input
shift_input(int source, int ndim, const struct box *box, int sign)
{
    struct tsi_input input = {(uint16_t)source, {.ndim = ndim}};
    for (int a = 0; a < ndim; a++) {
        input.map.axis[a] = (struct tsi_map_axis){a, true, sign * box->first[a], 1, 1, NULL};
    }
    return input;
}

// Appends an operation that hands on chunks of `original`. Returns NULL when memory is out.
static struct tsi_chunk_op *
append_pass(struct tsi_arena *arena, const struct tsi_chunk_op *original, int input_count,
            struct tsi_program *next)
{
    struct tsi_chunk_op *op = &next->ops[next->op_count++];
    const size_t count = (size_t)input_count;
    *op = (struct tsi_chunk_op){.dtype = original->dtype,
                                .is_planes = original->is_planes,
                                .plane_reduction = original->plane_reduction,
                                .loop = original->array,
                                .array = original->array,
                                .input_count = input_count,
                                .inputs = tsi_arena_alloc(arena, count * sizeof *op->inputs),
                                .label = tsi_columns_label,
                                .site = original->site};
    tsi_builtin_set(op, TSI_BUILTIN_PASS, (tess_arguments){0});
    op->call.sources = tsi_arena_alloc(arena, count * sizeof *op->call.sources);
    return op->inputs != NULL && op->call.sources != NULL ? op : NULL;
}

static bool
narrow_axis(struct tsi_arena *arena, struct tsi_axis *axis, int64_t first, int64_t count)
{
    struct tsi_error error = {.status = TESS_OK};
    const struct tsi_axis whole = *axis;
    const int64_t size = tsi_axis_start(&whole, first + count) - tsi_axis_start(&whole, first);
    int64_t *sizes = tsi_calloc((size_t)count, sizeof *sizes);
    for (int64_t i = 0; i < count && sizes != NULL; i++) {
        sizes[i] = tsi_axis_chunk_size(&whole, first + i);
    }
    const bool has_memory =
        sizes != NULL && tsi_axis_from_sizes(arena, size, sizes, count, axis, &error) == TESS_OK;
    tsi_free(sizes);
    return has_memory;
}

static bool
append_column(const struct tsi_columns *columns, int i, int column, struct tsi_program *next)
{
    struct tsi_round *round = columns->round;
    const struct box box = find_column(columns, i, column);
    struct tsi_chunk_op *op = append_pass(round->arena, &round->program->ops[i], 1, next);
    if (op == NULL) {
        return false;
    }
    op->inputs[0] = shift_input(round->choices[i].place[1] + column, op->array.ndim, &box, 1);
    for (int a = 0; a < op->array.ndim; a++) {
        if (box.count[a] < op->array.axis[a].count &&
            !narrow_axis(round->arena, &op->array.axis[a], box.first[a], box.count[a])) {
            return false;
        }
    }
    op->loop = op->array;
    return true;
}

static bool
append_join(const struct tsi_columns *columns, int i, struct tsi_program *next)
{
    struct tsi_round *round = columns->round;
    const int first = next->op_count;
    for (int column = 0; column < columns->count; column++) {
        if (!append_column(columns, i, column, next)) {
            return false;
        }
    }
    round->choices[i].place[0] = (uint16_t)next->op_count;
    struct tsi_chunk_op *op =
        append_pass(round->arena, &round->program->ops[i], columns->count, next);
    for (int column = 0; column < columns->count && op != NULL; column++) {
        const struct box box = find_column(columns, i, column);
        op->inputs[column] = shift_input(first + column, op->array.ndim, &box, -1);
    }
    return op != NULL;
}

// Appends the copy of operation `i` for a column, or the original if `column` is −1.
static bool
append_version(const struct tsi_columns *columns, int i, int column, struct tsi_program *next)
{
    struct tsi_round *round = columns->round;
    const struct tsi_chunk_op *original = &round->program->ops[i];
    struct tsi_chunk_op *op = &next->ops[next->op_count++];
    *op = *original;
    op->inputs = tsi_arena_copy(round->arena, original->inputs,
                                (size_t)op->input_count * sizeof *op->inputs);
    for (int k = 0; k < op->input_count && op->inputs != NULL; k++) {
        const uint16_t *places = round->choices[original->inputs[k].op].place;
        op->inputs[k].op =
            (uint16_t)(column >= 0 && tsi_columns_copies_input(columns, i, k) ? places[1] + column
                                                                              : places[0]);
    }
    op->leads = op->leads || (column >= 0 && i == columns->leader);
    return op->inputs != NULL || op->input_count == 0;
}

static bool
append_versions(const struct tsi_columns *columns, int i, struct tsi_program *next)
{
    struct tsi_round *round = columns->round;
    const struct tsi_columns_role *role = &columns->roles[i];
    const int first = next->op_count;
    bool has_memory = true;
    if (role->is_whole && !role->is_exit) {
        round->choices[i].place[0] = (uint16_t)first;
        has_memory = append_version(columns, i, -1, next);
    }
    if (!role->is_copied) {
        return has_memory;
    }
    round->choices[i].place[1] = (uint16_t)next->op_count;
    for (int column = 0; column < columns->count && has_memory; column++) {
        has_memory = append_version(columns, i, column, next);
    }
    if (round->program->ops[i].source_id == 0 && round->choices[i].may_repeat) {
        round->source_count++;
        for (int k = first; k < next->op_count; k++) {
            next->ops[k].source_id = round->source_count;
        }
    }
    return has_memory && (!tsi_columns_is_divided(columns, i) || append_join(columns, i, next));
}

size_t
tsi_columns_count_ops(const struct tsi_columns *columns)
{
    size_t count = 0;
    for (int i = 0; i < columns->round->program->op_count; i++) {
        const struct tsi_columns_role *role = &columns->roles[i];
        const int versions = role->is_copied + tsi_columns_is_divided(columns, i);
        count += (size_t)(role->is_whole + versions * columns->count);
    }
    return count;
}

bool
tsi_columns_build(const struct tsi_columns *columns, struct tsi_program *next)
{
    next->ops = tsi_calloc(tsi_columns_count_ops(columns), sizeof *next->ops);
    bool has_memory = next->ops != NULL;
    for (int i = 0; i < columns->round->program->op_count && has_memory; i++) {
        has_memory = append_versions(columns, i, next);
    }
    return has_memory;
}
