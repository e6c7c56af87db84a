// SPDX-License-Identifier: Apache-2.0
//
// Keeps a short job from waiting behind the long tasks of other clients.
//
// Ranks share the workers' time in the long run, but a thread that has started a task is lost until
// that ends. While the jobs of several clients run, the cluster is *shared*, and three rules apply:
//
//   - A long task is given only to a free thread.
//   - A worker whose threads all have long tasks gets nothing.
//   - A client's only job starts ahead of all tasks that are queued.
//
// The first thread that comes free then runs the whole short job.

#ifndef TSI_SCHED_FAIR_H
#define TSI_SCHED_FAIR_H

#include "scheduler/core/sched_state.h"

// Finds out whether the cluster is shared. When that begins, workers return the long tasks that
// they have not started.
void tsi_sched_fair_review(struct tsi_sched *sched);

// Whether a task of `op` may keep one of the worker's threads for long.
bool tsi_sched_fair_is_long(const struct tsi_sched_worker *worker, const struct tsi_sched_op *op);

// Whether all threads of the worker have long tasks.
static inline bool
tsi_sched_fair_is_occupied(const struct tsi_sched_worker *worker)
{
    return worker->long_count >= (uint32_t)worker->threads;
}

// Whether a task that has become ready should go to any worker, and not wait for the one that has
// its inputs.
bool tsi_sched_fair_should_move(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                uint32_t task, uint32_t slot);

// The rank at which a job that has no queued tasks goes on.
uint32_t tsi_sched_fair_front(struct tsi_sched *sched, struct tsi_sched_job *job);

#endif
