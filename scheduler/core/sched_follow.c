// SPDX-License-Identifier: Apache-2.0
//
// A task that does not follow is placed as usual when its inputs exist. So following is declined
// wherever placement has more to consider than bytes: failures, cut links, silent workers, short
// memory, the shares of persisted arrays, and users' functions.

#include "scheduler/core/sched_follow.h"

#include "engine/base/number.h"
#include "scheduler/core/sched_attempt.h"
#include "scheduler/core/sched_rhythm.h"
#include "scheduler/core/sched_share.h"

enum {
    // Each input that is assigned causes a look at all inputs of its reader.
    MISSING_MAX = 64,
    // A task and its followers.
    RUN_TASKS_MAX = 16,
};

static bool
is_open(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
        const struct tsi_sched_job *job)
{
    return worker->delay_us > 0 && sched->silent_count == 0 && sched->links.count == 0 &&
           !job->grain.keeps && !job->grain.reads_kept && job->failures.count == 0 &&
           !job->doomed && !tsi_sched_worker_is_avoided(worker) &&
           worker->held_bytes + worker->reserved_bytes <= worker->memory_bytes / 2;
}

static bool
is_made_by(const struct tsi_sched_worker *worker, const struct tsi_sched_task *record)
{
    if (tsi_sched_task_state(record) != TSI_TASK_ASSIGNED || record->where != worker->slot) {
        return false;
    }
    const struct tsi_sched_attempt *attempt = &worker->attempts.items[record->link];
    return !attempt->retracting && !attempt->waits && !attempt->has_copy;
}

// A task that only reads an array that is broadcast belongs wherever its neighbours are.
static bool
has_inputs_here(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    uint64_t stream_bytes = 0;
    uint64_t remote_bytes = 0;
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const uint64_t bytes = job->ops[walk.op].bytes_max;
        if (is_made_by(worker, &job->tasks[dep])) {
            stream_bytes += tsi_sched_walk_is_stream(&walk) ? bytes : 0;
            continue;
        }
        if (!tsi_sched_task_is_there(&job->tasks[dep])) {
            return false;
        }
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        remote_bytes += tsi_sched_chunk_is_at(sched, chunk.record, worker->slot) ? 0 : bytes;
    }
    return stream_bytes > 0 && remote_bytes <= stream_bytes / 2;
}

// Whether the worker is making all inputs that a task lacks, and will then be the best place for
// it.
static bool
should_follow(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
              struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    const struct tsi_sched_op *info = &job->ops[op];
    const struct tsi_sched_task *record = &job->tasks[task];
    if (tsi_sched_task_state(record) != TSI_TASK_WAITING || info->calls_user || info->waits > 0 ||
        info->gathers || tsi_sched_task_count(record) > MISSING_MAX) {
        return false;
    }
    const bool has_trouble = job->attempts.count > 0 && tsi_map_get(&job->attempts, task) != NULL;
    return !has_trouble && has_inputs_here(sched, worker, job, op, task) &&
           !(info->target_mode == TSI_TARGET_KEEP && tsi_sched_share_is_full(sched, worker, job));
}

// Assigns a waiting task behind its inputs, if it takes at most `left_us`.
static void
give_follower(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_job *job,
              uint32_t op, uint32_t task, uint64_t left_us)
{
    if (!should_follow(sched, worker, job, op, task)) {
        return;
    }
    const size_t location_first = worker->locations.count;
    struct tsi_sched_missing missing = {0};
    const bool listed = tsi_sched_inputs_locate(sched, worker, job, op, task, &missing);
    const uint64_t bytes = tsi_sched_attempt_bytes(job, op, task, &missing);
    if (!listed || missing.must_wait ||
        tsi_sched_attempt_estimate_us(&job->ops[op], worker, bytes) > left_us ||
        bytes > worker->memory_bytes / 2 - worker->held_bytes - worker->reserved_bytes ||
        !tsi_sched_attempt_begin(sched, worker, job, task, location_first, &missing)) {
        worker->locations.count = location_first;
    }
}

void
tsi_sched_follow_add(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                     struct tsi_sched_job *job)
{
    if (!is_open(sched, worker, job)) {
        return;
    }
    const uint64_t slots = tsi_sched_attempt_slots(sched, worker);
    const uint64_t own = tsi_number_smaller_u64(slots / (uint64_t)worker->threads, RUN_TASKS_MAX);
    const uint64_t most = tsi_number_smaller_u64(worker->outstanding - 1 + own, slots);
    uint32_t at = worker->attempt_last;
    const uint64_t end_us = worker->queued_us - worker->attempts.items[at].estimate_us +
                            tsi_sched_rhythm_prefetch_us(sched, worker);
    for (; at != TSI_ATTEMPT_NONE; at = worker->attempts.items[at].next) {
        const uint32_t task = worker->attempts.items[at].task;
        struct tsi_sched_walk walk;
        uint32_t user = 0;
        tsi_sched_walk_users(&walk, job, tsi_sched_job_op(job, task), task);
        for (int i = 0; i < RUN_TASKS_MAX && tsi_sched_walk_next_user(&walk, &user); i++) {
            if (worker->outstanding >= most || worker->queued_us >= end_us) {
                return;
            }
            give_follower(sched, worker, job, walk.op, user, end_us - worker->queued_us);
        }
    }
}
