// SPDX-License-Identifier: Apache-2.0
//
// How often the scheduler hears from a busy worker, and how much work it gives at a time.
//
// A report and its answer cost the scheduler some tens of microseconds. Both times therefore grow
// with the number of workers, so that messages take about the same share of the scheduler's time
// in a large cluster as in a small one.

#ifndef TSI_SCHED_RHYTHM_H
#define TSI_SCHED_RHYTHM_H

#include "scheduler/core/sched_state.h"

// The time between two reports of a busy worker.
uint32_t tsi_sched_rhythm_period_us(const struct tsi_sched *sched);

// How long the tasks that a worker has ready may take for each thread, besides those for the time
// that it takes to hear from it.
uint64_t tsi_sched_rhythm_prefetch_us(const struct tsi_sched *sched,
                                      const struct tsi_sched_worker *worker);

// How long the worker may hold its completions back.
struct tsi_gathering tsi_sched_rhythm_gathering(const struct tsi_sched *sched,
                                                const struct tsi_sched_worker *worker);

#endif
