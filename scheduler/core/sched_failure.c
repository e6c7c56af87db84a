// SPDX-License-Identifier: Apache-2.0
//
// Tasks that fail. A task gets the retries of its operation, each on another worker if there is one
// (sched_health.h). A built-in task whose error may be that of its machine also goes on to workers
// on which its job has not failed, so that several sick machines do not use up its retries.

#include <stdio.h>

#include "engine/base/planted.h"
#include "engine/base/saturate.h"
#include "engine/base/status.h"
#include "engine/program/user.h"
#include "scheduler/core/sched_state.h"
#include "scheduler/core/sched_trouble.h"

enum {
    RETRY_DOUBLINGS_MAX = 6,
    // A task that has failed on this many workers would fail everywhere.
    WORKERS_MAX = 8,
};

static const uint64_t ns_in_ms = 1000000;

// A task that took longer to fail, such as by a timeout, goes on to a second worker at most.
static const uint64_t quick_failure_ns = UINT64_C(1000000000);

void
tsi_sched_failure_retry_later(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                              uint32_t rank, uint64_t pause_ns)
{
    const struct tsi_sched_retry retry = {tsi_saturate_add(sched->now_ns, pause_ns), job->id, task,
                                          rank};
    if (!tsi_vec_push(&sched->retries, retry)) {
        tsi_sched_job_doom_memory(sched, job);
        return;
    }
    if (retry.due_ns < sched->retry_due_ns) {
        sched->retry_due_ns = retry.due_ns;
    }
}

// Whether another attempt would end with the same status. Such errors report a result that does not
// fit its declaration, or a limit.
static bool
is_final(tess_status status)
{
    return status == TESS_ESHAPE || status == TESS_EDTYPE || status == TESS_ELIMIT ||
           status == TESS_EMEMLIMIT || status == TESS_ECANCELLED;
}

// How many retries a task of `op` gets if it fails with `status`. Built-in operations are
// deterministic, so only their errors of input and output are retried.
static int
allowed_retries(const struct tsi_sched *sched, const struct tsi_chunk_op *op, tess_status status)
{
    const int own = TSI_PLANTED(ignored_retries) ? 0 : op->retries;
    if (status == TESS_EIO) {
        return own > sched->config.retries_max ? own : sched->config.retries_max;
    }
    return tsi_user_is_called(op) && !is_final(status) ? own : 0;
}

// Whether the task is tried again after it failed; counts that.
static bool
may_retry(struct tsi_sched *sched, struct tsi_sched_job *job, const struct tsi_attempt *end)
{
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, end->task);
    const struct tsi_chunk_op *op = &job->program->ops[tsi_sched_job_op(job, end->task)];
    if ((int)trouble.retries >= allowed_retries(sched, op, end->status)) {
        return false;
    }
    trouble.retries++;
    return tsi_sched_trouble_put(job, end->task, trouble);
}

// The pause after the failure of which the task is tried for the `retry`th time again, from 1 on.
static uint64_t
retry_pause(const struct tsi_sched *sched, int retry)
{
    const int doublings = retry - 1 < RETRY_DOUBLINGS_MAX ? retry - 1 : RETRY_DOUBLINGS_MAX;
    return sched->config.retry_pause_ns << doublings;
}

// What was done about the failure of a task, in words.
static void
tell_tries(const struct tsi_sched *sched, const struct tsi_chunk_op *op, tess_status status,
           int retries, char *out, size_t bytes)
{
    const unsigned long long first = retry_pause(sched, 1) / ns_in_ms;
    if (status != TESS_EIO && retries > 0) {
        snprintf(out, bytes, "tried %d times", retries + 1);
    } else if (status != TESS_EIO && tsi_user_is_called(op) && !is_final(status)) {
        snprintf(out, bytes, "not tried again: retries is 0");
    } else if (status != TESS_EIO) {
        snprintf(out, bytes, "not tried again: it would fail the same way");
    } else if (retries == 0) {
        snprintf(out, bytes, "tried once");
    } else if (retries == 1) {
        snprintf(out, bytes, "tried 2 times, with a pause of %llu ms", first);
    } else {
        snprintf(out, bytes, "tried %d times, with pauses that grew from %llu ms to %llu ms",
                 retries + 1, first, (unsigned long long)(retry_pause(sched, retries) / ns_in_ms));
    }
}

