// SPDX-License-Identifier: Apache-2.0
//
// A *follower* is a task that is assigned before its inputs exist, to the worker that is making
// them. One message then carries a run of sources and their readers, and one can report it. The
// worker also runs each reader while its inputs are still in the cache.
//
// If the worker does not make an input after all, it gives the followers back with it. A run is
// therefore divided by retracting the tasks that lead it.

#ifndef TSI_SCHED_FOLLOW_H
#define TSI_SCHED_FOLLOW_H

#include "scheduler/core/sched_state.h"

// Assigns the followers of the worker's newest attempt, and theirs. Together they take no more than
// one thread's part of the attempts and of the time that the worker may have.
void tsi_sched_follow_add(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                          struct tsi_sched_job *job);

#endif
