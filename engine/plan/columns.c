// SPDX-License-Identifier: Apache-2.0
//
// Chooses the pile that columns should relieve, the operations at which they end, and their number.

#include "engine/plan/columns.h"

#include <math.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/plan/columns_build.h"

enum {
    COLUMNS_MAX = TSI_OP_INPUTS_MAX,
    WIDTH_MIN = 2,
    // A pile with less than this part of the largest one is left for a later round.
    MINOR_PART = 2,
};

// The share of the memory that a column should take by the estimate, and the most at which the
// narrowest columns are still worth a rehearsal.
static const double column_share = 0.75;
static const double hopeless_share = 1.5;

static bool
is_layer(const struct tsi_round *round, int op)
{
    return tsi_round_is_burden(round, op) && round->choices[op].is_repeatable &&
           !tsi_round_is_held_whole(round, op);
}

static bool
may_divide(const struct tsi_chunk_op *op)
{
    bool may = tsi_chunk_op_has_output(op) && !tsi_chunk_op_calls(op, TSI_FUNCTION_WRITE) &&
               op->loop.ndim == op->array.ndim;
    for (int a = 0; a < op->loop.ndim && may; a++) {
        may = op->loop.axis[a].count == op->array.axis[a].count &&
              tsi_axis_chunk_size_min(&op->array.axis[a]) > 0;
    }
    return may;
}

static void
take_own_axes(struct tsi_columns_role *role, const struct tsi_chunk_op *op)
{
    for (int a = 0; a < TESS_NDIM_MAX; a++) {
        role->axes[a] = a < op->array.ndim ? a : -1;
    }
}

// Takes the axes of the input that follows most axes of the pile. Others may read only an edge.
static void
inherit_axes(struct tsi_columns_role *role, const struct tsi_columns_role *source,
             const struct tsi_index_map *map)
{
    int axes[TESS_NDIM_MAX];
    int gain = 0;
    for (int a = 0; a < TESS_NDIM_MAX; a++) {
        const struct tsi_map_axis *rule = source->axes[a] >= 0 ? &map->axis[source->axes[a]] : NULL;
        axes[a] = rule != NULL && rule->stride > 0 && rule->list == NULL ? rule->axis : -1;
        gain += (axes[a] >= 0) - (role->axes[a] >= 0);
    }
    if (!role->is_exit || gain > 0) {
        memcpy(role->axes, axes, sizeof axes);
    }
    role->is_exit = true;
}

// Makes the readers of the pile its exits. Returns false if one of them cannot be divided.
static bool
find_readers(struct tsi_columns *columns)
{
    const struct tsi_program *program = columns->round->program;
    struct tsi_columns_role *roles = columns->roles;
    take_own_axes(&roles[columns->pile], &program->ops[columns->pile]);
    roles[columns->pile].is_inside = true;
    columns->leader = columns->pile;
    for (int i = columns->pile + 1; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        for (int k = 0; k < op->input_count; k++) {
            if (roles[op->inputs[k].op].is_inside) {
                inherit_axes(&roles[i], &roles[op->inputs[k].op], &op->inputs[k].map);
            }
        }
        // Several results cannot be handed on together, so those who take them are divided.
        roles[i].is_inside = roles[i].is_exit && op->result_count > 0;
        if (roles[i].is_exit &&
            (!may_divide(op) || (roles[i].is_inside && !columns->round->choices[i].may_repeat))) {
            return false;
        }
    }
    return true;
}

// Marks the pile, and the operations that would be repeated with it.
static void
mark_sources(const struct tsi_columns *columns)
{
    const struct tsi_program *program = columns->round->program;
    columns->roles[columns->pile].is_inside = true;
    for (int i = columns->pile; i >= 0; i--) {
        for (int k = 0; k < program->ops[i].input_count && columns->roles[i].is_inside; k++) {
            columns->roles[program->ops[i].inputs[k].op].is_inside |=
                tsi_round_repeats_input(columns->round, i, k);
        }
    }
}

