// SPDX-License-Identifier: Apache-2.0
//
// What the worker's core shows to those who watch. Nothing here changes it.

#ifndef TSI_CORE_WORKER_VIEW_H
#define TSI_CORE_WORKER_VIEW_H

#include "engine/program/tally.h"
#include "worker/core/worker.h"

// The threads that stand still though the worker has tasks for them, once polling gives nothing.
struct tsi_stall tsi_worker_view_stall(const struct tsi_worker *worker);

// The tasks that run, one a thread and `count_max` at most; how many.
uint32_t tsi_worker_view_running(const struct tsi_worker *worker, tsi_key *keys,
                                 uint32_t count_max);

// Whether every thread has a task.
bool tsi_worker_view_is_full(const struct tsi_worker *worker);

// Whether the scheduler would miss no task and no chunk if the worker ended now.
bool tsi_worker_view_is_spare(const struct tsi_worker *worker);

// The job, task and sequence of a run. All are 0 if it is free, or no scheduler waits for it.
struct tsi_attempt tsi_worker_view_attempt(const struct tsi_worker *worker, uint32_t run);

// Whether a RETRACT asks for a run. If that still waits for a thread, the driver gives it back.
bool tsi_worker_view_is_retracted(const struct tsi_worker *worker, uint32_t run,
                                  struct tsi_sequences retract);

#endif
