// SPDX-License-Identifier: Apache-2.0
//
// What a thread of the embedded runtime does: deliver result chunks, or execute tasks, or wait.
//
// A thread takes tasks from a ring without the lock, and collects the finished runs. It puts them
// into the inbox when it has enough, when that took long enough, sooner if another thread is idle,
// or when the ring is empty. If no other thread is driving the cores, it then does so until the
// inbox is empty. Threads therefore do not queue for the lock, and the more there are, the more
// runs share one turn of the cores.
//
// A small amount of work is left to one thread. If the session's thread would only wait for it,
// that thread does it, because two wake-ups take longer than most tiny computes.
//
// Threads begin with the floating point of the one that opened the session, so they set it to what
// the standard says: the program may round otherwise, or take the smallest numbers for zero.

#include <fenv.h>
#include <string.h>

#include "engine/base/busy.h"
#include "engine/base/clock.h"
#include "engine/runtime/local.h"

enum {
    // The time after which a thread reports its runs if another thread is idle.
    ENDS_OLD_NS = 20000,
    // Deliveries that are made together.
    DELIVERIES_MAX = 64,
};

// Chunks of one job that are copied to its caller together.
struct deliveries {
    struct tsi_local_delivery items[DELIVERIES_MAX];
    uint32_t tasks[DELIVERIES_MAX];
    size_t count;
};

static void
take_deliveries(struct tsi_local *local, struct deliveries *taken)
{
    const uint32_t job = tsi_vec_last(&local->deliveries).number;
    size_t bytes = 0;
    taken->count = 0;
    while (local->deliveries.count > 0 && taken->count < DELIVERIES_MAX &&
           bytes < TSI_LOCAL_DELIVERY_BYTES) {
        const struct tsi_local_delivery *next = &tsi_vec_last(&local->deliveries);
        if (next->number != job) {
            return;
        }
        bytes += next->bytes;
        local->delivery_bytes -= next->bytes;
        taken->tasks[taken->count] = next->task;
        taken->items[taken->count++] = tsi_vec_pop(&local->deliveries);
    }
}

// Copies chunks into the caller's memory, outside the lock.
static void
copy_chunks(struct tsi_local *local, const struct deliveries *taken)
{
    struct tsi_local_job *job = taken->items[0].job;
    const struct tsi_program *program = job->plan.program;
    job->pins++;
    tsi_local_unlock(local, TSI_LOCAL_IS_BUSY);
    bool is_taken = true;
    for (size_t i = 0; i < taken->count && is_taken; i++) {
        const uint32_t task = taken->tasks[i];
        const int op = tsi_program_op_of(program, task);
        const int64_t chunk = task - program->ops[op].task_base;
        is_taken = tsi_future_deliver(job->future, op, chunk, taken->items[i].chunk->data,
                                      tsi_chunk_op_bytes(&program->ops[op], chunk), NULL);
    }
    pthread_mutex_lock(&local->lock);
    if (!is_taken) {
        tsi_local_fail_job(local, job, "compute: a chunk of the result was refused");
    }
    job->pins--;
}

// Delivers some chunks of one job, and tells the scheduler's core. A job with a delivery to come
// stays, because the scheduler waits for this.
static void
deliver(struct tsi_local *local)
{
    struct deliveries taken;
    take_deliveries(local, &taken);
    const struct tsi_local_delivery *first = &taken.items[0];
    struct tsi_sched_event event = {.kind = TSI_SCHED_TARGETS_TAKEN, .peer = TSI_LOCAL_CLIENT};
    event.targets_taken.job = first->number;
    event.targets_taken.tasks = taken.tasks;
    event.targets_taken.count = taken.count;
    if (tsi_local_job(local, first->number) == first->job && first->job->future != NULL &&
        !first->job->ends) {
        copy_chunks(local, &taken);
        tsi_local_settle_job(local, first->job);
    }
    for (size_t i = 0; i < taken.count; i++) {
        tsi_discards_add(&local->attempts.discards, taken.items[i].chunk);
    }
    tsi_local_sched_event(local, &event);
}

