// SPDX-License-Identifier: Apache-2.0
//
// A cluster may hold many thousands of persisted arrays, and the policy must not look at each of
// them for every event. A job is *dormant* if it only holds chunks. All other jobs are in the set
// of active jobs, so code that ends a job's dormancy must add it. The set may have dormant jobs
// too.

#ifndef TSI_SCHED_ACTIVE_H
#define TSI_SCHED_ACTIVE_H

#include "scheduler/core/sched_state.h"

static inline bool
tsi_sched_job_is_dormant(const struct tsi_sched_job *job)
{
    return tsi_sched_job_is_done(job) && !job->detached && !job->doomed && !job->released &&
           !job->accept_due && !job->end_due && !job->lineage_due && !job->wake_due &&
           !job->is_replayed && job->ready.count == 0 && !tsi_sched_job_has_demands(job);
}

static inline void
tsi_sched_active_add(struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    tsi_sched_bits_set(sched->active.items, job->slot);
}

static inline void
tsi_sched_active_remove(struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    tsi_sched_bits_clear(sched->active.items, job->slot);
}

// Returns the first active job in `slot` or a later one, or NULL.
static inline struct tsi_sched_job *
tsi_sched_active_from(const struct tsi_sched *sched, size_t slot)
{
    for (; slot < sched->jobs.count; slot = (slot | 63) + 1) {
        const uint64_t bits = sched->active.items[slot / 64] >> slot % 64;
        if (bits != 0) {
            return sched->jobs.items[slot + (size_t)__builtin_ctzll(bits)];
        }
    }
    return NULL;
}

// Visits the active jobs in the order of their slots. The body may change the set.
#define TSI_SCHED_EACH_ACTIVE(sched, job)                                                          \
    for (struct tsi_sched_job * (job) = tsi_sched_active_from(sched, 0); (job) != NULL;            \
         (job) = tsi_sched_active_from(sched, (size_t)(job)->slot + 1))

#endif
