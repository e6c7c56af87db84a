// SPDX-License-Identifier: Apache-2.0
//
// Records the assignment of a task to a worker.

#ifndef TSI_SCHED_ATTEMPT_H
#define TSI_SCHED_ATTEMPT_H

#include "scheduler/core/sched_inputs.h"

// The most attempts that a worker may have.
static inline uint64_t
tsi_sched_attempt_slots(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    return (uint64_t)worker->threads +
           tsi_sched_prefetch_max((uint64_t)sched->config.prefetch, worker->delay_us);
}

// The memory that an attempt reserves.
static inline uint64_t
tsi_sched_attempt_bytes(const struct tsi_sched_job *job, uint32_t op, uint32_t task,
                        const struct tsi_sched_missing *missing)
{
    return missing->bytes + tsi_sched_job_bytes(job, op, task) + job->ops[op].workspace;
}

// The time that an attempt which reserves `bytes` is expected to take.
uint32_t tsi_sched_attempt_estimate_us(const struct tsi_sched_op *op,
                                       const struct tsi_sched_worker *worker, uint64_t bytes);

// Assigns a task that is queued, or a waiting one as a follower. Its locations are the worker's
// from `location_first` on. Returns false when memory is out, and the task is then unchanged.
bool tsi_sched_attempt_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                             struct tsi_sched_job *job, uint32_t task, size_t location_first,
                             const struct tsi_sched_missing *missing);

#endif
