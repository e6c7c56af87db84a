// SPDX-License-Identifier: Apache-2.0
//
// The real cores of a scheduler and its workers, driven in rounds without faults. Nothing is
// computed, so programs may be large. Tasks and transfers take one round, or what a model says.

#ifndef TSI_SIM_LOCKSTEP_H
#define TSI_SIM_LOCKSTEP_H

#include <stdbool.h>
#include <stdint.h>

#include "engine/base/vec.h"
#include "scheduler/core/sched.h"
#include "worker/core/worker.h"

// A cluster whose tasks take the time of the cost model, and whose workers each have one link.
struct sim_lockstep_model {
    uint64_t round_ns;        // the latency of messages
    double link_bytes_per_ns; // in each direction
    double disk_bytes_per_ns;
    double jitter; // a task takes up to this part more or less
};

struct sim_lockstep_answer {
    uint64_t due_ns;
    struct tsi_worker_event event;
};

struct sim_lockstep_worker {
    struct tsi_worker *core; // NULL once it is lost
    TSI_VEC(struct sim_lockstep_answer) answers;
    uint64_t due_ns; // when it has something to do
    double slowness; // a factor of the time of its tasks
    // When its link in each direction and its disk have done what they were given.
    uint64_t sent_ns, received_ns, disk_ns;
};

struct sim_lockstep {
    struct tsi_sched *sched;
    const struct sim_lockstep_model *model; // NULL: everything takes one round
    TSI_VEC(struct sim_lockstep_worker) workers;
    struct tsi_worker_config config; // of each worker
    uint64_t busy_ns;                // of all threads
    uint64_t fetched_bytes;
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
void sim_lockstep_add_worker(struct sim_lockstep *cluster);
void sim_lockstep_fini(struct sim_lockstep *cluster);

// Gives up the persisted chunks of a job.
void sim_lockstep_release(struct sim_lockstep *cluster, uint32_t job);

// Runs a program to its end, and returns the number of its job. The first worker is lost when
// `runs` reaches `loss_at`. Exits if the job fails or makes no progress.
uint32_t sim_lockstep_run(struct sim_lockstep *cluster, const struct tsi_program *program,
                          uint64_t loss_at);

#endif
