// SPDX-License-Identifier: Apache-2.0
//
// Lineage: kept operations that were released, and stay because others were made from them.
//
// Once nobody at work reads such an operation it *rests*: its chunks are freed, and its job stays
// as the way to make them again. When a chunk is lost, the resting chunks that it was made from are
// *woken*, and their jobs are *replayed*.
//
// A client ends a lineage by *saving* an operation: it has a copy of the chunks, and serves them
// when no worker has them. A job that has nothing left to compute from its inputs lets go of them.
//
// Nobody may be there to save published arrays, so the commons have at most
// TSI_SCHED_COMMONS_LINEAGE_MAX resting jobs, and each other client the configuration's
// `lineage_max`. A long program counts as several jobs. The oldest go first. A lost chunk that was
// made from one that is gone ends its job with TESS_ELOST.

#ifndef TSI_SCHED_LINEAGE_H
#define TSI_SCHED_LINEAGE_H

#include "scheduler/core/sched_job.h"

#define TSI_SCHED_COMMONS_LINEAGE_MAX 256

// Wakes what lost chunks need, lets rest what may, cuts what is not needed, and chooses the jobs
// that are replayed next. Part of the policy, before tasks are activated.
void tsi_sched_lineage_run(struct tsi_sched *sched);

// Operations of `job` may be able to rest, or the job to let go of its inputs.
void tsi_sched_lineage_note(struct tsi_sched *sched, struct tsi_sched_job *job);

// The job reads the kept chunks of operation `op`, a KEPT one, no more.
void tsi_sched_lineage_unlink(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op);

// sched_replay.c

// A chunk of `job` was lost, or is wanted again: what it is made from is woken by the next run.
void tsi_sched_replay_note(struct tsi_sched *sched, struct tsi_sched_job *job);
void tsi_sched_replay_wake(struct tsi_sched *sched);

// Wakes the chunk that a task of a KEPT operation stands for, if it rests. False if its job is
// gone; then `job` is doomed.
bool tsi_sched_replay_input(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                            uint32_t task);

// Of the woken jobs of each client, holds back all but the oldest. False if there are none.
bool tsi_sched_replay_order(struct tsi_sched *sched);

// A worker has made a kept chunk with this checksum. Dooms the job if the chunk was made before,
// and is not known to be the same.
void tsi_sched_replay_check(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                            uint64_t checksum);

#endif
