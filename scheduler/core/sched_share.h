// SPDX-License-Identifier: Apache-2.0
//
// Shares follow memory. A worker that would have to spill more of a persisted array *declines* the
// job while another worker has room: it runs only the tasks whose inputs it holds. A worker whose
// spill disk is full does so for every job.

#ifndef TSI_SCHED_SHARE_H
#define TSI_SCHED_SHARE_H

#include "scheduler/core/sched_state.h"

// Whether the worker should leave further chunks of the job to others.
bool tsi_sched_share_is_full(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                             const struct tsi_sched_job *job);

// The worker takes no stripe of the job, and steals nothing, for as long as it is full.
void tsi_sched_share_decline(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                             const struct tsi_sched_job *job);

// Lets the workers that have declined a job look for tasks again.
void tsi_sched_share_review(struct tsi_sched *sched);

// Lowers the worker's limit of disk to what it has there now, for a while. Returns whether another
// worker could run the job's tasks, and is not known to have a full disk too.
bool tsi_sched_share_note_full_disk(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                    const struct tsi_sched_job *job);

// The bytes that chunks may take on the worker's disk, as far as is known.
static inline uint64_t
tsi_sched_share_disk_bytes(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    return sched->now_ns < worker->disk_full_until_ns ? worker->disk_full_bytes
                                                      : worker->spill_bytes;
}

#endif
