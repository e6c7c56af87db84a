// SPDX-License-Identifier: Apache-2.0
//
// The functions of request.h, and what a runner tells the queue about objects.

#include <stddef.h>

#include "engine/task/objects.h"
#include "engine/task/runner_state.h"

static_assert(offsetof(struct tsi_runner_job, calls) == offsetof(struct tsi_request, calls),
              "a job starts like a request");

// How long a thread keeps its turn for a task that it has asked to get back.
#define RECLAIM_NS (100 * TSI_MILLISECOND)

bool
tsi_runner_take_again(struct tsi_runner *runner, const struct tsi_note *run)
{
    struct tsi_runner_job *job = runner->current;
    if (job == NULL || !job->is_returned || !job->is_waiting || job->is_cancelled ||
        job->request.id != run->id || job->request.retries != run->number) {
        return false;
    }
    job->has_ended = job->is_returned = false;
    job->start_ns = tsi_clock_ns();
    pthread_cond_broadcast(&runner->channel.changed);
    return true;
}

// The task went back while this thread waited for its turn. If no other runner has begun it, it
// runs here after all; otherwise it would have to wait for another turn.
static void
reclaim(struct tsi_runner_job *job)
{
    struct tsi_runner *runner = job->runner;
    const uint64_t until_ns = tsi_clock_ns() + RECLAIM_NS;
    tsi_runner_tell(runner, (struct tsi_note){.kind = TSI_NOTE_RUN, .id = job->request.id});
    tsi_channel_wake(&runner->channel);
    while (job->has_ended && tsi_clock_ns() < until_ns) {
        tsi_channel_sleep(&runner->channel, until_ns);
    }
}

static bool
begin(tess_request *request)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    pthread_mutex_lock(&job->runner->channel.lock);
    if (job->is_returned && !job->is_cancelled && !job->runner->is_stopping) {
        reclaim(job);
    }
    const bool may_run = !job->has_ended;
    job->is_waiting = false;
    job->runner->returns = may_run ? 0 : job->runner->returns;
    pthread_mutex_unlock(&job->runner->channel.lock);
    return may_run;
}

static void
postpone(tess_request *request, uint32_t pause_ms)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    pthread_mutex_lock(&job->runner->channel.lock);
    tsi_runner_return_job(job, pause_ms * TSI_MILLISECOND);
    pthread_mutex_unlock(&job->runner->channel.lock);
}

static uint64_t
terminated_ns(const tess_request *request)
{
    return ((const struct tsi_runner_job *)request)->terminated_ns;
}

static void
terminate(tess_request *request, tess_status status, const char *text)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    pthread_mutex_lock(&job->runner->channel.lock);
    tsi_runner_end_badly(job, status, text, 0);
    tsi_runner_doom(job, tsi_clock_ns() + TSI_RUNNER_GRACE_NS);
    tsi_channel_wake(&job->runner->channel);
    pthread_mutex_unlock(&job->runner->channel.lock);
}

static bool
hold(tess_request *request, uint64_t token, uint64_t bytes)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    return tsi_vec_push(&job->objects, token) && tsi_objects_set(token, bytes);
}

bool
tsi_runner_has_arrays(const tess_value *value)
{
    if (value->kind == TESS_VALUE_KEPT) {
        return value->integer >= 0;
    }
    const bool has_kept = tsi_value_has_kept(value);
    for (size_t i = 0; has_kept && i < value->count; i++) {
        if (tsi_runner_has_arrays(&value->items[i])) {
            return true;
        }
    }
    return false;
}

const struct tsi_request_calls tsi_runner_request_calls = {
    .begin = begin,
    .postpone = postpone,
    .terminated_ns = terminated_ns,
    .terminate = terminate,
    .hold = hold,
    .await_released = tsi_objects_await_released,
    .has_arrays = tsi_runner_has_arrays,
};

static void
tell_object(void *runner, uint64_t token, uint64_t bytes)
{
    tsi_runner_tell(runner, (struct tsi_note){.kind = TSI_NOTE_OBJECT,
                                              .id = token,
                                              .number = bytes > 0 ? 1 : 0,
                                              .time_ns = bytes});
}

void
tsi_runner_tell_objects(struct tsi_runner_job *job)
{
    while (job->objects.count > 0) {
        const uint64_t token = tsi_vec_pop(&job->objects);
        tell_object(job->runner, token, tsi_objects_bytes(token));
    }
}

void
tsi_runner_tell_process(struct tsi_runner *runner, bool is_first)
{
    tsi_runner_tell(runner,
                    (struct tsi_note){.kind = TSI_NOTE_PROCESS, .id = tsi_objects_process()});
    if (!is_first) {
        tsi_objects_visit(tell_object, runner);
    }
}
