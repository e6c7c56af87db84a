// SPDX-License-Identifier: Apache-2.0
//
// Time is measured in bytes that have been made.
//
// A long job is sampled. After a number of steps, the operations that are under way are taken as
// finished, and the rehearsal goes on with the rest. If an operation has been piling up chunks, the
// progress of their readers shows how large the pile will get.

#include "engine/plan/rehearsal.h"

#include <math.h>
#include <string.h>

#include "engine/base/map.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/program/needed.h"
#include "engine/program/traversal.h"

enum {
    // Each sample has three quarters of the steps of the one before.
    SAMPLE_STEPS_FIRST = 1 << 18,
    SAMPLE_STEPS_MIN = 1 << 13,
    LEFT_OUT_STEPS_MAX = 1 << 22,
    PILE_CHUNKS_MIN = 4,
    // An input is late if it waits for at least this part of the time in which its pile is made.
    LATE_PART = 4,
    // For more readers of a chunk, all are assumed to be wanted.
    READERS_ASKED_MAX = 4096,
    // The traversal checks whether each reader of a chunk is due. So many checks count as a step.
    READERS_OF_STEP = 4,
};

// A value of the map of held chunks.
struct held {
    float made_at;
    uint32_t readers;
};

struct wait {
    double total;
    uint32_t tasks;
};

struct op_state {
    struct wait *waits; // for each input
    double held_bytes;
    double workspace_bytes;
    double unmade_bytes; // that a sample left out, and that are not counted as held
    double owed_bytes;   // that would be held if it were really finished, here or further on
    uint32_t made;
    uint32_t first_chunk; // that was made
    uint32_t opened;      // chunks, since it was left out
    bool is_kept;
    bool is_skipped;
};

struct stage {
    const struct tsi_program *program;
    struct tsi_rehearsal *result;
    struct tsi_readers readers;
    struct tsi_wanted wanted;
    struct tsi_traversal *traversal;
    struct tsi_needed *hulls;
    struct op_state *ops;
    struct wait *waits;
    struct tsi_map held; // by task
    double held_bytes;
    double room_bytes;
    double peak_bytes_max;
    double now;
    float overflowed_at;
    uint32_t left_out; // where the search for operations that a sample has left out goes on
    uint64_t sample_steps;
    uint64_t sample_began;
    uint64_t sample_ends;
};

static void
hold(struct stage *stage, uint32_t op, double bytes)
{
    struct tsi_rehearsal_op *result = &stage->result->ops[op];
    stage->held_bytes += bytes;
    stage->ops[op].held_bytes += bytes;
    result->held_bytes = fmax(result->held_bytes, stage->ops[op].held_bytes);
}

static void
note_peak(struct stage *stage, uint32_t op)
{
    const double bytes = stage->held_bytes + stage->ops[op].workspace_bytes;
    stage->result->ops[op].peak_bytes = fmax(stage->result->ops[op].peak_bytes, bytes);
    stage->result->peak_bytes = fmax(stage->result->peak_bytes, bytes);
    if (bytes > stage->room_bytes) {
        stage->overflowed_at = (float)stage->now;
    }
}

static uint32_t
count_readers(struct stage *stage, uint32_t op, uint32_t chunk)
{
    const struct tsi_readers *readers = &stage->readers;
    const uint32_t end = readers->ranges[op].first + readers->ranges[op].count;
    uint32_t total = 0;
    uint32_t at = tsi_readers_next(readers, op, chunk, readers->ranges[op].first);
    for (; at < end; at = tsi_readers_next(readers, op, chunk, at + 1)) {
        const struct tsi_edge *edge = &readers->edges[at];
        if (stage->ops[edge->op].is_skipped) {
            continue;
        }
        struct tsi_chunk_set users =
            tsi_program_users(stage->program, edge->op, edge->input, chunk);
        const int64_t count = tsi_chunk_set_count(&users);
        if (stage->wanted.ops[edge->op].is_all || count > READERS_ASKED_MAX) {
            total += (uint32_t)count;
            continue;
        }
        const uint32_t base = stage->program->ops[edge->op].task_base;
        for (int64_t user = 0; tsi_chunk_set_next(&users, &user); stage->result->steps++) {
            total += tsi_wanted_has(&stage->wanted, edge->op, base + (uint32_t)user);
        }
    }
    return total;
}

