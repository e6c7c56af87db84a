// SPDX-License-Identifier: Apache-2.0
//
// What the heaps and the stripes of ready tasks (sched_ready.h) need of each other.

#ifndef TSI_SCHED_STRIPES_H
#define TSI_SCHED_STRIPES_H

#include "scheduler/core/sched_state.h"

// The job of a place or stripe, if the task is still where the ticket says.
static inline struct tsi_sched_job *
tsi_sched_ticket_job(const struct tsi_sched *sched, uint32_t job_slot, uint32_t task,
                     uint32_t ticket)
{
    struct tsi_sched_job *job = sched->jobs.items[job_slot];
    const struct tsi_sched_task *record = &job->tasks[task];
    const bool there = tsi_sched_task_state(record) == TSI_TASK_QUEUED && record->link == ticket;
    return there ? job : NULL;
}

static inline uint32_t
tsi_sched_ticket_new(struct tsi_sched *sched)
{
    sched->next_ticket += sched->next_ticket == UINT32_MAX ? 2 : 1;
    return sched->next_ticket;
}

static inline uint32_t
tsi_sched_pick_rank(const struct tsi_sched_pick *pick)
{
    return pick->job->tasks[pick->task].where;
}

// Takes the first stripe without an owner.
bool tsi_sched_stripes_take_free(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// Moves the second half of the longest stripe of another worker, or all of it if that one has all
// the tasks that it can run.
bool tsi_sched_stripes_split(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// Skips what is stale at the front of the worker's stripes; the best task there, if any.
bool tsi_sched_stripes_peek(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                            struct tsi_sched_pick *pick);

#endif