// A filter may treat the edges of a volume in branches of their own. Makes the operation in which
// all branches meet again the only exit, and returns false if there is none.
static bool
find_meeting(struct tsi_columns *columns)
{
    const struct tsi_round *round = columns->round;
    struct tsi_columns_role *roles = columns->roles;
    int reach = 0; // the last reader of all operations that are inside
    mark_sources(columns);
    for (int i = 0; i < round->program->op_count; i++) {
        const struct tsi_chunk_op *op = &round->program->ops[i];
        for (int k = 0; k < op->input_count; k++) {
            const bool reads_inside = roles[op->inputs[k].op].is_inside;
            if (reads_inside && (round->rehearsal.ops[i].inputs.streams >> k & 1) == 0) {
                return false;
            }
            roles[i].is_inside |= reads_inside;
        }
        if (i > columns->pile && i == reach) {
            roles[i] = (struct tsi_columns_role){.is_exit = true};
            take_own_axes(&roles[i], op);
            columns->leader = i;
            return op->result_count == 0 && may_divide(op) &&
                   op->array.ndim == round->program->ops[columns->pile].array.ndim;
        }
        if (roles[i].is_inside && (!round->choices[i].may_repeat || round->choices[i].is_target)) {
            return false;
        }
        reach = roles[i].is_inside && round->choices[i].last_reader > reach
                    ? round->choices[i].last_reader
                    : reach;
    }
    return false;
}

// Whether an exit is divided already.
static bool
has_columns(const struct tsi_columns *columns)
{
    const struct tsi_program *program = columns->round->program;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (op->label == tsi_columns_label && (columns->roles[op->inputs[0].op].is_exit ||
                                               columns->roles[op->inputs[0].op].is_inside)) {
            return true;
        }
    }
    return false;
}

static void
assign_roles(struct tsi_columns *columns)
{
    const struct tsi_program *program = columns->round->program;
    struct tsi_columns_role *roles = columns->roles;
    for (int i = 0; i < program->target_count; i++) {
        roles[program->targets[i].op].is_whole = true;
    }
    for (int i = program->op_count - 1; i >= 0; i--) {
        const struct tsi_chunk_op *op = &program->ops[i];
        roles[i].is_copied = roles[i].is_copied || tsi_columns_is_divided(columns, i);
        for (int k = 0; k < op->input_count; k++) {
            struct tsi_columns_role *source = &roles[op->inputs[k].op];
            const bool copies = roles[i].is_copied && tsi_columns_copies_input(columns, i, k);
            source->is_copied |= copies;
            source->is_whole |=
                (roles[i].is_copied && !copies) || (roles[i].is_whole && !roles[i].is_exit);
        }
        if (roles[i].is_copied && op->leads) {
            columns->leader = -1;
            columns->slowest_axis = op->slowest_axis;
        }
    }
}

// The fewest chunks that a divided operation has along an axis of the pile.
static int64_t
count_chunks(const struct tsi_columns *columns, int axis)
{
    const struct tsi_program *program = columns->round->program;
    int64_t least = INT64_MAX;
    for (int i = columns->pile + 1; i < program->op_count; i++) {
        const int own = columns->roles[i].axes[axis];
        if (tsi_columns_is_divided(columns, i)) {
            const int64_t count = own < 0 ? 1 : program->ops[i].loop.axis[own].count;
            least = count < least ? count : least;
        }
    }
    return least == INT64_MAX ? 1 : least;
}

// The chunks by which a column reaches into each neighbour. A stencil is assumed to reach equally
// far along all axes, and it holds two layers for each chunk of its reach.
static double
estimate_reach(const struct tsi_columns *columns)
{
    const struct tsi_rehearsal_op *seen = &columns->round->rehearsal.ops[columns->pile];
    const double layer_bytes =
        seen->made_bytes / (double)count_chunks(columns, columns->slowest_axis);
    return fmax(round(seen->held_bytes / layer_bytes / 2), 1);
}

