// SPDX-License-Identifier: Apache-2.0
//
// All late readers (rehearsal.h) get one new copy of the operations that they wait for. If those
// readers belong to several passes, later rounds separate them.

#include "engine/plan/round.h"

#include <math.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/plan/columns.h"
#include "engine/program/move.h"

enum {
    // Writing a byte and reading it back takes a few nanoseconds, and needs a disk.
    REPEAT_NS_PER_BYTE_MAX = 16,
    // An array that holds less than this part of the largest one may fit once that is read again.
    MINOR_PART = 8,
    // Readers that advance together are separated so often in a row without a gain.
    VAIN_SEPARATIONS_MAX = 2,
};

static bool
is_late(const struct tsi_round *round, int op, int input)
{
    return (round->rehearsal.ops[op].late_inputs >> input & 1) != 0;
}

bool
tsi_round_is_burden(const struct tsi_round *round, int op)
{
    const struct tsi_rehearsal_op *seen = &round->rehearsal.ops[op];
    return seen->overflows &&
           fmax(seen->held_bytes, seen->wait_bytes) * TSI_ROUND_GAIN_PART >= round->room_bytes;
}

void
tsi_round_classify_readers(const struct tsi_round *round)
{
    const struct tsi_program *program = round->program;
    for (int i = 0; i < program->target_count; i++) {
        round->choices[program->targets[i].op].has_timely_reader = true;
        round->choices[program->targets[i].op].is_target = true;
    }
    for (int i = 0; i < program->op_count; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            struct tsi_round_op *source = &round->choices[program->ops[i].inputs[k].op];
            source->has_late_reader |= is_late(round, i, k);
            source->has_timely_reader |= !is_late(round, i, k);
            source->reader = source->reader == 0 || source->reader == i ? i : -1;
            source->last_reader = i;
        }
    }
}

// The part of the chunks of an input that lies within the reach of its reader. It is 0 if an
// earlier input has the same source.
static double
find_share(const struct tsi_program *program, const struct tsi_chunk_op *op, int input)
{
    const struct tsi_input *from = &op->inputs[input];
    const struct tsi_grid *source = &program->ops[from->op].array;
    double share = tsi_chunk_op_is_computed(&program->ops[from->op]) ? 1 : 0;
    for (int k = 0; k < input; k++) {
        share = op->inputs[k].op == from->op ? 0 : share;
    }
    for (int a = 0; a < source->ndim && share > 0; a++) {
        int64_t low = 0;
        int64_t high = -1;
        (void)tsi_map_axis_reach(&from->map.axis[a], &op->loop, &source->axis[a], &low, &high);
        share *= (double)(high - low + 1) / (double)source->axis[a].count;
    }
    return share;
}

bool
tsi_round_defer_growth(const struct tsi_round *round)
{
    bool has_changed = false;
    for (int i = 0; i < round->program->op_count; i++) {
        struct tsi_chunk_op *op = &round->program->ops[i];
        const struct tsi_rehearsal_op *seen = &round->rehearsal.ops[i];
        if (round->choices[i].has_timely_reader || seen->inputs.drivers == 0) {
            continue;
        }
        double freed_bytes = 0;
        for (int k = 0; k < op->input_count; k++) {
            const int source = op->inputs[k].op;
            if ((seen->inputs.drivers >> k & 1) != 0 && !round->choices[source].has_late_reader) {
                freed_bytes +=
                    find_share(round->program, op, k) * round->rehearsal.ops[source].made_bytes;
            }
        }
        const bool frees_nothing =
            freed_bytes == 0 && round->choices[op->inputs[0].op].has_late_reader;
        op->is_deferred = (freed_bytes > 0 || frees_nothing) &&
                          seen->made_bytes > 1.5 * freed_bytes &&
                          2 * seen->held_bytes > seen->made_bytes;
        has_changed = has_changed || op->is_deferred;
    }
    return has_changed;
}

