// SPDX-License-Identifier: Apache-2.0
//
// Tasks are ranked when they are opened, often before the time of their operation is known. A new
// job that merely took the rank of the front would alternate with long tasks that were ranked as
// short ones. Its head start avoids that, and is used up as it opens tasks.

#include "scheduler/core/sched_fair.h"

#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_place.h"

enum {
    // A task is long if it takes this time, plus this many round trips to its worker.
    LONG_US = 20000,
    LONG_DELAYS = 10,
    // In ranks: a second of work, or as many short tasks.
    HEAD_START = 1024,
    // Inputs of this size are moved in a fraction of the time of a long task.
    MOVED_BYTES_MAX = 4 << 20,
};

static bool
is_running(const struct tsi_sched_job *job)
{
    return !job->ended && !job->doomed && !job->away;
}

bool
tsi_sched_fair_is_long(const struct tsi_sched_worker *worker, const struct tsi_sched_op *op)
{
    const bool is_unknown = op->calls_user && !op->is_measured;
    return op->waits == 0 &&
           (is_unknown || op->duration_us >= LONG_US + LONG_DELAYS * (uint64_t)worker->delay_us);
}

// The worker chooses the order of its tasks, so it is asked for all long ones.
static void
retract_long_tasks(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    const bool has_waiting = tsi_sched_worker_busy(worker) > (uint32_t)worker->threads;
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE && has_waiting;
         at = worker->attempts.items[at].next) {
        if (worker->attempts.items[at].is_long) {
            (void)tsi_sched_assign_retract(sched, worker, at);
        }
    }
}

void
tsi_sched_fair_review(struct tsi_sched *sched)
{
    const bool was_shared = sched->is_shared;
    uint32_t client = TSI_PEER_NONE;
    sched->is_shared = false;
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (is_running(job)) {
            sched->is_shared |= client != TSI_PEER_NONE && job->client != client;
            client = job->client;
        }
    }
    for (size_t i = 0; i < sched->workers.count && sched->is_shared != was_shared; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer != TSI_PEER_NONE && sched->is_shared) {
            retract_long_tasks(sched, worker);
        }
    }
}

bool
tsi_sched_fair_should_move(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                           uint32_t task, uint32_t slot)
{
    return tsi_sched_fair_is_occupied(sched->workers.items[slot]) &&
           tsi_sched_place_lack(sched, job, op, task, slot).needed_bytes <= MOVED_BYTES_MAX;
}

// A client with overlapping jobs could otherwise stay ahead for ever.
static bool
is_only_job_of_client(const struct tsi_sched *sched, const struct tsi_sched_job *own)
{
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (job != own && job->client == own->client && is_running(job)) {
            return false;
        }
    }
    return true;
}

static uint32_t
earlier(uint32_t rank, const struct tsi_sched_heap *heap)
{
    return heap->places.count > 0 && tsi_sched_rank_before(heap->places.items[0].rank, rank)
               ? heap->places.items[0].rank
               : rank;
}

uint32_t
tsi_sched_fair_front(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    uint32_t front = tsi_sched_ready_front(sched);
    if (!job->has_begun) {
        job->has_begun = true;
        job->head_start = sched->is_shared && is_only_job_of_client(sched, job) ? HEAD_START : 0;
    }
    if (job->head_start == 0) {
        return front;
    }
    front = earlier(earlier(front, &sched->loose), &sched->scattered);
    for (size_t i = 0; i < sched->workers.count; i++) {
        front = earlier(earlier(front, &sched->workers.items[i]->heap),
                        &sched->workers.items[i]->steered);
    }
    return front - job->head_start;
}
