// SPDX-License-Identifier: Apache-2.0
//
// Reads the counters that the core keeps anyway.

#include "scheduler/core/sched_view.h"

#include <stdio.h>

#include "engine/base/number.h"
#include "scheduler/core/sched_repeat.h"

// The attempts of each worker that are looked at.
enum { VIEWED_MAX = 64 };

uint32_t
tsi_sched_view_slots(const struct tsi_sched *sched)
{
    return (uint32_t)sched->workers.count;
}

struct tsi_stall
tsi_sched_view_stall(const struct tsi_sched *sched, uint32_t slot)
{
    const struct tsi_sched_worker *worker =
        slot < sched->workers.count ? sched->workers.items[slot] : NULL;
    if (worker == NULL || worker->peer == TSI_PEER_NONE || worker->unfit.job == TSI_JOB_NONE ||
        worker->unfit.sequence != worker->next_sequence || worker->outstanding == 0 ||
        worker->outstanding >= (uint32_t)worker->threads) {
        return (struct tsi_stall){0};
    }
    const uint32_t still = (uint32_t)worker->threads - worker->outstanding;
    return (struct tsi_stall){.threads = sched->queued < still ? (uint32_t)sched->queued : still,
                              .cause = TSI_STALL_MEMORY,
                              .job = worker->unfit.job,
                              .op = worker->unfit.op};
}

struct tsi_sched_worker_view
tsi_sched_view_worker(const struct tsi_sched *sched, uint32_t peer)
{
    const struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, peer);
    if (worker == NULL) {
        return (struct tsi_sched_worker_view){0};
    }
    const struct tsi_sched_health *health = &worker->health;
    struct tsi_sched_worker_view view = {.is_suspect = worker->suspect,
                                         .is_draining = worker->draining,
                                         .host = worker->host,
                                         .slowness = tsi_sched_pace_slowness(&worker->pace),
                                         .assigned = worker->outstanding,
                                         .stall = tsi_sched_view_stall(sched, worker->slot)};
    if (health->aside_until_ns <= sched->now_ns) {
        return view;
    }
    view.aside_ns = health->aside_until_ns - sched->now_ns;
    if (health->is_slow) {
        snprintf(view.why_aside, sizeof view.why_aside, "it takes %.0f times as long as it should",
                 tsi_sched_pace_handicap(&worker->pace));
    } else {
        snprintf(view.why_aside, sizeof view.why_aside, "its tasks fail and succeed elsewhere: %s",
                 health->error);
    }
    return view;
}

static const char *
explain_ready(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    bool has_open = false;
    for (uint32_t slot = 0; slot < sched->workers.count; slot++) {
        const struct tsi_sched_worker *worker = sched->workers.items[slot];
        const struct tsi_stall stall = tsi_sched_view_stall(sched, slot);
        if (stall.threads > 0 && stall.job == job->id) {
            return "memory: the next task does not fit beside those that run";
        }
        has_open = has_open || (worker != NULL && worker->peer != TSI_PEER_NONE &&
                                (worker->is_sidelined || tsi_sched_worker_is_open(sched, worker)));
    }
    return has_open ? "threads: all are busy"
                    : "workers: all are silent, draining or short of memory";
}

static const char *
explain_wait(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    if (sched->restoring) {
        return "workers: they are coming back after a restart";
    }
    if (job->away) {
        return "its client: it is gone, and may come back";
    }
    if (sched->worker_count == 0) {
        return "workers: there are none";
    }
    if (job->counts[TSI_TASK_QUEUED] > 0) {
        return explain_ready(sched, job);
    }
    if (job->counts[TSI_TASK_ASSIGNED] > 0) {
        return NULL;
    }
    if (job->awaits_client) {
        return "inputs: the client that has them is suspended or does not answer";
    }
    for (size_t i = 0; i < sched->retries.count; i++) {
        if (sched->retries.items[i].job == job->id) {
            return "a retry: a file could not be read or written";
        }
    }
    if (job->counts[TSI_TASK_WAITING] > 0) {
        return "inputs: another job makes them";
    }
    return job->deliver_count > 0 ? "its client: results are being fetched"
                                  : "its turn: other jobs have the threads";
}

// How a worker holds a job up, from least to most.
enum hold { NOT_AT_ALL, HAS_TASKS, OVERDUE, SILENT };

