// SPDX-License-Identifier: Apache-2.0
//
// What a worker must fetch for a task, and what it holds afterwards.

#ifndef TSI_SCHED_INPUTS_H
#define TSI_SCHED_INPUTS_H

#include "scheduler/core/sched_state.h"

// Bytes of inputs that a worker does not have, and of those of them that the assignment brings.
struct tsi_sched_missing {
    uint64_t bytes;
    uint64_t inlined;
    struct tsi_location broadcast; // the first input that is broadcast, or zeros
    bool must_wait;                // for its turn in that broadcast
};

// Appends the locations of the inputs that the worker does not have, and adds up their bytes.
// Returns false when memory is out.
bool tsi_sched_inputs_locate(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                             struct tsi_sched_job *job, uint32_t op, uint32_t task,
                             struct tsi_sched_missing *missing);

// Notes that a worker holds the inputs of a task that it has finished. If `is_doubted`, it may
// have been told to free them meanwhile, so it is told again instead.
void tsi_sched_inputs_adopt(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                            struct tsi_sched_job *job, uint32_t op, uint32_t task, bool is_doubted);

#endif