// Feeds the end of a run to the worker's core.
static void
report(struct tsi_local *local, uint32_t run)
{
    struct tsi_attempt_slot *slot = &local->attempts.slots[run];
    struct tsi_worker_event event = {.kind = TSI_WORKER_EXECUTED};
    event.executed.run = run;
    event.executed.status = slot->error.status;
    event.executed.handle = slot->output;
    event.executed.bytes = slot->output != NULL ? slot->output_bytes : 0;
    event.executed.text = slot->error.status != TESS_OK ? slot->error.text : NULL;
    event.executed.duration_us = slot->duration_us;
    event.executed.checksum = slot->checksum;
    event.executed.is_unstarted = slot->lacks_output;
    local->long_runs -= slot->is_long ? 1 : 0;
    if (slot->reader != NULL) {
        ((struct tsi_local_job *)slot->reader)->pins--;
    }
    tsi_local_worker_event(local, &event);
}

void
tsi_local_report_waiting(void *context, uint32_t run)
{
    struct tsi_local *local = context;
    pthread_mutex_lock(&local->lock);
    local->now_ns = tsi_clock_ns();
    report(local, run);
    tsi_local_pump_and_unlock(local);
}

static void
report_inbox(struct tsi_local *local)
{
    struct tsi_local_inbox *inbox = &local->inbox;
    uint32_t runs[TSI_ATTEMPT_SLOTS];
    pthread_mutex_lock(&inbox->lock);
    const size_t count = inbox->count;
    memcpy(runs, inbox->runs, count * sizeof *runs);
    local->each_ns = (local->each_ns * 7 + inbox->spent_ns / count) / 8;
    inbox->spent_ns = inbox->count = 0;
    pthread_mutex_unlock(&inbox->lock);
    local->now_ns = tsi_clock_ns();
    for (size_t i = 0; i < count; i++) {
        report(local, runs[i]);
    }
}

// Adds the runs to the inbox, and drives the cores unless another thread does.
static void
hand_in(struct tsi_local *local, struct tsi_attempt_batch *batch, enum tsi_local_next next)
{
    struct tsi_local_inbox *inbox = &local->inbox;
    tsi_attempt_batch_end(batch, &local->attempts);
    pthread_mutex_lock(&inbox->lock);
    memcpy(inbox->runs + inbox->count, batch->runs, batch->count * sizeof *batch->runs);
    inbox->count += batch->count;
    inbox->spent_ns += batch->last_ns - batch->first_ns;
    bool drives = !inbox->has_driver;
    inbox->has_driver = true;
    pthread_mutex_unlock(&inbox->lock);
    while (drives) {
        pthread_mutex_lock(&local->lock);
        report_inbox(local);
        tsi_local_move(local);
        pthread_mutex_lock(&inbox->lock);
        drives = inbox->has_driver = inbox->count > 0;
        pthread_mutex_unlock(&inbox->lock);
        tsi_local_unlock(local, drives ? TSI_LOCAL_IS_BUSY : next);
    }
}

// Whether an idle thread would wait too long for the batch, if this one began another task.
static bool
is_waited_for(struct tsi_local *local, const struct tsi_attempt_batch *batch)
{
    return (batch->last_ns - batch->first_ns >= ENDS_OLD_NS ||
            local->shown_each_ns == UINT64_MAX) &&
           tsi_team_is_waiting(local->team);
}

// Executes the next task, if there is one. A user's function may take any time, so the finished
// runs are reported first: other threads may need the tasks that follow from them.
static bool
execute_next(struct tsi_local *local, struct tsi_attempt_batch *batch)
{
    uint32_t run = 0;
    if (!tsi_attempt_batch_take(batch, &local->attempts, &run)) {
        return false;
    }
    if (local->attempts.slots[run].may_block && batch->count > 0) {
        hand_in(local, batch, TSI_LOCAL_IS_BUSY);
        tsi_attempt_batch_begin(batch);
    }
    tsi_attempt_batch_execute(batch, &local->attempts, run);
    return true;
}