// Whether a lost mount, stale files, missing rights or a lack of memory on one machine could cause
// the status.
static bool
may_be_local(tess_status status)
{
    return status == TESS_EIO || status == TESS_EFORMAT || status == TESS_EACCESS ||
           status == TESS_ENOMEM;
}

// Whether a task without retries should still be tried on another worker.
static bool
may_try_elsewhere(const struct tsi_sched *sched, struct tsi_sched_job *job,
                  const struct tsi_sched_attempt *attempt, tess_status status)
{
    const bool is_quick = sched->now_ns - attempt->since_ns < quick_failure_ns;
    const uint32_t workers = tsi_sched_health_count_failures(job, attempt->task);
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, attempt->task);
    if (job->ops[tsi_sched_job_op(job, attempt->task)].calls_user || !may_be_local(status) ||
        workers >= (is_quick ? WORKERS_MAX : 2) || trouble.moves >= WORKERS_MAX ||
        !tsi_sched_health_has_unfailed(sched, job)) {
        return false;
    }
    trouble.moves++;
    return tsi_sched_trouble_put(job, attempt->task, trouble);
}

static void
doom(struct tsi_sched *sched, const struct tsi_sched_worker *worker, struct tsi_sched_job *job,
     const struct tsi_attempt *end)
{
    const tess_status status = tsi_status_is_error(end->status) ? end->status : TESS_EINTERNAL;
    const struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, end->task);
    char place[TSI_ERROR_TEXT_MAX / 2] = "";
    char tries[96];
    char where[TSI_ERROR_TEXT_MAX / 4] = "";
    if (trouble.moves > 0) {
        snprintf(tries, sizeof tries, "tried on %u workers",
                 (unsigned)tsi_sched_health_count_failures(job, end->task));
    } else {
        tell_tries(sched, &job->program->ops[tsi_sched_job_op(job, end->task)], status,
                   (int)trouble.retries, tries, sizeof tries);
    }
    if (worker->host != NULL) {
        snprintf(where, sizeof where, " [worker %s on %s]", worker->name, worker->host);
    }
    if (end->text != NULL && end->text[0] != '\0') {
        tsi_sched_job_doom(sched, job, status, "%s (%s)%s", end->text, tries, where);
        return;
    }
    tsi_sched_job_place(job, end->task, place, sizeof place);
    tsi_sched_job_doom(sched, job, status, "%s: %s (%s)%s", place, tess_status_text(status), tries,
                       where);
}

void
tsi_sched_failure_end(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at,
                      const struct tsi_attempt *end)
{
    const struct tsi_sched_attempt attempt = worker->attempts.items[at];
    struct tsi_sched_job *job = sched->jobs.items[attempt.job_slot];
    job->tasks_run++;
    tsi_sched_health_note_failure(sched, worker, job, end->task,
                                  end->text != NULL ? end->text : "");
    const bool is_retried = may_retry(sched, job, end);
    if (!is_retried && !may_try_elsewhere(sched, job, &attempt, end->status)) {
        tsi_sched_lost_attempt(sched, worker, at, TSI_TASK_ERRED);
        doom(sched, worker, job, end);
        return;
    }
    tsi_sched_lost_attempt(sched, worker, at, TSI_TASK_RELEASED);
    if (is_retried && end->status == TESS_EIO) {
        const int retries = (int)tsi_sched_trouble_get(job, end->task).retries;
        tsi_sched_failure_retry_later(sched, job, end->task, attempt.rank,
                                      retry_pause(sched, retries));
    } else {
        tsi_sched_activate_again(sched, job, end->task, attempt.rank);
    }
}
