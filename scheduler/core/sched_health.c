// SPDX-License-Identifier: Apache-2.0
//
// A worker that cannot read fails at once, so it would take and fail most tasks of a job. After a
// few failures in a row it therefore pauses. It is set aside only when one of those tasks succeeds
// on a worker that has had no failure, which shows that neither the input nor the function is at
// fault.

#include "scheduler/core/sched_health.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "scheduler/core/sched_pickle.h"
#include "scheduler/core/sched_state.h"

enum {
    FAILURES_MAX = 3,
    // A slow worker is set aside if its threads are this many times as slow as those of the others.
    ASIDE_TIMES = 6,
    // That is done only while such workers have less than this part of the cluster's speed.
    SPARED_PART = 10,
};

static const uint64_t rest_min_ns = UINT64_C(2000000000);
static const uint64_t rest_max_ns = UINT64_C(60000000000);

// A worker that has had no symptom for this long starts with a clean record.
static const uint64_t memory_ns = UINT64_C(120000000000);

// The job's failures are kept by task and peer. With TSI_PEER_NONE, the value is their number.
static uint64_t
key_of(uint32_t task, uint32_t peer)
{
    return (uint64_t)task << 32 | peer;
}

uint32_t
tsi_sched_health_count_failures(const struct tsi_sched_job *job, uint32_t task)
{
    const uint64_t *count = tsi_map_get(&job->failures, key_of(task, TSI_PEER_NONE));
    return count != NULL ? (uint32_t)*count : 0;
}

static bool
has_failed_task(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job,
                uint32_t task)
{
    return tsi_map_get(&job->failures, key_of(task, worker->peer)) != NULL;
}

static bool
has_failed_job(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job)
{
    return tsi_sched_worker_knows(worker, job) && worker->known.items[job->slot].has_failed;
}

// Whether the worker takes tasks, now or after a short pause.
static bool
is_available(const struct tsi_sched_worker *worker)
{
    return worker->peer != TSI_PEER_NONE && !worker->suspect && !worker->draining &&
           worker->health.aside_until_ns == 0;
}

static void
set_aside(struct tsi_sched *sched, struct tsi_sched_worker *worker, bool is_slow)
{
    struct tsi_sched_health *health = &worker->health;
    const bool is_relapse = health->rest_ns > 0 && sched->now_ns < health->back_ns + memory_ns;
    health->rest_ns =
        is_relapse ? tsi_number_smaller_u64(2 * health->rest_ns, rest_max_ns) : rest_min_ns;
    health->aside_until_ns = sched->now_ns + health->rest_ns;
    health->is_slow = is_slow;
    sched->health_due_ns = tsi_number_smaller_u64(sched->health_due_ns, health->aside_until_ns);
    sched->emit_due = true;
    tsi_sched_assign_withdraw(sched, worker);
}

void
tsi_sched_health_recall(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    if (worker->health.aside_until_ns > 0) {
        worker->health.aside_until_ns = 0;
        worker->health.back_ns = sched->now_ns;
        sched->drain_due = true;
        tsi_sched_wake(sched, worker->slot);
    }
}

void
tsi_sched_health_review(struct tsi_sched *sched)
{
    bool has_available = false;
    for (size_t i = 0; i < sched->workers.count; i++) {
        has_available = has_available || is_available(sched->workers.items[i]);
    }
    sched->health_due_ns = UINT64_MAX;
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        const uint64_t until_ns = worker->health.aside_until_ns;
        if (worker->peer == TSI_PEER_NONE || until_ns == 0) {
            continue;
        }
        if (until_ns <= sched->now_ns || !has_available) {
            tsi_sched_health_recall(sched, worker);
        } else {
            sched->health_due_ns = tsi_number_smaller_u64(sched->health_due_ns, until_ns);
        }
    }
}