bool
tsi_round_is_held_whole(const struct tsi_round *round, int op)
{
    const struct tsi_rehearsal_op *seen = &round->rehearsal.ops[op];
    return 2 * seen->held_bytes > seen->made_bytes;
}

// The parts of a shuffle are held although their readers come in time.
static bool
is_shuffled(const struct tsi_round *round, int op)
{
    return !round->choices[op].has_late_reader && tsi_round_is_held_whole(round, op) &&
           round->rehearsal.ops[op].held_bytes > round->room_bytes;
}

bool
tsi_round_repeats_input(const struct tsi_round *round, int op, int input)
{
    return (round->rehearsal.ops[op].inputs.streams >> input & 1) != 0 &&
           round->choices[round->program->ops[op].inputs[input].op].is_repeatable;
}

static bool
may_run_again(const struct tsi_round *round, const struct tsi_chunk_op *op)
{
    if (tsi_chunk_op_reads_store(op)) {
        const double spilled_bytes = fmin(round->rehearsal.peak_bytes - round->room_bytes, 0x1p63);
        return round->options->may_read_again(round->options->context, op, (uint64_t)spilled_bytes);
    }
    return tsi_chunk_op_is_computed(op) && tsi_chunk_op_has_output(op) &&
           !tsi_chunk_op_calls_user(op) && !tsi_chunk_op_calls(op, TSI_FUNCTION_WRITE);
}

static void
weigh_repeat(const struct tsi_round *round, int i)
{
    const struct tsi_program *program = round->program;
    const struct tsi_chunk_op *op = &program->ops[i];
    const struct tsi_rehearsal_op *seen = &round->rehearsal.ops[i];
    struct tsi_round_op *choice = &round->choices[i];
    choice->may_repeat = !is_shuffled(round, i) && may_run_again(round, op);
    if (seen->made_bytes == 0 || !choice->may_repeat) {
        return;
    }
    const double tasks = seen->made_bytes / (double)tsi_chunk_op_bytes_max(op);
    choice->repeat_ns = tsi_chunk_op_reads_store(op)
                            ? seen->made_bytes
                            : tasks * (double)tsi_chunk_op_cost_ns(program, op);
    for (int k = 0; k < op->input_count; k++) {
        const int source = op->inputs[k].op;
        const double share = find_share(program, op, k);
        if (tsi_round_repeats_input(round, i, k)) {
            choice->repeat_ns += share * round->choices[source].repeat_ns;
            choice->kept_bytes += share * round->choices[source].kept_bytes;
        } else {
            choice->kept_bytes += share * round->rehearsal.ops[source].made_bytes;
        }
    }
    choice->is_repeatable = choice->repeat_ns <= REPEAT_NS_PER_BYTE_MAX * seen->made_bytes &&
                            2 * choice->kept_bytes <= seen->made_bytes;
    choice->is_relieved =
        choice->is_repeatable && (tsi_round_is_burden(round, i) || choice->has_early_reader);
}

static void
postpone_minor_copies(const struct tsi_round *round)
{
    const struct tsi_rehearsal_op *seen = round->rehearsal.ops;
    double most_bytes = 0;
    for (int i = 0; i < round->program->op_count; i++) {
        const struct tsi_round_op *choice = &round->choices[i];
        if (choice->is_relieved && choice->has_late_reader && choice->has_timely_reader) {
            most_bytes = fmax(most_bytes, seen[i].held_bytes);
        }
    }
    for (int i = 0; i < round->program->op_count; i++) {
        round->choices[i].is_relieved &=
            seen[i].held_bytes >= fmin(most_bytes / MINOR_PART, round->room_bytes);
    }
}

// The inputs of `op` that read `source`, one bit each.
static uint64_t
find_inputs(const struct tsi_chunk_op *op, int source)
{
    uint64_t inputs = 0;
    for (int k = 0; k < op->input_count; k++) {
        inputs |= (uint64_t)(op->inputs[k].op == source) << k;
    }
    return inputs;
}

