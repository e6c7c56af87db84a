// SPDX-License-Identifier: Apache-2.0
//
// Direct runs: the session's thread executes the tasks of a small program one after the other,
// without the cores. Waking threads and keeping the books of a job would take longer than the
// tasks. They are the same tasks, so the results have the same bits.
//
// All chunks stay until the end. A program is therefore left to the cores if its chunks do not
// easily fit together, and also if it needs anything else from them: retries, waits, spilled
// inputs, or chunks that outlive it.

#include <fenv.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/program/user.h"
#include "engine/runtime/local.h"
#include "engine/runtime/scatter.h"

enum {
    TASKS_MAX = 1024, // including those that are not needed, and the chunks of inputs
    // The estimated time up to which further threads would arrive too late to save anything.
    COST_NS_MAX = 200000,
};

struct task {
    bool is_needed;
    struct tsi_buf *chunk; // a reference, once it is made
};

struct direct_run {
    struct tsi_local *local;
    struct tess_future *future;
    const struct tsi_program *program;
    struct task *tasks;
    uint64_t cost_ns;
    uint64_t chunk_bytes;
    uint64_t workspace_bytes;
    size_t input_count_max;
    uint64_t task_count;
};

// A user's function may take any time, and a task that reads or writes a file may be retried.
static bool
is_self_contained(const struct tsi_program *program)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].mode != TSI_TARGET_DELIVER) {
            return false;
        }
    }
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (tsi_chunk_op_calls(op, "tessera.write_chunks") || !tsi_chunk_op_has_output(op)) {
            return false;
        }
    }
    return tsi_program_first_changing(program) == program->op_count;
}

static void
need_inputs(struct direct_run *run, int op, int64_t chunk)
{
    const struct tsi_chunk_op *reader = &run->program->ops[op];
    size_t count = 0;
    for (int i = 0; i < reader->input_count; i++) {
        const struct tsi_chunk_op *input = &run->program->ops[reader->inputs[i].op];
        if (input->work == TSI_WORK_FOREIGN) { // its chunks are there, so a bound is enough
            count += input->task_count;
            continue;
        }
        struct task *sources = run->tasks + input->task_base;
        struct tsi_chunk_set set = tsi_program_deps(run->program, (uint32_t)op, i, chunk);
        for (int64_t source = 0; tsi_chunk_set_next(&set, &source); count++) {
            sources[source].is_needed = true;
        }
    }
    run->input_count_max = count > run->input_count_max ? count : run->input_count_max;
}

static void
weigh_op(struct direct_run *run, int index)
{
    const struct tsi_chunk_op *op = &run->program->ops[index];
    const bool is_target = tsi_future_has_target(run->future, index);
    const uint64_t cost_ns = tsi_chunk_op_cost_ns(run->program, op);
    for (uint32_t chunk = 0; chunk < op->task_count && run->cost_ns <= COST_NS_MAX; chunk++) {
        struct task *task = &run->tasks[op->task_base + chunk];
        task->is_needed = task->is_needed || is_target;
        if (task->is_needed) {
            run->cost_ns += cost_ns;
            run->chunk_bytes += tsi_chunk_op_bytes(op, chunk);
            need_inputs(run, index, chunk);
        }
    }
    run->workspace_bytes =
        tsi_number_larger_u64(run->workspace_bytes, tsi_chunk_op_workspace_max(run->program, op));
}

// Finds the needed tasks, and returns whether they are short enough.
static bool
weigh(struct direct_run *run)
{
    for (int i = run->program->op_count - 1; i >= 0 && run->cost_ns <= COST_NS_MAX; i--) {
        if (tsi_chunk_op_is_computed(&run->program->ops[i])) {
            weigh_op(run, i);
        }
    }
    return run->cost_ns <= COST_NS_MAX;
}

// Half of the free memory is left to other jobs, which do not know of this one.
static bool
find_room(struct tsi_local *local, uint64_t bytes, uint64_t *peak_bytes)
{
    pthread_mutex_lock(&local->lock);
    const struct tsi_worker_stats stats = tsi_worker_stats(local->worker);
    const uint64_t used = stats.bytes_held + stats.bytes_reserved + stats.bytes_fetching;
    const uint64_t taken = used + local->aside_bytes;
    pthread_mutex_unlock(&local->lock);
    *peak_bytes = used + bytes;
    return taken < local->memory_bytes && bytes <= (local->memory_bytes - taken) / 2;
}

// Returns false unless all persisted chunks that are needed are in memory.
static bool
pin_persisted(const struct direct_run *run)
{
    struct tsi_backend *backend = &run->local->backend;
    for (int i = 0; i < run->program->op_count; i++) {
        const struct tsi_chunk_op *op = &run->program->ops[i];
        for (uint32_t chunk = 0; op->work == TSI_WORK_KEPT && chunk < op->task_count; chunk++) {
            struct task *task = &run->tasks[op->task_base + chunk];
            if (task->is_needed && backend->pin(backend, op->kept.job, op->kept.base + chunk,
                                                &task->chunk) != TESS_OK) {
                return false;
            }
        }
    }
    return true;
}

static struct tsi_exec_chunk
view_chunk(const struct direct_run *run, const struct tsi_chunk_op *op, int64_t chunk)
{
    if (op->work == TSI_WORK_FOREIGN) {
        const struct tess_array *x = run->future->plan.foreign[op->foreign.array];
        return (struct tsi_exec_chunk){
            .data = tsi_chunk_origin(&x->grid, chunk, x->memory.data, x->memory.stride),
            .strides = x->memory.stride};
    }
    struct tsi_buf *buf = run->tasks[op->task_base + chunk].chunk;
    return (struct tsi_exec_chunk){.data = buf->data, .own = tsi_buf_is_own(buf) ? buf : NULL};
}

