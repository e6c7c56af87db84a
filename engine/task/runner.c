// SPDX-License-Identifier: Apache-2.0
//
// A runner: the calling thread runs tasks, one at a time, and the channel's thread watches over it
// (runner_watch.c).

#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/base/status.h"
#include "engine/task/objects.h"
#include "engine/task/runner_state.h"

#define PATIENCE_NS (60 * TSI_SECOND)

void
tsi_runner_tell(struct tsi_runner *runner, struct tsi_note note)
{
    if (tsi_channel_put(&runner->channel, note, NULL, NULL, NULL) != TESS_OK) {
        runner->has_lost_note = true;
    }
}

// A worker's runner shows that it has a long task by a lock on the pipe that stops it.
static void
show_busy(const struct tsi_runner *runner, bool is_busy)
{
    if (tsi_runner_is_leader(runner)) {
        struct flock lock = {.l_type = is_busy ? F_RDLCK : F_UNLCK};
        (void)fcntl(runner->options->stop_fd, F_SETLK, &lock);
    }
}

void
tsi_runner_set_busy(struct tsi_runner *runner, bool is_busy)
{
    if (runner->is_busy != is_busy) {
        show_busy(runner, is_busy);
        runner->is_busy = is_busy;
        tsi_runner_tell(runner,
                        (struct tsi_note){.kind = TSI_NOTE_BUSY, .number = is_busy ? 1 : 0});
    }
}

void
tsi_runner_return_waiting(struct tsi_runner *runner)
{
    struct tsi_runner_job *job;
    while ((job = STAILQ_FIRST(&runner->waiting)) != NULL) {
        STAILQ_REMOVE_HEAD(&runner->waiting, of_runner);
        tsi_runner_tell(runner, (struct tsi_note){.kind = TSI_NOTE_RETURN, .id = job->request.id});
        tsi_free(job);
    }
}

void
tsi_runner_return_job(struct tsi_runner_job *job, uint64_t pause_ns)
{
    if (!job->has_ended) {
        tsi_runner_tell(
            job->runner,
            (struct tsi_note){.kind = TSI_NOTE_RETURN, .id = job->request.id, .time_ns = pause_ns});
        job->has_ended = job->is_returned = true;
    }
}

void
tsi_runner_end_badly(struct tsi_runner_job *job, tess_status status, const char *text,
                     uint32_t pause_ms)
{
    char whole[TSI_NOTE_TEXT_MAX];
    const bool is_failure = tsi_status_is_error(status);
    if (!job->has_ended) {
        snprintf(whole, sizeof whole, "%s: %s", job->offer->name, text);
        struct tsi_note note =
            tsi_note_failure(job->request.id, is_failure ? status : TESS_EINVAL, whole);
        note.time_ns = pause_ms * TSI_MILLISECOND;
        tsi_runner_log_failure(job->offer->name, &job->request, &job->options,
                               (tess_status)note.number, text);
        tsi_runner_tell(job->runner, note);
        job->has_ended = true;
    }
}

static void
end_busy(struct tsi_runner *runner)
{
    tsi_runner_set_busy(runner, runner->is_stopping ||
                                    (tsi_runner_overdue() > 0 && tsi_runner_is_leader(runner)));
}

// The lock is held. The queue must have taken arrays over before their session may give them back.
// It prefers this runner for a task that reads them, so it learns first that the runner is free.
static tess_status
end_well(struct tsi_runner_job *job, const tess_value *result)
{
    struct tsi_channel *channel = &job->runner->channel;
    struct tsi_error error;
    if (job->has_ended) {
        return TESS_ECANCELLED;
    }
    const bool has_kept = tsi_value_has_kept(result);
    if (has_kept && job->exit_ns == UINT64_MAX) {
        job->given_ns = tsi_clock_ns();
        end_busy(job->runner);
    }
    const struct tsi_note note = {
        .kind = TSI_NOTE_RESULT, .id = job->request.id, .time_ns = tsi_clock_ns() - job->start_ns};
    if (tsi_channel_put(channel, note, NULL, result, &error) != TESS_OK) {
        tsi_error_prefix(&error, "its result");
        tsi_runner_end_badly(job, error.status, error.text, 0);
        return error.status;
    }
    job->has_ended = true;
    tsi_runner_tell_objects(job);
    if (tsi_runner_has_arrays(result)) {
        tsi_channel_sync(channel, PATIENCE_NS);
    }
    return TESS_OK;
}

