// SPDX-License-Identifier: Apache-2.0
//
// What work takes beside time, as the system counts it.

#ifndef BENCH_COSTS_H
#define BENCH_COSTS_H

#include <stdint.h>
#include <sys/types.h>

struct bench_costs {
    uint64_t written; // bytes to files
    uint64_t read;    // bytes from files, those excepted that are mapped
    uint64_t peak;    // bytes resident, of the process that had most
};

// Adds what process `pid` has taken so far; nothing if there is none.
void bench_costs_add(struct bench_costs *costs, pid_t pid);

// The notes `written`, `read` and `memory` of the run.
void bench_costs_note(const struct bench_costs *costs);

#endif