// Frees the chunks of an input of which this task is the last reader.
static void
read_input(struct stage *stage, uint32_t op, uint32_t chunk, int input, double now)
{
    const uint32_t from = stage->program->ops[op].inputs[input].op;
    const struct tsi_chunk_op *source = &stage->program->ops[from];
    if (!tsi_chunk_op_is_computed(source) || stage->ops[from].is_skipped) {
        return;
    }
    float newest = -1;
    struct tsi_chunk_set deps = tsi_program_deps(stage->program, op, input, chunk);
    for (int64_t dep = 0; tsi_chunk_set_next(&deps, &dep); stage->result->steps++) {
        uint64_t *entry = tsi_map_get(&stage->held, source->task_base + (uint64_t)dep);
        if (entry == NULL) {
            continue;
        }
        struct held held;
        memcpy(&held, entry, sizeof held);
        newest = fmaxf(newest, held.made_at);
        held.readers--;
        memcpy(entry, &held, sizeof held);
        stage->result->ops[from].overflows |= held.made_at <= stage->overflowed_at;
        if (held.readers == 0) {
            tsi_map_remove(&stage->held, source->task_base + (uint64_t)dep);
            hold(stage, from, -(double)tsi_chunk_op_bytes(source, dep));
        }
    }
    if (newest >= 0) {
        stage->ops[op].waits[input].total += now - (double)newest;
        stage->ops[op].waits[input].tasks++;
    }
}

// An operation that has just begun gets some steps to show how it behaves.
static void
begin_op(struct stage *stage, uint32_t op, uint32_t chunk)
{
    const uint64_t steps = stage->sample_steps;
    stage->ops[op].first_chunk = chunk;
    stage->ops[op].workspace_bytes =
        (double)tsi_chunk_op_workspace_max(stage->program, &stage->program->ops[op]);
    stage->sample_ends = tsi_number_smaller_u64(
        tsi_number_larger_u64(stage->sample_ends, stage->result->steps + steps / 4),
        stage->sample_began + 2 * steps);
}

// Returns false when memory is out.
static bool
play_task(struct stage *stage, uint32_t op, uint32_t task)
{
    const struct tsi_chunk_op *maker = &stage->program->ops[op];
    struct tsi_rehearsal_op *result = &stage->result->ops[op];
    const uint32_t chunk = task - maker->task_base;
    const double bytes = (double)tsi_chunk_op_bytes(maker, chunk);
    if (stage->ops[op].made++ == 0) {
        begin_op(stage, op, chunk);
    }
    stage->result->steps++;
    stage->now += bytes;
    result->made_bytes += bytes;
    hold(stage, op, bytes);
    note_peak(stage, op);
    const double before = stage->held_bytes;
    for (int k = 0; k < maker->input_count; k++) {
        read_input(stage, op, chunk, k, stage->now - bytes);
    }
    const double task_bytes = before - stage->held_bytes + bytes + stage->ops[op].workspace_bytes;
    result->task_bytes = fmax(result->task_bytes, task_bytes);
    result->mean_task_bytes += (task_bytes - result->mean_task_bytes) / stage->ops[op].made;
    if (stage->ops[op].is_kept) {
        return true;
    }
    const struct held held = {(float)stage->now, count_readers(stage, op, chunk)};
    stage->result->steps += result->inputs.drives ? held.readers / READERS_OF_STEP : 0;
    if (held.readers == 0) {
        hold(stage, op, -bytes);
        return true;
    }
    uint64_t entry = 0;
    memcpy(&entry, &held, sizeof held);
    return tsi_map_put(&stage->held, task, entry);
}

// The part of its inputs on `edge` that the last reader of `chunk` has; 0 if no reader waits.
static double
find_progress(const struct stage *stage, const struct tsi_edge *edge, uint32_t op, uint32_t chunk)
{
    const struct tsi_program *program = stage->program;
    struct tsi_chunk_set set = tsi_program_users(program, edge->op, edge->input, chunk);
    int64_t user = -1;
    for (int64_t first = 0, step = 0, count;
         (count = tsi_chunk_set_next_run(&set, &first, &step)) > 0;) {
        user = first + (count - 1) * step;
    }
    if (user < 0 || tsi_traversal_has_passed(stage->traversal, edge->op,
                                             program->ops[edge->op].task_base + (uint32_t)user)) {
        return 0;
    }
    double passed = 0;
    double all = 0;
    set = tsi_program_deps(program, edge->op, edge->input, user);
    for (int64_t dep = 0; tsi_chunk_set_next(&set, &dep); all++) {
        passed += tsi_traversal_has_passed(stage->traversal, op,
                                           program->ops[op].task_base + (uint32_t)dep);
    }
    return passed / all;
}

