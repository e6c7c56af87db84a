// SPDX-License-Identifier: Apache-2.0
//
// Workers that have been silent for a moment, and are not lost yet.
//
// Such a worker is *suspect*. It gets no tasks, and the other members stop fetching from it. A task
// that needs one of its chunks waits in its queue, where it occupies no other worker. If the
// silence lasts while others are idle, its chunks are given up and computed again, provided that
// this runs no user's function again and cannot make a job fail.

#ifndef TSI_SCHED_SILENT_H
#define TSI_SCHED_SILENT_H

#include "scheduler/core/sched_state.h"

void tsi_sched_silent_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// The worker is heard again.
void tsi_sched_silent_end(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// Whether the silence of `peer` explains that a fetch from it was given up.
bool tsi_sched_silent_explains(const struct tsi_sched *sched, uint32_t peer);

// The slot of a silent worker without which an input of the task cannot be had, or TSI_SLOT_NONE.
uint32_t tsi_sched_silent_holder(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                 uint32_t task);

// Gives up the worker's chunks of those jobs that have waited long enough for it.
void tsi_sched_silent_give_up_chunks(struct tsi_sched *sched, struct tsi_sched_worker *worker);

#endif
