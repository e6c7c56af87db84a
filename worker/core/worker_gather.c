// SPDX-License-Identifier: Apache-2.0
//
// Decides which completions share a report.
//
// A message costs the scheduler as much as dozens of completions do, so a busy worker holds its
// completions back. It reports them after the time that the scheduler allows, when their outputs
// take much memory, or when it is about to run out of tasks. Nothing is held back while a user's
// function runs: if that kills the worker, the scheduler must know which tasks were unfinished.

#include "worker/core/worker_state.h"

enum {
    // The inputs of finished tasks are freed only after the report. Their outputs may take this
    // part of the memory, and more bytes than the caches hold only if the tasks are few.
    MEMORY_PART = 8,
    CACHED_BYTES_OF_THREAD = 12 << 20,
    FEW_TASKS_OF_THREAD = 16,
    // With this much left to do, a report still brings more tasks in time.
    LOW_US = 2500,
};

void
tsi_worker_gather_add(struct tsi_worker *worker, const struct tsi_worker_task *task)
{
    struct tsi_worker_gathered *gathered = &worker->gathered;
    gathered->bytes += task->completion.bytes;
    gathered->work_us += task->completion.duration_us;
    gathered->is_urgent = gathered->is_urgent || task->job->needs[task->op].calls_user;
}

// Whether the tasks that have not started will soon be used up, judged by those that are done.
static bool
is_running_low(const struct tsi_worker *worker)
{
    const uint64_t left_us = worker->gathered.work_us * worker->sequences.count /
                             worker->done.count / (uint64_t)worker->threads;
    return left_us < LOW_US + worker->gathering.idle_us;
}

static bool
holds_too_much(const struct tsi_worker *worker)
{
    const uint64_t threads = (uint64_t)worker->threads;
    const uint64_t bytes = worker->gathered.bytes;
    return worker->extent_count > 0 || bytes > worker->memory_bytes / MEMORY_PART ||
           (bytes > CACHED_BYTES_OF_THREAD * threads &&
            worker->done.count >= FEW_TASKS_OF_THREAD * threads);
}

bool
tsi_worker_gather_is_due(struct tsi_worker *worker)
{
    struct tsi_worker_gathered *gathered = &worker->gathered;
    if (worker->done.count == 0) {
        *gathered = (struct tsi_worker_gathered){0};
        return false;
    }
    const size_t running = worker->run_count - worker->free_run_count;
    const bool is_busy = running - worker->waiting_count >= (size_t)worker->threads;
    const uint64_t hold_us = is_busy ? worker->gathering.busy_us : worker->gathering.idle_us;
    if (hold_us == 0 || running == 0 || gathered->is_urgent || worker->user_runs > 0 ||
        holds_too_much(worker)) {
        return true;
    }
    gathered->since_ns = gathered->due_ns == 0 ? worker->now_ns : gathered->since_ns;
    gathered->due_ns = gathered->since_ns + hold_us * 1000;
    // If that report has brought no tasks, there are none, and the rest can be reported together.
    if (!worker->has_told_low && is_running_low(worker)) {
        gathered->due_ns = gathered->since_ns + (uint64_t)worker->gathering.idle_us * 1000;
        worker->has_told_low = worker->now_ns >= gathered->due_ns;
    }
    return worker->now_ns >= gathered->due_ns;
}

uint64_t
tsi_worker_deadline(const struct tsi_worker *worker)
{
    return worker->done.count > 0 ? worker->gathered.due_ns : UINT64_MAX;
}