// Whether a chunk is made only when its one reader asks for it. It may then wait long for other
// inputs of that reader, but no further chunks pile up meanwhile.
static bool
is_made_on_demand(const struct stage *stage, uint32_t op, uint32_t chunk)
{
    if (stage->result->ops[op].inputs.drives || stage->readers.ranges[op].count != 1) {
        return false;
    }
    const struct tsi_edge *edge = &stage->readers.edges[stage->readers.ranges[op].first];
    const struct tsi_chunk_set users =
        tsi_program_users(stage->program, edge->op, edge->input, chunk);
    return !stage->program->ops[edge->op].is_deferred && tsi_chunk_set_count(&users) == 1;
}

// The bytes that an operation will hold, out of the `all_bytes` that it makes.
static double
extrapolate_pile(struct stage *stage, uint32_t op, double all_bytes)
{
    const struct op_state *state = &stage->ops[op];
    double bytes = state->held_bytes;
    if (state->is_kept || 2 * bytes <= stage->result->ops[op].made_bytes) {
        return state->is_kept ? all_bytes : bytes;
    }
    for (uint32_t i = 0; i < stage->readers.ranges[op].count; i++) {
        const struct tsi_edge *edge = &stage->readers.edges[stage->readers.ranges[op].first + i];
        const bool is_carried =
            (stage->result->ops[edge->op].inputs.carried >> edge->input & 1) != 0;
        const double progress = is_carried ? 0 : find_progress(stage, edge, op, state->first_chunk);
        // A sample may end among the many tasks that share the same chunks.
        const bool has_begun =
            stage->ops[edge->op].made > 0 && stage->program->ops[edge->op].input_count == 1;
        if (progress == 1 && !has_begun && state->made >= PILE_CHUNKS_MIN &&
            !is_made_on_demand(stage, op, state->first_chunk)) {
            stage->ops[edge->op].waits[edge->input] = (struct wait){all_bytes, 1};
            bytes = all_bytes;
        } else if (progress > 0) {
            bytes = fmax(bytes, state->held_bytes / progress);
        }
    }
    return fmin(bytes, all_bytes);
}

// Whether each task of a reader runs as soon as one chunk exists. If such a reader has not begun,
// it reads another part of the array, and no chunk waits for it.
static bool
is_prompt(const struct stage *stage, int op)
{
    const struct tsi_chunk_op *reader = &stage->program->ops[op];
    if (reader->input_count != 1 || stage->result->ops[op].inputs.drivers == 0) {
        return false;
    }
    const struct tsi_chunk_set deps =
        tsi_program_deps(stage->program, (uint32_t)op, 0, reader->task_count / 2);
    return tsi_chunk_set_count(&deps) == 1;
}

static bool
has_pending_reader(const struct stage *stage, uint32_t op)
{
    for (uint32_t i = 0; i < stage->readers.ranges[op].count; i++) {
        const int reader = stage->readers.edges[stage->readers.ranges[op].first + i].op;
        if (stage->ops[reader].made == 0 && !is_prompt(stage, reader)) {
            return true;
        }
    }
    return false;
}

// Frees what a finished operation holds, unless its readers have not really finished. If their
// results are read only later, either those results or these inputs must wait, whichever are
// smaller.
static void
settle(struct stage *stage, uint32_t op)
{
    struct op_state *state = &stage->ops[op];
    double owed_bytes = 0;
    for (uint32_t i = 0; i < stage->readers.ranges[op].count; i++) {
        const int reader = stage->readers.edges[stage->readers.ranges[op].first + i].op;
        owed_bytes = fmax(owed_bytes, stage->ops[reader].owed_bytes);
    }
    const bool is_awaited = has_pending_reader(stage, op);
    state->owed_bytes =
        state->unmade_bytes > 0 ? fmax(owed_bytes, is_awaited ? state->unmade_bytes : 0) : 0;
    if (!state->is_kept && !is_awaited) {
        hold(stage, op, fmin(owed_bytes - state->held_bytes, 0));
    }
}