static void
list_inputs(const struct direct_run *run, struct tsi_attempt_slot *slot)
{
    const struct tsi_chunk_op *reader = &run->program->ops[slot->op];
    slot->input_count = 0;
    for (int i = 0; i < reader->input_count; i++) {
        const struct tsi_chunk_op *source = &run->program->ops[reader->inputs[i].op];
        struct tsi_chunk_set set =
            tsi_program_deps(run->program, (uint32_t)slot->op, i, slot->chunk);
        for (int64_t chunk = 0; tsi_chunk_set_next(&set, &chunk);) {
            slot->inputs[slot->input_count++] = view_chunk(run, source, chunk);
        }
    }
}

static void
leave_to_caller(void *)
{
}

// The place of the slot's chunk in the caller's result, or NULL if it must be made elsewhere.
static struct tsi_buf *
wrap_place(const struct direct_run *run, const struct tsi_attempt_slot *slot)
{
    const struct tsi_chunk_op *op = &run->program->ops[slot->op];
    void *array = tsi_future_place(run->future, slot->op);
    if (array == NULL || !tsi_exec_makes_in_place(op) ||
        !tsi_chunk_is_span(&op->array, slot->chunk)) {
        return NULL;
    }
    const size_t item_bytes = tess_dtype_bytes((tess_dtype)op->dtype);
    void *place = tsi_scatter_place(&op->array, slot->chunk, item_bytes, array);
    return tsi_buf_wrap(place, slot->output_bytes, leave_to_caller, NULL);
}

// Executes and delivers the needed tasks of the slot's operation, until one fails.
static void
execute_op(struct direct_run *run, struct tsi_attempt_slot *slot, tess_profile_row *row)
{
    const struct tsi_chunk_op *op = &run->program->ops[slot->op];
    for (uint32_t chunk = 0; chunk < op->task_count && slot->error.status == TESS_OK; chunk++) {
        struct task *task = &run->tasks[op->task_base + chunk];
        if (!task->is_needed) {
            continue;
        }
        slot->chunk = chunk;
        slot->output_bytes = tsi_chunk_op_bytes(op, chunk);
        slot->output = NULL;
        slot->place = wrap_place(run, slot);
        list_inputs(run, slot);
        tsi_attempt_slot_execute(slot, run->local->attempts.files);
        task->chunk = slot->output;
        row->tasks++;
        run->task_count++;
        if (slot->error.status == TESS_OK &&
            !tsi_future_deliver(run->future, slot->op, chunk, task->chunk->data, slot->output_bytes,
                                NULL)) {
            tsi_error_set(&slot->error, TESS_ENOMEM, "compute: a chunk of the result was refused");
        }
    }
}

// Tasks must not see the rounding mode of the program.
static void
execute_all(struct direct_run *run, struct tsi_attempt_slot *slot)
{
    fenv_t environment;
    (void)fegetenv(&environment);
    (void)fesetenv(FE_DFL_ENV);
    uint64_t start_ns = tsi_clock_ns();
    for (slot->op = 0; slot->op < run->program->op_count; slot->op++) {
        if (tsi_chunk_op_is_computed(&run->program->ops[slot->op])) {
            tess_profile_row *row = &run->future->tally->rows[slot->op];
            execute_op(run, slot, row);
            row->kernel_ns = tsi_clock_ns() - start_ns;
            start_ns += row->kernel_ns;
        }
    }
    (void)fesetenv(&environment);
}

// Returns false if the job has not begun.
static bool
execute_if_possible(struct direct_run *run)
{
    struct tsi_worker_peak peak = {.name = TSI_LOCAL_WORKER_NAME};
    if (!weigh(run) ||
        !find_room(run->local, run->chunk_bytes + run->workspace_bytes, &peak.predicted) ||
        !pin_persisted(run)) {
        return false;
    }
    struct tsi_attempt_slot slot = {.program = run->program};
    slot.inputs = tsi_alloc((run->input_count_max + 1) * sizeof *slot.inputs);
    if (slot.inputs == NULL) {
        return false;
    }
    execute_all(run, &slot);
    tsi_free(slot.inputs);
    peak.measured = peak.predicted;
    const struct tsi_job_costs costs = {run->task_count, peak.predicted, peak.measured, &peak, 1};
    tsi_future_set_costs(run->future, &costs);
    tsi_future_end(run->future, slot.error.status, slot.error.text);
    return true;
}

bool
tsi_local_run_directly(struct tsi_local *local, struct tess_future *future)
{
    const struct tsi_program *program = future->plan.program;
    if ((!future->is_awaited && future->session->watch == NULL) || future->tally == NULL ||
        program->task_count > tsi_threshold(TASKS_MAX) || !is_self_contained(program) ||
        tsi_program_library_bytes(program) > 0) {
        return false;
    }
    struct direct_run run = {.local = local, .future = future, .program = program};
    run.tasks = tsi_calloc((size_t)program->task_count + 1, sizeof *run.tasks);
    const bool has_run = run.tasks != NULL && execute_if_possible(&run);
    for (uint32_t i = 0; i < program->task_count && run.tasks != NULL; i++) {
        tsi_buf_unref(run.tasks[i].chunk);
    }
    tsi_free(run.tasks);
    return has_run;
}
