// SPDX-License-Identifier: Apache-2.0
//
// Goes through the tasks of a program in their order (engine/program/traversal.h) without running
// them, and counts the bytes that one thread would hold.

#ifndef TSI_PLAN_REHEARSAL_H
#define TSI_PLAN_REHEARSAL_H

#include "engine/program/streams.h"

struct tsi_rehearsal_op {
    struct tsi_streams_op inputs;
    // The streams that are complete long before the task that reads them, one bit each.
    uint64_t late_inputs;
    double made_bytes;
    double held_bytes;      // the most of its chunks at one time
    double peak_bytes;      // the most of all chunks and the workspace, while one of its tasks runs
    double task_bytes;      // the most for one task: inputs that it frees, output and workspace
    double mean_task_bytes; // less, if tasks share their inputs
    double wait_bytes;      // that are made while one of its chunks waits for its latest reader
    bool overflows;         // one of its chunks is held while the memory is exceeded
};

struct tsi_rehearsal {
    struct tsi_rehearsal_op *ops; // free with tsi_free()
    double peak_bytes;
    uint64_t steps; // tasks and inputs that were visited
};

// Returns false when memory is out. `room_bytes` affects only `overflows`.
bool tsi_rehearse(const struct tsi_program *program, double room_bytes,
                  struct tsi_rehearsal *rehearsal);

// The same, but stops once the peak has reached `peak_bytes`. Only the peak and the steps are then
// meaningful.
bool tsi_rehearse_below(const struct tsi_program *program, double room_bytes, double peak_bytes,
                        struct tsi_rehearsal *rehearsal);

#endif