// Takes the operations that are under way as finished. What they hold stays at least until the end
// of the sample in which their last reader begins.
static void
end_sample(struct stage *stage)
{
    const uint32_t count = (uint32_t)stage->program->op_count;
    for (uint32_t op = 0; op < count; op++) {
        struct op_state *state = &stage->ops[op];
        if (state->made > 0 && !state->is_skipped && state->made < stage->hulls[op].count) {
            const struct tsi_chunk_op *maker = &stage->program->ops[op];
            const double all_bytes = (double)tsi_chunk_op_array_bytes(maker) *
                                     (double)stage->hulls[op].count / maker->task_count;
            hold(stage, op, extrapolate_pile(stage, op, all_bytes) - state->held_bytes);
            state->unmade_bytes =
                fmax(all_bytes - stage->result->ops[op].made_bytes - state->held_bytes, 0);
            stage->result->ops[op].made_bytes = all_bytes;
            note_peak(stage, op);
        }
    }
    const bool overflows = stage->held_bytes > stage->room_bytes;
    for (uint32_t op = count; op-- > 0;) {
        struct op_state *state = &stage->ops[op];
        if (state->made == 0) {
            continue;
        }
        state->is_skipped = true;
        tsi_traversal_skip(stage->traversal, op);
        stage->result->ops[op].overflows |= overflows && state->held_bytes > 0;
        settle(stage, op);
    }
    tsi_map_clear(&stage->held);
    stage->left_out = 0;
    stage->sample_steps =
        tsi_number_larger_u64(stage->sample_steps / 4 * 3, SAMPLE_STEPS_MIN + count);
    stage->sample_began = stage->result->steps;
    stage->sample_ends = stage->sample_began + stage->sample_steps;
}

// A sample preferably ends before a read, when all tasks that were due have run.
static bool
is_sample_over(const struct stage *stage, uint32_t next_op)
{
    const bool is_source = stage->result->ops[next_op].inputs.streams == 0;
    return stage->result->steps >= stage->sample_ends + (is_source ? 0 : stage->sample_steps);
}

// Whether an operation has tasks that a reader would have asked for, had its sample gone on.
static bool
is_left_out(const struct stage *stage, uint32_t op)
{
    const struct tsi_chunk_op *maker = &stage->program->ops[op];
    if (stage->ops[op].is_skipped || maker->input_count == 0 || stage->hulls[op].count == 0) {
        return false;
    }
    for (uint32_t i = 0; i < stage->readers.ranges[op].count; i++) {
        if (stage->ops[stage->readers.edges[stage->readers.ranges[op].first + i].op].is_skipped) {
            return true;
        }
    }
    return false;
}

// A join is taken as finished when it has read only its first inputs, so the others are opened like
// targets. Returns false if none is left.
static bool
open_left_out(struct stage *stage)
{
    const uint32_t count = (uint32_t)stage->program->op_count;
    for (; stage->left_out < count && stage->result->steps < LEFT_OUT_STEPS_MAX;
         stage->left_out++) {
        const uint32_t op = stage->left_out;
        const struct tsi_needed *hull = &stage->hulls[op];
        while (is_left_out(stage, op) && hull->first + stage->ops[op].opened <= hull->last) {
            const uint32_t task =
                stage->program->ops[op].task_base + (uint32_t)hull->first + stage->ops[op].opened++;
            stage->result->steps++;
            if (tsi_wanted_has(&stage->wanted, op, task)) {
                tsi_traversal_open(stage->traversal, op, task);
                return true;
            }
        }
    }
    return false;
}

static bool
play(struct stage *stage)
{
    while (stage->result->peak_bytes < stage->peak_bytes_max) {
        uint32_t op = 0;
        uint32_t task = 0;
        const enum tsi_traversal_step step = tsi_traversal_peek(stage->traversal, &op, &task);
        if (step != TSI_TRAVERSAL_TASK) {
            if (step == TSI_TRAVERSAL_NO_MEMORY ||
                !(tsi_traversal_open_next(stage->traversal) || open_left_out(stage))) {
                return step == TSI_TRAVERSAL_END;
            }
        } else if (is_sample_over(stage, op)) {
            end_sample(stage);
        } else if (!tsi_chunk_op_is_computed(&stage->program->ops[op]) ||
                   play_task(stage, op, task)) {
            tsi_traversal_advance(stage->traversal);
        } else {
            return false;
        }
    }
    return true;
}