static enum hold
find_hold(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
          const struct tsi_sched_job *job)
{
    enum hold hold = NOT_AT_ALL;
    uint32_t at = worker->attempt_first;
    for (int i = 0; i < VIEWED_MAX && at != TSI_ATTEMPT_NONE && hold == NOT_AT_ALL; i++) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        if (attempt->job_slot == job->slot && !attempt->is_superseded) {
            hold = tsi_sched_repeat_is_overdue(sched, worker, attempt) ? OVERDUE : HAS_TASKS;
        }
        at = attempt->next;
    }
    const struct tsi_sched_heap *steered = &worker->steered;
    for (size_t i = 0; i < tsi_number_smaller_u64(steered->places.count, VIEWED_MAX); i++) {
        hold =
            hold == NOT_AT_ALL && steered->places.items[i].job_slot == job->slot ? HAS_TASKS : hold;
    }
    const bool has_results =
        job->deliver_count > 0 && worker->held_bytes > 0 && tsi_sched_worker_knows(worker, job);
    return worker->suspect && (hold != NOT_AT_ALL || has_results) ? SILENT : hold;
}

// A job waits for a worker that is silent or overdue, or that alone has what is left of it.
static void
find_awaited(const struct tsi_sched *sched, const struct tsi_sched_job *job,
             struct tsi_sched_job_view *view)
{
    static const char *const texts[] = {[HAS_TASKS] = "it has the only tasks that can run",
                                        [OVERDUE] = "its task is overdue",
                                        [SILENT] = "it does not answer"};
    const struct tsi_sched_worker *worst = NULL;
    enum hold most = NOT_AT_ALL;
    uint32_t holders = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        const enum hold hold =
            worker->peer != TSI_PEER_NONE ? find_hold(sched, worker, job) : NOT_AT_ALL;
        holders += hold != NOT_AT_ALL ? 1 : 0;
        worst = hold > most ? worker : worst;
        most = hold > most ? hold : most;
    }
    const bool is_alone =
        holders == 1 && sched->worker_count > 1 && job->counts[TSI_TASK_QUEUED] == 0;
    if (worst != NULL && (most > HAS_TASKS || is_alone)) {
        view->worker = worst->name;
        snprintf(view->why_worker, sizeof view->why_worker, "worker %s on %s: %s", worst->name,
                 worst->host != NULL ? worst->host : "this host", texts[most]);
    }
}

struct tsi_sched_job_view
tsi_sched_view_job(const struct tsi_sched *sched, uint32_t number)
{
    const struct tsi_sched_job *job = tsi_sched_job_find(sched, number);
    if (job == NULL) {
        return (struct tsi_sched_job_view){0};
    }
    struct tsi_sched_job_view view = {.tasks_total = job->tasks_total,
                                      .tasks_done = job->tasks_done,
                                      .blocked = job->counts[TSI_TASK_WAITING],
                                      .ready = job->counts[TSI_TASK_QUEUED],
                                      .assigned = job->counts[TSI_TASK_ASSIGNED],
                                      .why = explain_wait(sched, job)};
    find_awaited(sched, job, &view);
    return view;
}

uint64_t
tsi_sched_view_repeats(const struct tsi_sched *sched)
{
    return sched->attempts_repeated;
}

struct tsi_sched_lost_work
tsi_sched_view_lost_work(const struct tsi_sched *sched)
{
    return (struct tsi_sched_lost_work){sched->chunks_lost, sched->attempts_lost};
}

struct tsi_sched_lost_work
tsi_sched_view_lost_with(const struct tsi_sched *sched, uint32_t peer)
{
    for (int i = 0; i < TSI_SCHED_LOSSES_MAX; i++) {
        if (sched->losses[i].peer == peer) {
            return (struct tsi_sched_lost_work){sched->losses[i].chunks, sched->losses[i].attempts};
        }
    }
    return (struct tsi_sched_lost_work){UINT64_MAX, UINT64_MAX};
}

uint32_t
tsi_sched_view_holder(const struct tsi_sched *sched, uint32_t number, uint32_t task)
{
    struct tsi_sched_job *job = tsi_sched_job_find(sched, number);
    if (job == NULL || tsi_sched_task_state(&job->tasks[task]) != TSI_TASK_MEMORY) {
        return TSI_PEER_NONE;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    if (job->ops[op].work == TSI_WORK_KEPT) {
        const struct tsi_chunk_op *alias = &job->program->ops[op];
        return tsi_sched_view_holder(sched, (uint32_t)alias->kept.job,
                                     alias->kept.base + (task - alias->task_base));
    }
    const uint32_t slot = tsi_sched_chunk_holder(sched, &job->tasks[task], 0);
    return slot != TSI_SLOT_NONE ? sched->workers.items[slot]->peer : TSI_PEER_NONE;
}