static tess_status
give(tess_request *request, tess_value result)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    pthread_mutex_lock(&job->runner->channel.lock);
    const tess_status status = end_well(job, &result);
    pthread_mutex_unlock(&job->runner->channel.lock);
    return status;
}

TESS_PRINTF(3, 4)
static tess_status
fail(tess_request *request, tess_status status, const char *format, ...)
{
    struct tsi_runner_job *job = (struct tsi_runner_job *)request;
    char text[TSI_NOTE_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    pthread_mutex_lock(&job->runner->channel.lock);
    tsi_runner_end_badly(job, status, text, request->pause_ms);
    pthread_mutex_unlock(&job->runner->channel.lock);
    return status;
}

static bool
is_cancelled(const tess_request *request)
{
    return ((const struct tsi_runner_job *)request)->is_cancelled;
}

static void
tell_resources(struct tsi_runner *runner)
{
    const char *text = getenv(TSI_RUNNER_RESOURCES);
    char *amounts = NULL;
    const uint64_t id = text != NULL ? strtoull(text, &amounts, 16) : 0;
    if (amounts != NULL && *amounts == ' ') {
        tsi_runner_tell(runner, (struct tsi_note){.kind = TSI_NOTE_RESOURCES,
                                                  .id = id,
                                                  .bytes = (const unsigned char *)amounts,
                                                  .count = strlen(amounts)});
    }
}

// What the scheduler before had given is given out anew by this one.
static void
join(void *context, bool is_first)
{
    struct tsi_runner *runner = context;
    tsi_runner_return_waiting(runner);
    runner->is_busy = runner->current != NULL || runner->is_stopping;
    show_busy(runner, runner->is_busy);
    tsi_runner_tell(runner,
                    (struct tsi_note){.kind = TSI_NOTE_BUSY, .number = runner->is_busy ? 1 : 0});
    tell_resources(runner);
    if (runner->offer_count > 0 &&
        tsi_runner_is_pickled(&runner->offers[runner->offer_count - 1])) {
        tsi_runner_tell_process(runner, is_first);
    }
    for (size_t i = 0; i < runner->offer_count; i++) {
        const tess_offer *offer = &runner->offers[i];
        tsi_runner_tell(runner, (struct tsi_note){
                                    .kind = TSI_NOTE_OFFER,
                                    .time_ns = offer->rate > 0 ? (uint64_t)(1e9 / offer->rate) : 0,
                                    .bytes = (const unsigned char *)offer->name,
                                    .count = strlen(offer->name) + 1});
    }
}

static const tess_offer *
find_offer(const tess_offer *offers, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (offers[i].name != NULL && strcmp(offers[i].name, name) == 0) {
            return &offers[i];
        }
    }
    return NULL;
}