// Follows the drivers of a pile to the earliest array that other operations read too. The reader on
// that way counts as late, unless the array would then have no timely reader left.
static void
separate_pile(const struct tsi_round *round, int pile)
{
    const struct tsi_program *program = round->program;
    struct tsi_rehearsal_op *seen = round->rehearsal.ops;
    int shared = -1;
    int reader = -1;
    for (int at = pile; seen[at].inputs.drivers != 0;) {
        const int from = program->ops[at].inputs[__builtin_ctzll(seen[at].inputs.drivers)].op;
        if (round->choices[from].reader < 0) {
            shared = from;
            reader = at;
        }
        at = from;
    }
    if (shared < 0 ||
        (find_inputs(&program->ops[reader], shared) & ~seen[reader].late_inputs) == 0) {
        return;
    }
    for (int i = shared + 1; i < program->op_count; i++) {
        if (i != reader && (find_inputs(&program->ops[i], shared) & ~seen[i].late_inputs) != 0) {
            seen[reader].late_inputs |= find_inputs(&program->ops[reader], shared);
            round->choices[shared].has_early_reader = true;
            return;
        }
    }
}

static double
count_crowding_bytes(const struct tsi_round *round, int op)
{
    const struct tsi_rehearsal_op *seen = &round->rehearsal.ops[op];
    return seen->overflows && !round->choices[op].has_late_reader ? seen->held_bytes : 0;
}

// Without late readers, memory is exceeded because readers advance together: their chunks come in
// the order of another reader, or their partial results add up. The later half then gets a pass of
// its own.
static void
separate_piles(const struct tsi_round *round)
{
    const int count = round->program->op_count;
    double left_bytes = 0;
    double most_bytes = 0;
    memset(round->choices, 0, (size_t)count * sizeof *round->choices);
    tsi_round_classify_readers(round);
    for (int i = 0; i < count; i++) {
        left_bytes += count_crowding_bytes(round, i) / 2;
        most_bytes = fmax(most_bytes, count_crowding_bytes(round, i));
    }
    for (int i = count - 1; i >= 0 && left_bytes > 0; i--) {
        if (count_crowding_bytes(round, i) > most_bytes / MINOR_PART) {
            separate_pile(round, i);
            left_bytes -= count_crowding_bytes(round, i);
        }
    }
}

// Which version of an input a version of operation `op` reads: 0 is the original, 1 the copy.
static int
find_version(const struct tsi_round *round, int op, int version, int input)
{
    const struct tsi_round_op *source = &round->choices[round->program->ops[op].inputs[input].op];
    return version == 1 ? tsi_round_repeats_input(round, op, input)
                        : is_late(round, op, input) && source->is_relieved;
}

// Decides which versions of each operation are needed, and returns their number.
static int
mark_versions(const struct tsi_round *round)
{
    const struct tsi_program *program = round->program;
    int count = 0;
    for (int i = 0; i < program->op_count; i++) {
        round->choices[i].is_used[0] = round->choices[i].is_target;
        round->choices[i].is_used[1] = false;
    }
    for (int i = program->op_count - 1; i >= 0; i--) {
        struct tsi_round_op *choice = &round->choices[i];
        choice->is_used[0] = choice->is_used[0] || !choice->is_used[1];
        for (int version = 0; version < 2; version++) {
            count += choice->is_used[version];
            for (int k = 0; k < program->ops[i].input_count && choice->is_used[version]; k++) {
                round->choices[program->ops[i].inputs[k].op]
                    .is_used[find_version(round, i, version, k)] = true;
            }
        }
    }
    return count;
}

// A thin slice is costly to repeat by itself, but costs little if its input is repeated anyway.
static bool
is_by_product(const struct tsi_round *round, int i)
{
    const struct tsi_chunk_op *op = &round->program->ops[i];
    return tsi_chunk_op_is_move(op) && round->choices[i].may_repeat &&
           round->choices[op->inputs[0].op].is_used[1];
}

