// SPDX-License-Identifier: Apache-2.0
//
// An attempt reserves time and memory on its worker from its assignment until its report.

#include "scheduler/core/sched_attempt.h"

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "scheduler/core/sched_broadcast.h"
#include "scheduler/core/sched_fair.h"
#include "scheduler/core/sched_steal.h"
#include "scheduler/core/sched_trouble.h"

enum {
    // What a task of an operation that was never run takes at least, for all that is known.
    UNKNOWN_US = 2000,
    // The same for one that goes far away: so many times what the cost model says.
    UNKNOWN_TIMES = 4,
    FILLED_BYTES_PER_US = 500,
};

// How long a task is taken to run. Before one of its operation was measured it may be anything, so
// few are given at once; where it takes longer to hear of them than to take some back, more are.
// It takes at least the time to fill its `bytes`, and so does one that gathers parts: given far
// ahead, that would only have them twice in memory.
uint32_t
tsi_sched_attempt_estimate_us(const struct tsi_sched_op *op, const struct tsi_sched_worker *worker,
                              uint64_t bytes)
{
    const uint64_t filling_us = bytes / FILLED_BYTES_PER_US;
    if ((op->gathers || !op->is_measured) && filling_us > op->duration_us &&
        filling_us > UNKNOWN_US) {
        return (uint32_t)tsi_number_smaller_u64(filling_us, UINT32_MAX);
    }
    if (tsi_sched_pace_is_slow(&worker->pace)) {
        const double slow_us = op->duration_us * tsi_sched_pace_factor(&worker->pace);
        return (uint32_t)tsi_number_smaller_u64((uint64_t)slow_us + UNKNOWN_US, UINT32_MAX);
    }
    if (op->is_measured || op->duration_us > UNKNOWN_US) {
        return op->duration_us;
    }
    const uint32_t guess = op->duration_us * UNKNOWN_TIMES;
    return tsi_sched_link_is_long(worker->delay_us) && guess < UNKNOWN_US ? guess : UNKNOWN_US;
}

// Notes what the worker's newest attempt must fetch.
static void
note_fetches(struct tsi_sched *sched, struct tsi_sched_worker *worker,
             const struct tsi_sched_missing *missing)
{
    if (missing->bytes == 0) {
        return;
    }
    worker->inlined_bytes += missing->inlined;
    const uint32_t sequence = worker->attempts.items[worker->attempt_last].sequence;
    worker->attempts.items[worker->attempt_last].fetches = true;
    tsi_sched_steal_begin_fetch(sched, worker, sequence, missing->bytes);
    if (missing->broadcast.key != 0) {
        tsi_sched_broadcast_begin(sched, worker, missing->broadcast, sequence);
    }
}

bool
tsi_sched_attempt_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                        struct tsi_sched_job *job, uint32_t task, size_t location_first,
                        const struct tsi_sched_missing *missing)
{
    if (!tsi_vec_reserve(&worker->assigns, 1) ||
        !tsi_sched_worker_give_program(sched, worker, job)) {
        return false;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    const uint64_t bytes = tsi_sched_attempt_bytes(job, op, task, missing);
    const struct tsi_sched_attempt attempt = {
        .sequence = worker->next_sequence,
        .job_slot = job->slot,
        .task = task,
        .rank = job->tasks[task].where,
        .estimate_us = job->ops[op].waits > 0
                           ? 0
                           : tsi_sched_attempt_estimate_us(&job->ops[op], worker, bytes),
        .is_apart = job->attempts.count > 0 && tsi_sched_trouble_get(job, task).is_apart,
        .waits = job->ops[op].waits > 0,
        .gathers = job->ops[op].gathers,
        .follows = tsi_sched_task_state(&job->tasks[task]) == TSI_TASK_WAITING,
        .is_long = tsi_sched_fair_is_long(worker, &job->ops[op]),
        .bytes = bytes,
        .since_ns = sched->now_ns,
    };
    if (worker->outstanding == 0 && worker->delay_us > 0) {
        worker->delay_sequence = attempt.sequence;
        worker->delay_from_ns = sched->now_ns;
    }
    const uint32_t at = tsi_sched_worker_add_attempt(worker, &attempt);
    if (at == TSI_ATTEMPT_NONE) {
        return false;
    }
    worker->known.items[job->slot].assigned += tsi_sched_grain_is_large(&job->ops[op]) ? 1 : 0;
    worker->next_sequence += TSI_PLANTED(reused_sequence) ? 0 : 1;
    if (tsi_sched_rank_before(sched->rank_now, attempt.rank)) {
        sched->rank_now = attempt.rank;
    }
    worker->assigns.items[worker->assigns.count++] = (struct tsi_assignment){
        .job = job->id,
        .task = task,
        .sequence = attempt.sequence,
        .rank = attempt.rank,
        .location_count = (uint32_t)(worker->locations.count - location_first),
    };
    sched->queued -= attempt.follows ? 0 : 1;
    tsi_sched_task_set_count(&job->tasks[task], 0);
    tsi_sched_job_move(job, op, task, TSI_TASK_ASSIGNED);
    job->tasks[task].where = worker->slot;
    job->tasks[task].link = at;
    sched->tasks_assigned++;
    note_fetches(sched, worker, missing);
    tsi_sched_bits_set(sched->outbox.items, worker->slot);
    return true;
}
