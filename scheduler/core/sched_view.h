// SPDX-License-Identifier: Apache-2.0
//
// What the scheduler's core shows to those who watch. Nothing here changes it, and nothing takes
// time by the number of tasks.

#ifndef TSI_CORE_SCHED_VIEW_H
#define TSI_CORE_SCHED_VIEW_H

#include "engine/program/tally.h"
#include "scheduler/core/sched.h"

enum { TSI_SCHED_VIEW_TEXT_MAX = 384 };

// Workers are in slots below this number; some slots may be empty.
uint32_t tsi_sched_view_slots(const struct tsi_sched *sched);

// The threads of the worker in `slot` that get no task since the next one does not fit its memory.
struct tsi_stall tsi_sched_view_stall(const struct tsi_sched *sched, uint32_t slot);

struct tsi_sched_worker_view {
    bool is_suspect;
    bool is_draining;
    const char *host;
    uint64_t aside_ns; // how much longer it is set aside; 0 if it is not
    char why_aside[TSI_SCHED_VIEW_TEXT_MAX];
    double slowness; // the time of its recent tasks, relative to that of other workers
    uint32_t assigned;
    struct tsi_stall stall;
};

// All zero if `peer` is no worker.
struct tsi_sched_worker_view tsi_sched_view_worker(const struct tsi_sched *sched, uint32_t peer);

struct tsi_sched_job_view {
    uint64_t tasks_total;
    uint64_t tasks_done;
    uint64_t blocked;  // tasks that were opened and lack inputs
    uint64_t ready;    // that no worker has yet
    uint64_t assigned; // that workers have
    const char *why;   // what holds it up, as far as the scheduler knows; NULL: nothing
    // The name of the one worker that it waits for, or NULL, and a sentence about that.
    const char *worker;
    char why_worker[TSI_SCHED_VIEW_TEXT_MAX];
};

// All zero if there is no such job.
struct tsi_sched_job_view tsi_sched_view_job(const struct tsi_sched *sched, uint32_t number);

struct tsi_sched_lost_work {
    uint64_t chunks; // computed chunks whose last copy was lost
    uint64_t tasks;  // tasks that were taken back from a worker that had gone
};

// The work that has been lost since the scheduler started, for any reason.
struct tsi_sched_lost_work tsi_sched_view_lost_work(const struct tsi_sched *sched);

// The attempts that were repeated since the scheduler started, because they were overdue.
uint64_t tsi_sched_view_repeats(const struct tsi_sched *sched);

// The work that was lost with one worker. Both counts are UINT64_MAX unless the loss is recent.
struct tsi_sched_lost_work tsi_sched_view_lost_with(const struct tsi_sched *sched, uint32_t peer);

// A worker that holds the chunk of a task, or TSI_PEER_NONE.
uint32_t tsi_sched_view_holder(const struct tsi_sched *sched, uint32_t number, uint32_t task);

#endif
