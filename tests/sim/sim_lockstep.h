// SPDX-License-Identifier: Apache-2.0
//
// The real cores of a scheduler and its workers, driven in rounds without faults. Nothing is
// computed, so programs may be large. Tasks and transfers take one round, or what a model says.

#ifndef TSI_SIM_LOCKSTEP_H
#define TSI_SIM_LOCKSTEP_H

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
    // The scheduler's time for each message that it receives or sends, and for each task.
    uint64_t message_ns;
    uint64_t task_ns;
};

struct sim_lockstep_answer {
    uint64_t due_ns;
    struct tsi_worker_event event;
};

struct sim_lockstep_report {
    uint32_t peer;
    size_t count; // of completions
};

struct sim_lockstep_worker {
    struct tsi_worker *core; // NULL once it is lost
    TSI_VEC(struct sim_lockstep_answer) answers;
    uint64_t due_ns;  // when it has something to do
    uint64_t told_ns; // when the scheduler last sent it a message
    double slowness;  // a factor of the time of its tasks
    // When its link in each direction and its disk have done what they were given.
    uint64_t sent_ns, received_ns, disk_ns;
};

struct sim_lockstep {
    struct tsi_sched *sched;
    const struct sim_lockstep_model *model; // NULL: everything takes one round
    TSI_VEC(struct sim_lockstep_worker) workers;
    struct tsi_worker_config config; // of each worker
    uint64_t busy_ns;                // of all threads
    uint64_t sched_busy_ns;
    uint64_t sched_free_ns; // when the scheduler has done all that it was charged for
    uint64_t messages;      // to and from the scheduler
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
    TSI_VEC(struct sim_lockstep_report) reports; // that wait for the scheduler's next turn
    TSI_VEC(struct tsi_completion) done;         // of those
};

// Workers spill what exceeds `memory_bytes`. Without a model, everything takes one round.
void sim_lockstep_init(struct sim_lockstep *cluster, int workers, int threads,
                       uint64_t memory_bytes, const struct sim_lockstep_model *model);
void sim_lockstep_add_worker(struct sim_lockstep *cluster);
void sim_lockstep_fini(struct sim_lockstep *cluster);

// Gives up the persisted chunks of a job.
void sim_lockstep_release(struct sim_lockstep *cluster, uint32_t job);

// Runs a program to its end, and returns the number of its job. The first worker is lost when
// `runs` reaches `loss_at`. Exits if the job fails or makes no progress.
uint32_t sim_lockstep_run(struct sim_lockstep *cluster, const struct tsi_program *program,
                          uint64_t loss_at);

#endif