// Returns the number of operations of the next program.
static int
choose_copies(const struct tsi_round *round)
{
    const int count = round->program->op_count;
    for (int i = 0; i < count; i++) {
        weigh_repeat(round, i);
    }
    postpone_minor_copies(round);
    (void)mark_versions(round);
    for (int i = 0; i < count; i++) {
        round->choices[i].is_repeatable |= is_by_product(round, i);
    }
    return mark_versions(round);
}

static bool
append_versions(struct tsi_round *round, int i, struct tsi_program *next)
{
    struct tsi_chunk_op op = round->program->ops[i];
    struct tsi_round_op *choice = &round->choices[i];
    if (choice->is_used[0] && choice->is_used[1] && op.source_id == 0) {
        op.source_id = ++round->source_count;
    }
    // If both versions led, each would run ahead of the other. The next round chooses again.
    if (choice->is_used[0] && choice->is_used[1]) {
        op.leads = false;
        op.slowest_axis = 0;
    }
    const struct tsi_input *inputs = op.inputs;
    for (int version = 0; version < 2; version++) {
        if (!choice->is_used[version]) {
            continue;
        }
        op.inputs = tsi_arena_copy(round->arena, inputs, (size_t)op.input_count * sizeof *inputs);
        if (op.inputs == NULL && op.input_count > 0) {
            return false;
        }
        for (int k = 0; k < op.input_count; k++) {
            op.inputs[k].op =
                round->choices[inputs[k].op].place[find_version(round, i, version, k)];
        }
        op.is_deferred = false;
        choice->place[version] = (uint16_t)next->op_count;
        next->ops[next->op_count++] = op;
    }
    return true;
}

// Whether a large array waits for a later pass.
static bool
needs_pass(const struct tsi_round *round)
{
    for (int i = 0; i < round->program->op_count; i++) {
        const struct tsi_round_op *choice = &round->choices[i];
        if (choice->is_relieved && choice->is_used[1] && tsi_round_is_held_whole(round, i)) {
            return true;
        }
    }
    return false;
}

// Fills `next->ops`, unless there is nothing to copy.
static bool
append_ops(struct tsi_round *round, struct tsi_program *next)
{
    const struct tsi_program *program = round->program;
    int count = choose_copies(round);
    // The inputs of a stencil can be late too, but columns read less than a pass for each would.
    if ((count == program->op_count || !needs_pass(round)) && !round->declines_columns) {
        const bool has_memory = tsi_columns_divide(round, next);
        if (!has_memory || next->ops != NULL) {
            round->has_new_columns = true;
            return has_memory;
        }
    }
    if (count == program->op_count && round->separations++ < VAIN_SEPARATIONS_MAX) {
        separate_piles(round);
        count = choose_copies(round);
    }
    if (count == program->op_count || count > TSI_PROGRAM_OPS_MAX) {
        return true;
    }
    next->ops = tsi_calloc((size_t)count, sizeof *next->ops);
    bool has_memory = next->ops != NULL;
    for (int i = 0; i < program->op_count && has_memory; i++) {
        has_memory = append_versions(round, i, next);
    }
    return has_memory;
}

bool
tsi_round_add_copies(struct tsi_round *round, struct tsi_program *next)
{
    const struct tsi_program *program = round->program;
    bool has_memory = append_ops(round, next);
    if (next->ops == NULL) {
        return has_memory;
    }
    next->target_count = program->target_count;
    next->targets = tsi_arena_copy(round->arena, program->targets,
                                   (size_t)program->target_count * sizeof *program->targets);
    has_memory = has_memory && next->targets != NULL;
    for (int i = 0; i < program->target_count && has_memory; i++) {
        next->targets[i].op = round->choices[program->targets[i].op].place[0];
    }
    struct tsi_error error = {.status = TESS_OK};
    if (!has_memory || tsi_program_number(next, &error) != TESS_OK ||
        tsi_program_validate(next, &error) != TESS_OK) {
        tsi_free(next->ops);
        next->ops = NULL;
    }
    return has_memory && error.status != TESS_ENOMEM;
}
