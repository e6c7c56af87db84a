// SPDX-License-Identifier: Apache-2.0
//
// A task that has not started beside a free thread lacks inputs or room. If the disk is at work, it
// is making room or bringing inputs; else inputs come from others; else there is no room.

#include "worker/core/worker_view.h"

#include "worker/core/worker_state.h"

// The most urgent among the first of those that wait; there may be thousands.
static const struct tsi_worker_task *
find_stalled(const struct tsi_worker *worker)
{
    const struct tsi_worker_task *best = NULL;
    int looks = 32;
    for (const struct tsi_worker_job *job = worker->job_list; job != NULL && looks > 0;
         job = job->next) {
        for (const struct tsi_worker_task *task = job->tasks; task != NULL && looks > 0;
             task = task->next) {
            if (task->state <= TSI_WORKER_READY) {
                best = best == NULL || (int32_t)(task->rank - best->rank) < 0 ? task : best;
                looks--;
            }
        }
    }
    return best;
}

struct tsi_stall
tsi_worker_view_stall(const struct tsi_worker *worker)
{
    const size_t running = worker->run_count - worker->free_run_count;
    const size_t busy = running - worker->waiting_count;
    const struct tsi_worker_task *task =
        busy < (size_t)worker->threads && worker->assignments > running ? find_stalled(worker)
                                                                        : NULL;
    if (task == NULL) {
        return (struct tsi_stall){0};
    }
    const size_t still = (size_t)worker->threads - busy;
    const size_t waiting = worker->assignments - running;
    const bool is_fetched = task->state == TSI_WORKER_NEEDS_INPUTS && worker->fetching_count > 0;
    return (struct tsi_stall){.threads = (uint32_t)(waiting < still ? waiting : still),
                              .cause = worker->spill_request_count > 0 ? TSI_STALL_DISK
                                       : is_fetched                    ? TSI_STALL_NETWORK
                                                                       : TSI_STALL_MEMORY,
                              .job = task->job->number,
                              .op = (uint32_t)task->op};
}

uint32_t
tsi_worker_view_running(const struct tsi_worker *worker, tsi_key *keys, uint32_t count_max)
{
    const uint32_t threads = (uint32_t)worker->threads;
    uint32_t count = 0;
    for (size_t run = 0; run < worker->run_count && count < count_max && count < threads; run++) {
        const struct tsi_worker_task *task = worker->runs[run];
        if (task != NULL) {
            keys[count++] = tsi_key_of(task->job->number, task->task);
        }
    }
    return count;
}

bool
tsi_worker_view_is_full(const struct tsi_worker *worker)
{
    const size_t running = worker->run_count - worker->free_run_count;
    return running - worker->waiting_count >= (size_t)worker->threads;
}

bool
tsi_worker_view_is_spare(const struct tsi_worker *worker)
{
    return worker->assignments == 0 && worker->bytes_counted == 0;
}

struct tsi_attempt
tsi_worker_view_attempt(const struct tsi_worker *worker, uint32_t run)
{
    const struct tsi_worker_task *task = run < worker->run_count ? worker->runs[run] : NULL;
    if (task == NULL || task->orphan || task->job->detached) {
        return (struct tsi_attempt){0};
    }
    return (struct tsi_attempt){
        .job = task->job->number, .task = task->task, .sequence = task->sequence};
}

bool
tsi_worker_view_is_retracted(const struct tsi_worker *worker, uint32_t run,
                             struct tsi_sequences retract)
{
    const struct tsi_attempt attempt = tsi_worker_view_attempt(worker, run);
    for (size_t i = 0; i < retract.count && attempt.job != TSI_JOB_NONE; i++) {
        if (retract.sequences[i] == attempt.sequence) {
            return true;
        }
    }
    return false;
}
