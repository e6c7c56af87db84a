// SPDX-License-Identifier: Apache-2.0
//
// What a program moves and how much memory it takes, known before it runs.

#ifndef TSI_PLAN_PEAK_H
#define TSI_PLAN_PEAK_H

#include "engine/program/program.h"

// Who is going to run a program, as far as that is known.
struct tsi_estimate_crew {
    int workers;            // at least 1
    int threads;            // of all of them, at least as many
    uint64_t memory_bytes;  // for chunks, at the one that has least; 0: not known
    bool is_apart;          // they may be on several hosts
    bool reserves_for_blas; // each takes tsi_program_reserve_bytes() from its memory
};

enum { TSI_ESTIMATE_PASSES_MAX = 8 };

struct tsi_estimate_pass {
    uint64_t source_bytes; // that it reads from files and stores, when they are decoded
    uint64_t held_bytes;   // in the memory and on the disks of all workers
};

struct tsi_estimate {
    uint64_t tasks;         // that the targets may need
    uint64_t bytes_read;    // of inputs, over all tasks
    uint64_t bytes_written; // of outputs, over all tasks
    uint64_t bytes_moved;   // between workers
    uint64_t peak_bytes;    // of chunk memory at the worker that has most
    uint64_t spilled_bytes; // that wait on the disks of all at that time
    int pass_count;
    struct tsi_estimate_pass passes[TSI_ESTIMATE_PASSES_MAX]; // the last includes any further ones
};

// For work that is spread evenly.
struct tsi_estimate tsi_estimate(const struct tsi_program *program,
                                 const struct tsi_estimate_crew *crew);

#endif