void
tsi_sched_health_note_failure(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                              struct tsi_sched_job *job, uint32_t task, const char *text)
{
    struct tsi_sched_health *health = &worker->health;
    const uint64_t count = tsi_sched_health_count_failures(job, task);
    if (!has_failed_task(worker, job, task) &&
        (!tsi_map_put(&job->failures, key_of(task, worker->peer), 1) ||
         !tsi_map_put(&job->failures, key_of(task, TSI_PEER_NONE), count + 1))) {
        tsi_sched_job_doom_memory(sched, job);
    }
    worker->known.items[job->slot].has_failed = true;
    health->failures = sched->now_ns < health->failed_ns + memory_ns ? health->failures + 1 : 1;
    health->failed_job = job->id;
    health->failed_op = tsi_sched_job_op(job, task);
    health->failed_ns = sched->now_ns;
    snprintf(health->error, sizeof health->error, "%.*s", (int)strcspn(text, "\n"), text);
    if (health->failures >= FAILURES_MAX && tsi_sched_health_has_unfailed(sched, job)) {
        tsi_sched_assign_pause(sched, worker, sched->config.retry_pause_ns);
    }
}

void
tsi_sched_health_note_success(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                              struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    if (worker->health.failed_job == job->id && worker->health.failed_op == op) {
        worker->health.failures = 0;
    }
    if (tsi_sched_health_count_failures(job, task) == 0 || has_failed_job(worker, job) ||
        !is_available(worker)) {
        return;
    }
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *other = sched->workers.items[i];
        // A failure from before its last rest has been paid for.
        if (is_available(other) && other->health.failures >= FAILURES_MAX &&
            other->health.failed_ns >= other->health.back_ns && has_failed_task(other, job, task)) {
            set_aside(sched, other, false);
        }
    }
}

void
tsi_sched_health_note_slow(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    double spared = 0;
    double rest = 0;
    double rest_threads = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *other = sched->workers.items[i];
        const double speed = other->threads / tsi_sched_pace_handicap(&other->pace);
        const bool is_spared = other->peer != TSI_PEER_NONE && other->health.aside_until_ns > 0 &&
                               other->health.is_slow;
        if (other == worker || is_spared) {
            spared += speed;
        } else if (is_available(other)) {
            rest += speed;
            rest_threads += other->threads;
        }
    }
    const bool stands_out =
        tsi_sched_pace_handicap(&worker->pace) * rest >= ASIDE_TIMES * rest_threads;
    if (is_available(worker) && stands_out && spared * SPARED_PART <= rest) {
        set_aside(sched, worker, true);
    }
}

// A task must not wait for a worker that may stay busy or silent for long.
static bool
can_take_over(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job)
{
    return worker->peer != TSI_PEER_NONE && !worker->suspect && !worker->draining &&
           !worker->is_sidelined && worker->superseded == 0 && tsi_sched_pickle_admits(worker, job);
}

bool
tsi_sched_health_has_unfailed(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        if (can_take_over(worker, job) && !has_failed_job(worker, job)) {
            return true;
        }
    }
    return false;
}

// How likely a worker is to succeed with a task, from least to most.
enum prospect { FAILED_TASK, FAILED_JOB, UNFAILED };

static enum prospect
find_prospect(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job, uint32_t task)
{
    if (!has_failed_job(worker, job)) {
        return UNFAILED;
    }
    return has_failed_task(worker, job, task) ? FAILED_TASK : FAILED_JOB;
}

// A worker that is unable to take tasks at the moment comes last.
static uint64_t
count_waiting(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    const uint64_t tasks = worker->outstanding + worker->steered.places.count;
    return tsi_sched_worker_is_open(sched, worker) ? tasks / (uint64_t)worker->threads : UINT32_MAX;
}

uint32_t
tsi_sched_health_find_better(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                             struct tsi_sched_job *job, uint32_t task)
{
    const struct tsi_sched_worker *best = NULL;
    enum prospect most = find_prospect(worker, job, task);
    if (most == UNFAILED || tsi_sched_health_count_failures(job, task) == 0 ||
        TSI_PLANTED(retried_in_place)) {
        return TSI_SLOT_NONE;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *other = sched->workers.items[i];
        if (!can_take_over(other, job) || !tsi_sched_link_reaches(sched, job, op, task, other)) {
            continue;
        }
        const enum prospect prospect = find_prospect(other, job, task);
        if (prospect > most || (prospect == most && best != NULL &&
                                count_waiting(sched, other) < count_waiting(sched, best))) {
            best = other;
            most = prospect;
        }
    }
    return best != NULL ? best->slot : TSI_SLOT_NONE;
}