static void
take_task(struct tsi_runner *runner, const struct tsi_note *note)
{
    struct tsi_take take = tsi_take_of(note->bytes, note->count);
    struct tsi_order order;
    if (tsi_runner_take_again(runner, note)) {
        return;
    }
    const tess_offer *offer = tsi_order_take(&take, &order) && order.verb == TSI_VERB_CALL
                                  ? find_offer(runner->offers, runner->offer_count, order.name)
                                  : NULL;
    struct tsi_runner_job *job =
        offer != NULL ? tsi_alloc(sizeof *job + tsi_take_left(&take)) : NULL;
    if (job == NULL) {
        tsi_runner_tell(runner,
                        tsi_note_failure(note->id, offer != NULL ? TESS_ENOMEM : TESS_EPROTOCOL,
                                         "the runner cannot take the task"));
        return;
    }
    *job = (struct tsi_runner_job){
        .request = {.id = note->id,
                    .retries = note->number,
                    .user = offer->user,
                    .give = give,
                    .fail = fail,
                    .is_cancelled = is_cancelled,
                    .is_queue_crowded = (note->time_ns & TSI_RUN_CROWDED) != 0},
        .lane = (uint32_t)note->time_ns,
        .calls = &tsi_runner_request_calls,
        .is_waiting = tsi_runner_is_pickled(offer),
        .runner = runner,
        .offer = offer,
        .options = order.options,
        .exit_ns = UINT64_MAX,
        .count = tsi_take_left(&take)};
    memcpy(job->arguments, take.at, job->count);
    STAILQ_INSERT_TAIL(&runner->waiting, job, of_runner);
}

static struct tsi_runner_job *
find_waiting(const struct tsi_runner *runner, uint64_t id)
{
    struct tsi_runner_job *job = STAILQ_FIRST(&runner->waiting);
    while (job != NULL && job->request.id != id) {
        job = STAILQ_NEXT(job, of_runner);
    }
    return job;
}

static void
give_back(struct tsi_runner *runner, uint64_t id)
{
    struct tsi_runner_job *job = find_waiting(runner, id);
    if (job != NULL) {
        STAILQ_REMOVE(&runner->waiting, job, tsi_runner_job, of_runner);
        tsi_runner_return_job(job, 0);
        tsi_free(job);
    } else if ((job = runner->current) != NULL && job->request.id == id && job->is_waiting) {
        tsi_runner_return_job(job, 0);
    }
}

static void
cancel(struct tsi_runner *runner, const struct tsi_note *note)
{
    struct tsi_runner_job *job = find_waiting(runner, note->id);
    job = job != NULL || note->number == TSI_CANCEL_UNSTARTED ? job : runner->current;
    if (job == NULL || job->request.id != note->id) {
        return;
    }
    job->is_cancelled = true;
    if (note->number == TSI_CANCEL_TERMINATE && job == runner->current) {
        tsi_runner_doom(job, tsi_saturate_add(tsi_clock_ns(), note->time_ns));
    }
}

static void
hear(void *context, const struct tsi_note *note)
{
    struct tsi_runner *runner = context;
    if (note->kind == TSI_NOTE_RUN) {
        take_task(runner, note);
        runner->is_stopping = runner->is_stopping || runner->is_sentinel;
    } else if (note->kind == TSI_NOTE_CANCEL) {
        cancel(runner, note);
    } else if (note->kind == TSI_NOTE_RETURN) {
        give_back(runner, note->id);
    } else if (note->kind == TSI_NOTE_OBJECT) {
        tsi_objects_release(note->id);
    }
}

static tess_status
call(struct tsi_runner_job *job)
{
    struct tsi_error error;
    tess_value *arguments = tsi_value_read(job->arguments, job->count, &error);
    if (arguments == NULL) {
        return fail(&job->request, error.status, "its arguments: %s", error.text);
    }
    job->request.arguments = arguments->items;
    job->request.argument_count = arguments->count;
    const tess_status status = job->offer->run(&job->request);
    tsi_free(arguments);
    return status;
}

