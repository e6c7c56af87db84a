// SPDX-License-Identifier: Apache-2.0
//
// Predicts how the scheduler divides the roots of a job (engine/program/streams.h) into stripes,
// which are runs of consecutive tasks for one worker.

#ifndef TSI_PLAN_STRIPES_H
#define TSI_PLAN_STRIPES_H

#include "engine/plan/peak.h"
#include "engine/program/streams.h"

struct tsi_stripes {
    const struct tsi_program *program;
    const struct tsi_streams_op *streams;
    uint32_t workers;
    double border_bytes; // that a border between two stripes may move
    double stripe_bytes; // 0 if borders are cheap, so that stripes are measured in tasks
    bool is_single;      // no worker needs a second stripe

    // Of the open stripe.
    double open_bytes;
    uint64_t open_tasks;
    double groups[2]; // the largest that fits into a stripe: in this one, and in the one before
    bool is_complete;
};

// `program` and `streams` must outlive the result.
struct tsi_stripes tsi_stripes_of(const struct tsi_program *program,
                                  const struct tsi_streams_op *streams,
                                  const struct tsi_estimate_crew *crew);

// Notes that a task of `op` is next in the order of the job, which may end a group of roots.
void tsi_stripes_visit(struct tsi_stripes *stripes, uint32_t op);

// Adds a task of `op`, and returns whether it begins a new stripe.
bool tsi_stripes_add(struct tsi_stripes *stripes, uint32_t op);

#endif
