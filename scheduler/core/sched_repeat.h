// SPDX-License-Identifier: Apache-2.0
//
// Work that a silent or slow worker holds up is repeated by others.
//
// An overdue attempt is *superseded*: its task is queued again, while the attempt stays in its
// worker's list and keeps its memory. Whichever attempt finishes first makes the chunk. A worker
// gets no new task while it has a superseded attempt, so it never runs one task twice, and no task
// reads the output of an attempt that lost.
//
// Built-in tasks may be repeated, except for writes to servers, which cannot be fenced. A user's
// function is repeated only if its operation has a retry left.

#ifndef TSI_SCHED_REPEAT_H
#define TSI_SCHED_REPEAT_H

#include "scheduler/core/sched_state.h"

// Whether a second attempt of a task of `op` may run while the first one has not ended.
bool tsi_sched_repeat_is_safe(const struct tsi_sched_job *job, uint32_t op);

// Supersedes the attempts that are overdue, and gives up the chunks of silent workers.
void tsi_sched_repeat_look(struct tsi_sched *sched);

// When tsi_sched_repeat_look() has to be called next; UINT64_MAX if there is nothing to look at.
uint64_t tsi_sched_repeat_deadline(const struct tsi_sched *sched);

// The superseded attempt that a report names, or TSI_ATTEMPT_NONE.
uint32_t tsi_sched_repeat_find(const struct tsi_sched_worker *worker,
                               const struct tsi_sched_job *job, uint32_t task, uint32_t sequence);

// Makes a superseded attempt the current one again, and supersedes the repeat instead. Returns
// false if the task is not waited for any more.
bool tsi_sched_repeat_reinstate(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                uint32_t attempt);

// Notes how late the report of an attempt was, which may be a sign of overload (sched_overload.h).
void tsi_sched_repeat_note_report(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                  uint32_t attempt);

// Whether an attempt has taken so much longer than expected that it should be repeated.
bool tsi_sched_repeat_is_overdue(const struct tsi_sched *sched,
                                 const struct tsi_sched_worker *worker,
                                 const struct tsi_sched_attempt *attempt);

#endif