static void
run_first(struct tsi_runner *runner)
{
    struct tsi_runner_job *job = STAILQ_FIRST(&runner->waiting);
    STAILQ_REMOVE_HEAD(&runner->waiting, of_runner);
    runner->current = job;
    job->start_ns = tsi_clock_ns();
    pthread_mutex_unlock(&runner->channel.lock);
    tsi_runner_enter_task(runner);
    const tess_status status = job->is_cancelled ? TESS_ECANCELLED : call(job);
    tsi_runner_leave_task(runner);
    pthread_mutex_lock(&runner->channel.lock);
    if (status == TESS_OK) {
        end_well(job, &(tess_value){.kind = TESS_VALUE_NONE});
    } else {
        tsi_runner_end_badly(job, status, tess_status_text(status), job->request.pause_ms);
    }
    tsi_runner_tell_objects(job);
    runner->current = NULL;
    tsi_vec_fini(&job->objects);
    tsi_free(job);
    end_busy(runner);
    tsi_channel_wake(&runner->channel);
}

tess_status
tsi_runner_check(const tess_offer *offers, size_t count, struct tsi_error *error)
{
    for (size_t i = 0; i < count; i++) {
        const tess_offer *offer = &offers[i];
        const char *name = offer->name != NULL ? offer->name : "";
        const char *flaw = !tsi_order_is_name(name, strlen(name) + 1) ? "an empty or too long name"
                           : find_offer(offers, i, name) != NULL      ? "the name of another task"
                           : offer->run == NULL                       ? "no function"
                           : offer->rate == 0 || offer->rate >= 1e-9  ? NULL
                                                                      : "an invalid rate";
        if (flaw != NULL) {
            return tsi_error_set(error, TESS_EINVAL, "the task \"%s\" has %s", name, flaw);
        }
    }
    return TESS_OK;
}

tess_status
tsi_runner_serve(struct tsi_runner *runner)
{
    static const struct tsi_channel_calls calls = {join, hear, tsi_runner_turn};
    const tess_serve_options *options = runner->options;
    char place[TSI_PATH_MAX];
    const char *where =
        options->scheduler != NULL ? options->scheduler : getenv("TESSERA_SCHEDULER");
    const char *insecure = getenv("TESSERA_INSECURE");
    struct tsi_channel *channel = &runner->channel;
    snprintf(place, sizeof place, "%s", where != NULL ? where : "");
    *channel =
        (struct tsi_channel){.calls = &calls,
                             .context = runner,
                             .guest = {.place = place,
                                       .insecure = insecure != NULL && strcmp(insecure, "1") == 0,
                                       .name = options->name}};
    channel->guest.refuses_insecure = getenv(TSI_RUNNER_ALLOW_PICKLE) != NULL;
    STAILQ_INIT(&runner->waiting);
    tsi_runner_log_setup();
    if (!tsi_channel_start(channel)) {
        return TESS_ENOMEM;
    }
    pthread_mutex_lock(&channel->lock);
    while (!runner->is_stopping) {
        if (STAILQ_EMPTY(&runner->waiting)) {
            pthread_cond_wait(&channel->changed, &channel->lock);
        } else {
            run_first(runner);
        }
    }
    tsi_channel_sync(channel, channel->alone_since_ns == 0 ? TSI_RUNNER_GRACE_NS : 0);
    pthread_mutex_unlock(&channel->lock);
    tsi_channel_stop(channel);
    tsi_channel_fini(channel);
    return TESS_OK;
}

tess_status
tess_serve(const tess_offer *offers, size_t count, const tess_serve_options *options)
{
    if (offers == NULL || options == NULL || tsi_runner_check(offers, count, NULL) != TESS_OK) {
        return TESS_EINVAL;
    }
    atomic_int substitutes = 0;
    struct tsi_runner runner = {
        .offers = offers, .offer_count = count, .options = options, .substitutes = &substitutes};
    if (options->may_exit) {
        tsi_runner_watch_memory();
        tsi_runner_lead(&runner);
    }
    const tess_status status = tsi_runner_serve(&runner);
    tsi_runner_resign(&runner);
    tsi_runner_await_substitutes(&runner);
    return status;
}

void
tsi_runner_await(const tess_offer *offers, size_t count, const tess_serve_options *options)
{
    (void)tsi_runner_serve(&(struct tsi_runner){
        .offers = offers, .offer_count = count, .options = options, .is_sentinel = true});
}
