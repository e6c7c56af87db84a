// SPDX-License-Identifier: Apache-2.0
//
// Reads the counters that the core keeps anyway.

#include "scheduler/core/sched_view.h"

#include "scheduler/core/sched_state.h"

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
    return (struct tsi_sched_worker_view){.is_suspect = worker->suspect,
                                          .is_draining = worker->draining,
                                          .assigned = worker->outstanding,
                                          .stall = tsi_sched_view_stall(sched, worker->slot)};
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

struct tsi_sched_job_view
tsi_sched_view_job(const struct tsi_sched *sched, uint32_t number)
{
    const struct tsi_sched_job *job = tsi_sched_job_find(sched, number);
    if (job == NULL) {
        return (struct tsi_sched_job_view){0};
    }
    return (struct tsi_sched_job_view){.tasks_total = job->tasks_total,
                                       .tasks_done = job->tasks_done,
                                       .blocked = job->counts[TSI_TASK_WAITING],
                                       .ready = job->counts[TSI_TASK_QUEUED],
                                       .assigned = job->counts[TSI_TASK_ASSIGNED],
                                       .why = explain_wait(sched, job)};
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
