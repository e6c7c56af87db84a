// SPDX-License-Identifier: Apache-2.0
//
// Workers that fail where others succeed, or that are far slower than the others.
//
// Such a worker is *set aside*: it gets no tasks for a while, but keeps and serves its chunks. The
// time doubles whenever it is found sick again. It ends early if a task can run nowhere else.

#ifndef TSI_SCHED_HEALTH_H
#define TSI_SCHED_HEALTH_H

#include <stdint.h>

struct tsi_sched;
struct tsi_sched_job;
struct tsi_sched_worker;

enum { TSI_SCHED_SYMPTOM_MAX = 200 };

struct tsi_sched_health {
    uint64_t aside_until_ns; // 0 unless it is set aside
    uint64_t rest_ns;        // for which it was set aside last
    uint64_t back_ns;        // when that ended
    bool is_slow;            // that was the reason

    // Its failures since it last finished a task of the operation that failed last.
    uint32_t failures;
    uint32_t failed_job;
    uint32_t failed_op;
    uint64_t failed_ns;
    char error[TSI_SCHED_SYMPTOM_MAX]; // the first line of the last one
};

// Notes that a task has failed on the worker.
void tsi_sched_health_note_failure(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                   struct tsi_sched_job *job, uint32_t task, const char *text);

// Notes that a task has succeeded, in a job in which some task has failed.
void tsi_sched_health_note_success(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                   struct tsi_sched_job *job, uint32_t op, uint32_t task);

// Sets a slow worker aside if the cluster can spare it.
void tsi_sched_health_note_slow(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// The number of workers on which a task has failed.
uint32_t tsi_sched_health_count_failures(const struct tsi_sched_job *job, uint32_t task);

// Whether some worker could run the job's tasks, and none of them has failed there.
bool tsi_sched_health_has_unfailed(const struct tsi_sched *sched, const struct tsi_sched_job *job);

// The slot of a worker that is more likely than `worker` to succeed with a task that has failed
// before. Returns TSI_SLOT_NONE if there is none.
uint32_t tsi_sched_health_find_better(struct tsi_sched *sched,
                                      const struct tsi_sched_worker *worker,
                                      struct tsi_sched_job *job, uint32_t task);

// Lets a worker that is set aside take tasks again.
void tsi_sched_health_recall(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// Recalls the workers whose time is over, or all of them if no other one is left.
void tsi_sched_health_review(struct tsi_sched *sched);

#endif
