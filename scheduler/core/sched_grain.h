// SPDX-License-Identifier: Apache-2.0
//
// The grain of a job: how many of its sources one worker should make in a row.
//
// A task that reads chunks of two stripes (sched_ready.h) makes one of them cross the network. If
// that is costly, a job has a grain. Its stripes are then as long as the memory allows, end where a
// group of sources with a common reader ends, and are split only if that saves more time than the
// transfer takes. A job that persists its result has one stripe for each worker, so later jobs
// find neighbouring chunks together.

#ifndef TSI_SCHED_GRAIN_H
#define TSI_SCHED_GRAIN_H

#include "engine/program/streams.h"

struct tsi_sched;
struct tsi_sched_job;
struct tsi_sched_op;

struct tsi_sched_grain {
    uint64_t border_bytes; // that a border between two stripes may move; 0: too few to matter
    uint64_t source_bytes; // of all tasks that go into stripes
    uint64_t source_count;
    uint64_t
        kept_chunk_bytes; // the largest chunk that it persists or streams from a persisted array
    bool keeps;           // the job persists large chunks
    bool reads_kept;      // or streams through such

    // For the present workers.
    uint32_t workers;
    uint64_t stripe_bytes; // 0: the job has no grain
    uint64_t reserve;      // tasks that must be ready for each worker to have some of its own
    bool is_single;        // no worker needs a second stripe

    // Of the open stripe.
    uint64_t open_bytes;
    uint64_t groups[2]; // the largest that fits into a stripe: in this one, and in the one before
    bool is_complete;
};

// Whether the chunks of an operation are so large that it matters where they are persisted.
bool tsi_sched_grain_is_large(const struct tsi_sched_op *op);

// Describes the job and its operations.
void tsi_sched_grain_init(struct tsi_sched_job *job, const struct tsi_streams_op *streams);

// Fits the grain to the workers, if their number has changed.
void tsi_sched_grain_fit(const struct tsi_sched *sched, struct tsi_sched_job *job);

// Notes that a task of `op` is activated, which may end or begin a group of sources.
void tsi_sched_grain_visit(struct tsi_sched_job *job, uint32_t op);

// Whether a task of `op` should begin a new stripe. Counts its bytes either way.
bool tsi_sched_grain_add(struct tsi_sched_job *job, uint32_t op, bool has_stripe);

#endif
