// SPDX-License-Identifier: Apache-2.0
//
// The real cores of a scheduler and its workers, driven in rounds without faults or delays. Nothing
// is computed, so programs may be large.

#ifndef TSI_SIM_LOCKSTEP_H
#define TSI_SIM_LOCKSTEP_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/base/vec.h"
#include "scheduler/core/sched.h"
#include "worker/core/worker.h"

enum { SIM_LOCKSTEP_WORKERS_MAX = 8 };

struct sim_lockstep_worker {
    struct tsi_worker *core;                  // NULL once it is lost
    TSI_VEC(struct tsi_worker_event) answers; // which it gets in the next round
};

struct sim_lockstep {
    struct tsi_sched *sched;
    struct sim_lockstep_worker workers[SIM_LOCKSTEP_WORKERS_MAX];
    int worker_count;
    uint64_t now_ns;
    uint32_t last_job;
    bool has_ended;
    uint64_t runs;   // of tasks, repeats included
    uint64_t inputs; // of those runs
    uint64_t moves;  // of chunks to and from the disk
    uint64_t spilled_bytes;
    uint64_t peak_bytes; // of the worker that held most
    TSI_VEC(uint32_t) taken;
    TSI_VEC(struct tsi_completion) done;
};

// Workers spill what exceeds `memory_bytes`.
void sim_lockstep_init(struct sim_lockstep *cluster, int workers, int threads,
                       uint64_t memory_bytes);
void sim_lockstep_fini(struct sim_lockstep *cluster);

// Runs a program to its end, and returns the number of its job. The first worker is lost when
// `runs` reaches `loss_at`. Exits if the job fails or makes no progress.
uint32_t sim_lockstep_run(struct sim_lockstep *cluster, const struct tsi_program *program,
                          uint64_t loss_at);

#endif