// Cuts the widest side of the columns until they fit. Returns false if they never do.
static bool
choose_cuts(struct tsi_columns *columns)
{
    const struct tsi_round *round = columns->round;
    const int ndim = round->program->ops[columns->pile].array.ndim;
    if (ndim < 2) {
        return false;
    }
    const double reach = estimate_reach(columns);
    double chunks[TESS_NDIM_MAX];
    for (int a = 0; a < ndim; a++) {
        chunks[a] = a == columns->slowest_axis ? 1 : (double)count_chunks(columns, a);
        columns->cuts[a] = 1;
    }
    columns->count = 1;
    for (;;) {
        double bytes = round->rehearsal.ops[columns->pile].peak_bytes;
        int widest = 0;
        for (int a = 0; a < ndim; a++) {
            const double width = ceil(chunks[a] / columns->cuts[a]);
            bytes *= fmin((width + reach * fmin(columns->cuts[a] - 1, 2)) / chunks[a], 1);
            widest = width > ceil(chunks[widest] / columns->cuts[widest]) ? a : widest;
        }
        if (columns->count > 1 && bytes <= column_share * round->room_bytes) {
            return true;
        }
        const int count = columns->count + columns->count / columns->cuts[widest];
        if (count > COLUMNS_MAX || chunks[widest] < WIDTH_MIN * (columns->cuts[widest] + 1)) {
            return columns->count > 1 && bytes <= hopeless_share * round->room_bytes;
        }
        columns->count = count;
        columns->cuts[widest]++;
    }
}

// Each copy numbers all tasks of its original, although it runs only some.
static bool
is_within_limits(const struct tsi_columns *columns)
{
    const struct tsi_program *program = columns->round->program;
    uint64_t tasks = program->task_count;
    for (int i = 0; i < program->op_count; i++) {
        const uint64_t copies = columns->roles[i].is_copied ? (uint64_t)columns->count + 1 : 0;
        tasks += copies * program->ops[i].task_count;
    }
    return tasks <= TSI_PROGRAM_TASKS_MAX && tsi_columns_count_ops(columns) <= TSI_PROGRAM_OPS_MAX;
}

// Returns whether there are columns that fit, and end at the exits that `find_exits` marks.
static bool
plan_columns(struct tsi_columns *columns, bool (*find_exits)(struct tsi_columns *))
{
    memset(columns->roles, 0,
           (size_t)columns->round->program->op_count * sizeof(struct tsi_columns_role));
    columns->slowest_axis = 0;
    if (!find_exits(columns) || has_columns(columns)) {
        return false;
    }
    assign_roles(columns);
    return choose_cuts(columns) && is_within_limits(columns);
}

static bool
divide(struct tsi_columns *columns, struct tsi_program *next)
{
    const bool is_planned =
        plan_columns(columns, find_meeting) || plan_columns(columns, find_readers);
    return !is_planned || tsi_columns_build(columns, next);
}

// The last pile comes first, since its columns divide the piles before it too.
bool
tsi_columns_divide(struct tsi_round *round, struct tsi_program *next)
{
    const int count = round->program->op_count;
    double most_bytes = 0;
    for (int i = 0; i < count; i++) {
        most_bytes = fmax(most_bytes, is_layer(round, i) ? round->rehearsal.ops[i].held_bytes : 0);
    }
    bool has_memory = true;
    for (int pile = count - 1; pile >= 0 && has_memory && next->ops == NULL; pile--) {
        if (is_layer(round, pile) &&
            round->rehearsal.ops[pile].held_bytes * MINOR_PART > most_bytes) {
            struct tsi_columns columns = {round, tsi_calloc((size_t)count, sizeof *columns.roles),
                                          .pile = pile};
            has_memory = columns.roles != NULL && divide(&columns, next);
            tsi_free(columns.roles);
        }
    }
    return has_memory;
}