// Delivers some chunks or executes some tasks; false if there were none.
static bool
do_some(struct tsi_local *local)
{
    if (local->shown_deliveries > 0) {
        pthread_mutex_lock(&local->lock);
        if (local->deliveries.count > 0) {
            deliver(local);
            tsi_local_move(local);
        }
        tsi_local_unlock(local, TSI_LOCAL_WORKS);
        return true;
    }
    struct tsi_attempt_batch batch;
    tsi_discards_free(&local->attempts.discards);
    tsi_attempt_batch_begin(&batch);
    while (execute_next(local, &batch) && !is_waited_for(local, &batch)) {
    }
    if (batch.count > 0) {
        hand_in(local, &batch, TSI_LOCAL_WORKS);
    }
    return batch.count > 0;
}

static void
tick(struct tsi_local *local)
{
    struct tsi_sched_event event = {.kind = TSI_SCHED_TICK};
    pthread_mutex_lock(&local->lock);
    tsi_local_sched_event(local, &event);
    tsi_local_move(local);
    tsi_local_unlock(local, TSI_LOCAL_WORKS);
}

void *
tsi_local_thread(void *argument)
{
    struct tsi_local *local = argument;
    (void)fesetenv(FE_DFL_ENV);
    (void)tsi_busy_set(true);
    tsi_team_join(local->team);
    while (!local->closing) {
        const int others = tsi_team_size() - tsi_team_idle(local->team) - 1;
        if (tsi_local_demand(local, others) == 0 && !tsi_team_wait(local->team)) {
            tick(local);
        } else if (!local->closing) {
            (void)do_some(local);
        }
    }
    (void)tsi_busy_set(false);
    return NULL;
}

static bool
is_tiny(const struct tsi_program *program)
{
    const double tiny_ns = 1000000;
    const double task_ns = 1000; // beside its work
    double cost_ns = 0;
    for (int i = 0; i < program->op_count && cost_ns < tiny_ns; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        cost_ns += (double)op->task_count * (task_ns + (double)tsi_chunk_op_cost_ns(program, op));
    }
    return cost_ns < tiny_ns;
}

// Whether the session's thread may do what `future` needs. It does no matrix products: OpenBLAS may
// have to be told to keep to a thread, which then holds for the user's own products too. Nor
// does it run a call that was declared to take long, which nobody could interrupt. In a session
// that is watched it does all that is tiny, and nothing else.
static bool
may_help(const struct tess_future *future, const struct tsi_program *program)
{
    const uint64_t long_ns = 1000000;
    for (int i = 0; i < program->op_count; i++) {
        if (program->ops[i].call.cost_ns >= long_ns) {
            return false;
        }
    }
    const bool has_time = future->session->watch != NULL ? is_tiny(program) : future->is_awaited;
    return has_time && future->session->futures == future && future->next == NULL &&
           tsi_program_library_bytes(program) == 0;
}

// Whether no thread has begun a task that it has not reported. The lock is held.
static bool
is_quiet(const struct tsi_local *local)
{
    return tsi_worker_stats(local->worker).running == tsi_ring_count(&local->attempts.ring);
}

// Whether other threads would not finish the waiting tasks sooner.
static bool
is_best_done_alone(const struct tsi_local *local, const struct tsi_local_job *job)
{
    return tsi_local_threads_useful(local) == 1 ||
           (tsi_ring_count(&local->attempts.ring) == 1 && is_tiny(job->plan.program));
}

void
tsi_local_help_and_unlock(struct tsi_local *local, const struct tess_future *future)
{
    struct tsi_local_job *job = future->backend_data;
    fenv_t env;
    if (job == NULL || !is_quiet(local) || !may_help(future, job->plan.program) ||
        fegetenv(&env) != 0) {
        tsi_local_unlock(local, TSI_LOCAL_LEAVES);
        return;
    }
    (void)fesetenv(FE_DFL_ENV);
    job->refs++;
    local->is_helped = true;
    tsi_local_unlock(local, TSI_LOCAL_WORKS);
    while (!future->ended && is_best_done_alone(local, job) && do_some(local)) {
    }
    pthread_mutex_lock(&local->lock);
    local->is_helped = false;
    tsi_local_unlock(local, TSI_LOCAL_LEAVES);
    tsi_local_unref_job(job);
    (void)fesetenv(&env);
}
