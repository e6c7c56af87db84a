// SPDX-License-Identifier: Apache-2.0
//
// Whether an idle worker should take over work that another one has the data for.

#ifndef TSI_SCHED_STEAL_H
#define TSI_SCHED_STEAL_H

#include "scheduler/core/sched_state.h"

// Whether `thief` should run a task that is queued for `victim`, or assigned to it.
bool tsi_sched_steal_pays(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                          const struct tsi_sched_worker *thief,
                          const struct tsi_sched_worker *victim);

// Whether `count` sources like `task` should be taken from their neighbours at `victim`.
bool tsi_sched_steal_splits(const struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                            size_t count, const struct tsi_sched_worker *victim);

// Times the fetch of `bytes` for the attempt `sequence`, which the worker has just got, if that
// tells the speed of the links.
void tsi_sched_steal_begin_fetch(const struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                 uint32_t sequence, uint64_t bytes);

// The attempt of `worker->timed` has finished, and its task ran for `duration_us`.
void tsi_sched_steal_end_fetch(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                               uint32_t duration_us);

#endif