static void
find_late_inputs(const struct stage *stage, int op)
{
    const struct tsi_chunk_op *reader = &stage->program->ops[op];
    struct tsi_rehearsal_op *result = &stage->result->ops[op];
    for (int k = 0; k < reader->input_count; k++) {
        const struct wait *wait = &stage->ops[op].waits[k];
        struct tsi_rehearsal_op *source = &stage->result->ops[reader->inputs[k].op];
        const double mean = wait->tasks > 0 ? wait->total / wait->tasks : 0;
        const double least =
            fmax(source->held_bytes / LATE_PART, source->task_bytes + result->task_bytes);
        if ((result->inputs.streams >> k & 1) != 0 && mean > least) {
            result->late_inputs |= UINT64_C(1) << k;
            source->wait_bytes = fmax(source->wait_bytes, mean);
        }
    }
}

static bool
set_stage(struct stage *stage)
{
    const struct tsi_program *program = stage->program;
    size_t inputs = 0;
    for (int i = 0; i < program->op_count; i++) {
        inputs += (size_t)program->ops[i].input_count;
    }
    if (!tsi_readers_init(&stage->readers, program) ||
        !tsi_wanted_init(&stage->wanted, &stage->readers)) {
        return false;
    }
    stage->traversal = tsi_traversal_new(&stage->wanted, NULL, NULL);
    stage->hulls = tsi_needed_hulls_new(program);
    stage->ops = tsi_calloc((size_t)program->op_count, sizeof *stage->ops);
    stage->waits = tsi_calloc(inputs + 1, sizeof *stage->waits);
    if (stage->traversal == NULL || stage->hulls == NULL || stage->ops == NULL ||
        stage->waits == NULL) {
        return false;
    }
    struct wait *waits = stage->waits;
    for (int i = 0; i < program->op_count; i++) {
        stage->result->ops[i].inputs = tsi_traversal_streams(stage->traversal)[i];
        stage->ops[i].waits = waits;
        waits += program->ops[i].input_count;
        if (program->ops[i].work == TSI_WORK_KEPT) {
            hold(stage, (uint32_t)i, (double)tsi_chunk_op_array_bytes(&program->ops[i]));
        }
    }
    for (int i = 0; i < program->target_count; i++) {
        stage->ops[program->targets[i].op].is_kept = program->targets[i].mode == TSI_TARGET_KEEP;
    }
    return true;
}

bool
tsi_rehearse_below(const struct tsi_program *program, double room_bytes, double peak_bytes,
                   struct tsi_rehearsal *rehearsal)
{
    *rehearsal = (struct tsi_rehearsal){
        .ops = tsi_calloc((size_t)program->op_count, sizeof *rehearsal->ops)};
    struct stage stage = {.program = program,
                          .result = rehearsal,
                          .room_bytes = room_bytes,
                          .peak_bytes_max = peak_bytes,
                          .overflowed_at = -1,
                          .sample_steps = SAMPLE_STEPS_FIRST,
                          .sample_ends = SAMPLE_STEPS_FIRST};
    const bool has_memory = rehearsal->ops != NULL && set_stage(&stage) && play(&stage);
    for (int i = 0; i < program->op_count && has_memory; i++) {
        find_late_inputs(&stage, i);
    }
    tsi_traversal_free(stage.traversal);
    tsi_wanted_fini(&stage.wanted);
    tsi_readers_fini(&stage.readers);
    tsi_map_fini(&stage.held);
    tsi_free(stage.hulls);
    tsi_free(stage.ops);
    tsi_free(stage.waits);
    if (!has_memory) {
        tsi_free(rehearsal->ops);
        rehearsal->ops = NULL;
    }
    return has_memory;
}

bool
tsi_rehearse(const struct tsi_program *program, double room_bytes, struct tsi_rehearsal *rehearsal)
{
    return tsi_rehearse_below(program, room_bytes, INFINITY, rehearsal);
}
