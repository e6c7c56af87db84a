// SPDX-License-Identifier: Apache-2.0
//
// A cluster of any size in virtual time: the real core of the scheduler, and workers that only
// account for the time that fetching and computing take. Unlike tests/sim it checks no values, so
// it can run a hundred million tasks.

#ifndef BENCH_SWARM_H
#define BENCH_SWARM_H

#include <stdint.h>

#include "engine/program/program.h"

struct bench_swarm_config {
    uint32_t workers;
    int threads;           // of each worker
    uint64_t memory_bytes; // likewise
    uint64_t spill_bytes;  // likewise
    // The first worker is lost when half of the tasks are done, so that even a short job has a
    // loss. Further ones follow at this rate. Each is replaced at once.
    double lost_per_worker_hour;
};

struct bench_swarm_costs {
    double cpu_seconds;    // in the scheduler's core
    uint64_t memory_bytes; // by which the core and the workers have raised the peak of the process
    uint64_t messages;     // to and from the scheduler
    uint64_t tasks_run;    // including those that a loss has repeated
    uint64_t workers_lost;
    double virtual_seconds;
};

// Runs a program whose targets are kept. False on failure, after bench_fail().
bool bench_swarm_run(const struct bench_swarm_config *config, const struct tsi_program *program,
                     struct bench_swarm_costs *costs);

#endif
