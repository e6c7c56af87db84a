// SPDX-License-Identifier: Apache-2.0
//
// Tasks are named by their caller, from a random number on, so a call waits for no answer and may
// be repeated to the next scheduler.

#include "engine/task/caller.h"

#include <stdio.h>
#include <sys/random.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/task/runner.h"

// Calls wait while so much is not acknowledged.
enum { BACKLOG_BYTES_MAX = 64 << 20 };

// How long the end of a session waits only to tell that results are not wanted.
#define GOODBYE_NS (1 * TSI_SECOND)

static unsigned generation;

static void
count_fork(void)
{
    generation++;
}

static void
watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, count_fork);
}

tess_ticket *
tsi_caller_find(const struct tsi_caller *caller, uint64_t id)
{
    const uint64_t *found = tsi_map_get(&caller->tickets, id);
    return found != NULL ? (tess_ticket *)(uintptr_t)*found : NULL;
}

static tess_ticket *
next_ticket(const struct tsi_caller *caller, size_t *cursor)
{
    uint64_t id;
    uint64_t ticket;
    return tsi_map_next(&caller->tickets, cursor, &id, &ticket) ? (tess_ticket *)(uintptr_t)ticket
                                                                : NULL;
}

static bool
ask_again(struct tsi_channel *channel, const tess_ticket *ticket)
{
    const struct tsi_note submit = {.kind = TSI_NOTE_SUBMIT, .id = ticket->id};
    const struct tsi_order order = {.verb = ticket->verb, .name = ticket->name};
    if (!tsi_verb_takes(ticket->verb)) {
        return tsi_channel_say(channel, TSI_NOTE_WATCH, ticket->id);
    }
    return tsi_channel_put(channel, submit, &order, &(tess_value){0}, NULL) == TESS_OK &&
           (!ticket->is_cancelled || tsi_channel_say(channel, TSI_NOTE_CANCEL, ticket->id));
}

static void
join(void *context, bool is_first)
{
    struct tsi_caller *caller = context;
    size_t cursor = 0;
    tess_ticket *ticket;
    if (!is_first && caller->has_owned &&
        !tsi_channel_say(&caller->channel, TSI_NOTE_CLIENT, caller->client)) {
        caller->channel.guest.is_broken = true;
    }
    while (!is_first && (ticket = next_ticket(caller, &cursor)) != NULL) {
        ticket->unoffered_ns = 0;
        ticket->is_finished = false;
        if (ticket->status == TESS_RUNNING && !ask_again(&caller->channel, ticket)) {
            ticket->status = TESS_ENOMEM;
        } else if (ticket->status != TESS_RUNNING && ticket->verb == TSI_VERB_CALL &&
                   !ticket->is_handed_over) {
            const struct tsi_note hold = {.kind = TSI_NOTE_HOLD, .id = ticket->id, .number = 1};
            tsi_channel_put(&caller->channel, hold, NULL, NULL, NULL);
        }
    }
}

// NULL when memory is out; then a status speaks for itself.
static char *
copy_text(const char *prefix, const struct tsi_note *note)
{
    const size_t bytes = strlen(prefix) + note->count + 1;
    char *text = note->count > 0 ? tsi_alloc(bytes) : NULL;
    if (text != NULL) {
        memcpy(stpcpy(text, prefix), note->bytes, note->count);
        text[bytes - 1] = '\0';
    }
    return text;
}

static void
take_result(tess_ticket *ticket, const struct tsi_note *note)
{
    struct tsi_error error;
    ticket->status = (tess_status)note->number;
    if (ticket->status != TESS_OK) {
        ticket->text = copy_text("", note);
    } else if ((ticket->result = tsi_value_read(note->bytes, note->count, &error)) == NULL) {
        ticket->status = error.status;
        ticket->text = tsi_strdup(error.text);
    }
}

// The start of a text that ends with the name in `note`.
static const char *
why_unoffered(const struct tsi_note *note)
{
    const size_t length = strlen(TSI_RUNNER_PICKLED);
    return note->count == length && memcmp(note->bytes, TSI_RUNNER_PICKLED, length) == 0
               ? "the task waits, but no worker has --allow-pickle, which offers "
               : "the task waits, but no worker has a --module or --python-module that offers ";
}

static void
take_state(tess_ticket *ticket, const struct tsi_note *note)
{
    ticket->told_ns = tsi_clock_ns();
    // The end is told by the result, which follows.
    ticket->is_finished = note->number == TESS_TICKET_ENDED;
    ticket->state =
        note->number < TESS_TICKET_ENDED ? (tess_ticket_state)note->number : TESS_TICKET_RUNNING;
    if (ticket->state != TESS_TICKET_UNOFFERED) {
        ticket->unoffered_ns = 0;
    } else if (ticket->unoffered_ns == 0) {
        ticket->unoffered_ns = ticket->told_ns;
    }
    if (ticket->unoffered == NULL) {
        ticket->unoffered = copy_text(why_unoffered(note), note);
    }
}

// A call that is refused because its input was refused fails for the reason of that input.
static struct tsi_note
with_first_cause(const struct tsi_caller *caller, struct tsi_note note)
{
    const tess_ticket *input = note.kind == TSI_NOTE_REFUSED && note.number == TESS_ELOST
                                   ? tsi_caller_find(caller, note.time_ns)
                                   : NULL;
    if (input != NULL && input->is_refused && input->text != NULL) {
        note.number = input->status;
        note.bytes = (const unsigned char *)input->text;
        note.count = strlen(input->text);
    }
    return note;
}

static void
hear(void *context, const struct tsi_note *heard)
{
    struct tsi_caller *caller = context;
    const struct tsi_note explained = with_first_cause(caller, *heard);
    const struct tsi_note *note = &explained;
    tess_ticket *ticket = tsi_caller_find(caller, note->id);
    const bool is_refusal = note->kind == TSI_NOTE_REFUSED;
    caller->is_refused = caller->is_refused || is_refusal;
    if (is_refusal && ticket == NULL && tsi_map_get(&caller->given_up, note->id) == NULL) {
        tsi_delivery_lose(caller, (const char *)note->bytes, note->count);
    }
    if (ticket != NULL && note->kind == TSI_NOTE_HOLD) {
        ticket->is_handed_over = true;
        tsi_handover_accept(ticket);
    }
    if (ticket == NULL || ticket->status != TESS_RUNNING) {
        return;
    }
    if (note->kind == TSI_NOTE_RESULT || is_refusal) {
        ticket->is_refused = is_refusal;
        take_result(ticket, note);
        tsi_handover_accept(ticket);
    } else if (note->kind == TSI_NOTE_STATE) {
        take_state(ticket, note);
    } else if (note->kind == TSI_NOTE_PROGRESS) {
        tsi_put_clear(&ticket->reported);
        tsi_put_bytes(&ticket->reported, note->bytes, note->count);
    }
    if (ticket->waiters > 0) {
        pthread_cond_broadcast(&caller->channel.changed);
    }
}

struct tsi_caller *
tsi_caller_open(const struct tsi_caller_config *config)
{
    static const struct tsi_channel_calls calls = {join, hear, NULL};
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const size_t bytes = strlen(config->place) + 1;
    struct tsi_caller *caller = tsi_calloc(1, sizeof *caller + bytes);
    if (caller == NULL) {
        return NULL;
    }
    pthread_once(&once, watch_forks);
    memcpy(caller->place, config->place, bytes);
    caller->config = *config;
    caller->generation = generation;
    caller->is_forked = tsi_delivery_is_forked();
    caller->channel.calls = &calls;
    caller->channel.context = caller;
    caller->channel.guest.place = caller->place;
    caller->channel.guest.insecure = config->insecure;
    const bool has_id =
        getrandom(&caller->next_id, sizeof(uint64_t), 0) == (ssize_t)sizeof(uint64_t);
    caller->client = caller->next_id | 1;
    if (!has_id || !tsi_channel_start(&caller->channel)) {
        tsi_free(caller);
        return NULL;
    }
    tsi_delivery_watch(caller);
    return caller;
}

bool
tsi_ticket_lock(tess_ticket *ticket)
{
    if (ticket->caller != NULL && ticket->caller->generation != generation) {
        ticket->caller = NULL;
        ticket->is_inherited = ticket->status == TESS_RUNNING;
        ticket->status = ticket->status == TESS_RUNNING ? TESS_ECLOSED : ticket->status;
    }
    if (ticket->caller != NULL) {
        pthread_mutex_lock(&ticket->caller->channel.lock);
    }
    return ticket->caller != NULL;
}

void
tsi_caller_unlock(struct tsi_caller *caller)
{
    const bool is_over = caller->is_closed && caller->tickets.count == 0;
    pthread_mutex_unlock(&caller->channel.lock);
    if (is_over) {
        tsi_channel_fini(&caller->channel);
        tsi_map_fini(&caller->tickets);
        tsi_map_fini(&caller->given_up);
        tsi_free(caller);
    }
}

void
tsi_caller_close(struct tsi_caller *caller)
{
    struct tsi_channel *channel = &caller->channel;
    size_t cursor = 0;
    tess_ticket *ticket;
    tsi_delivery_unwatch(caller);
    pthread_mutex_lock(&channel->lock);
    tsi_delivery_finish(caller);
    while ((ticket = next_ticket(caller, &cursor)) != NULL) {
        ticket->status = ticket->status == TESS_RUNNING ? TESS_ECLOSED : ticket->status;
        if (!ticket->is_detached) {
            tsi_channel_say(channel, TSI_NOTE_FORGET, ticket->id);
        }
    }
    if (channel->alone_since_ns == 0) {
        tsi_channel_sync(channel, GOODBYE_NS);
    }
    pthread_mutex_unlock(&channel->lock);
    tsi_channel_stop(channel);
    pthread_mutex_lock(&channel->lock);
    caller->is_closed = true;
    tsi_caller_unlock(caller);
}

// NULL when memory is out.
static tess_ticket *
add_ticket(struct tsi_caller *caller, uint64_t id, const char *name)
{
    const size_t bytes = strlen(name) + 1;
    tess_ticket *ticket = tsi_alloc(sizeof *ticket + bytes);
    if (ticket == NULL || !tsi_map_put(&caller->tickets, id, (uintptr_t)ticket)) {
        tsi_free(ticket);
        return NULL;
    }
    *ticket = (tess_ticket){
        .caller = caller, .id = id, .given_id = id, .holders = 1, .status = TESS_RUNNING};
    memcpy(ticket->name, name, bytes);
    return ticket;
}

static uint64_t
next_id(struct tsi_caller *caller)
{
    caller->next_id += caller->next_id == UINT64_MAX ? 2 : 1;
    return caller->next_id;
}

// The ticket of an ended task keeps its outcome, but under another id: the scheduler may have
// forgotten the task, and then its id can be used again. Returns a ticket that is still open.
static tess_ticket *
vacate(struct tsi_caller *caller, uint64_t id)
{
    tess_ticket *old = tsi_caller_find(caller, id);
    if (old == NULL || old->status == TESS_RUNNING ||
        !tsi_map_put(&caller->tickets, next_id(caller), (uintptr_t)old)) {
        return old;
    }
    tsi_map_remove(&caller->tickets, id);
    old->id = caller->next_id;
    return NULL;
}

// A call that a running task submits shares the turns of that task.
static struct tsi_note
submission(const tess_ticket *ticket)
{
    struct tsi_note note = {.kind = TSI_NOTE_SUBMIT, .id = ticket->id};
    if (ticket->is_owned) {
        const uint32_t inherited = tsi_runner_lane();
        note.time_ns = ticket->caller->client;
        note.number = inherited != 0 ? inherited : tsi_note_lane_of(note.time_ns);
    }
    return note;
}

static tess_ticket *
submit(struct tsi_caller *caller, uint64_t id, const struct tsi_order *order,
       const tess_value *value)
{
    struct tsi_channel *channel = &caller->channel;
    const uint64_t patience_ns = caller->config.scheduler_timeout_ns;
    const bool takes = tsi_verb_takes(order->verb);
    struct tsi_error error;
    if (channel->notes.count - channel->acked > BACKLOG_BYTES_MAX &&
        !tsi_channel_sync(channel, patience_ns)) {
        return tsi_ticket_failed(TESS_ECONNECT, "%s: the scheduler does not accept calls",
                                 order->name);
    }
    if (!takes && tsi_delivery_is_hopeless(caller)) {
        return tsi_ticket_failed(TESS_ECONNECT, "%s: " TSI_NO_SCHEDULER, order->name);
    }
    tess_ticket *ticket = id != 0 ? vacate(caller, id) : NULL;
    if (ticket != NULL) {
        ticket->holders++;
        return ticket;
    }
    ticket = add_ticket(caller, id != 0 ? id : next_id(caller), takes ? order->name : "");
    if (ticket == NULL) {
        return tsi_ticket_failed(TESS_ENOMEM, "%s: out of memory", order->name);
    }
    tsi_handover_return_all(caller, value);
    ticket->verb = order->verb;
    ticket->is_detached = (order->options.not_before_ms & TESS_CALL_DETACHED) != 0;
    ticket->is_owned =
        (order->options.not_before_ms & TESS_CALL_OWNED) != 0 && !ticket->is_detached;
    caller->has_owned = caller->has_owned || ticket->is_owned;
    if (tsi_channel_put(channel, submission(ticket), order, value, &error) != TESS_OK) {
        tsi_map_remove(&caller->tickets, ticket->id);
        tsi_free(ticket);
        return tsi_ticket_failed(error.status, "%s: %s", order->name, error.text);
    }
    if (!takes) {
        caller->unsure_until = channel->dropped + channel->notes.count;
    }
    tsi_channel_wake(channel);
    // The queue must have taken arrays over before their session may give them back.
    if (tsi_value_has_kept(value)) {
        tsi_channel_sync(channel, patience_ns);
    }
    return ticket;
}

// The failed ticket that takes the place of one whose call does not arrive; else NULL.
static tess_ticket *
confirm(struct tsi_caller *caller, tess_ticket *ticket, const char *name)
{
    if (!tsi_delivery_wait(caller)) {
        tsi_map_put(&caller->given_up, ticket->id, 1);
        return tsi_ticket_failed(TESS_ECONNECT, "%s: " TSI_NO_SCHEDULER, name);
    }
    caller->is_refused = ticket->is_refused;
    ticket->is_seen = true;
    return !ticket->is_refused ? NULL
                               : tsi_ticket_failed(ticket->status, "%s: %s", name,
                                                   ticket->text != NULL ? ticket->text : "refused");
}

tess_ticket *
tsi_caller_submit(struct tsi_caller *caller, uint64_t id, const struct tsi_order *order,
                  const tess_value *value)
{
    pthread_mutex_lock(&caller->channel.lock);
    tess_ticket *ticket = submit(caller, id, order, value);
    const uint64_t asking =
        TESS_CALL_CONFIRM | (caller->channel.alone_since_ns != 0 ? TESS_CALL_CONFIRM_IF_AWAY : 0);
    const bool is_asked = (order->options.not_before_ms & asking) != 0;
    const bool confirms = order->verb == TSI_VERB_CALL && ticket->caller != NULL &&
                          (is_asked || caller->is_forked || caller->is_refused);
    tess_ticket *failed = confirms ? confirm(caller, ticket, order->name) : NULL;
    pthread_mutex_unlock(&caller->channel.lock);
    if (failed != NULL) {
        tess_ticket_free(ticket);
    }
    return failed != NULL ? failed : ticket;
}

tess_ticket *
tsi_caller_attach(struct tsi_caller *caller, uint64_t id)
{
    pthread_mutex_lock(&caller->channel.lock);
    tess_ticket *ticket = tsi_caller_find(caller, id);
    if (ticket != NULL && (ticket->status == TESS_ELOST || ticket->is_forgotten)) {
        ticket = vacate(caller, id);
    }
    if (ticket != NULL) {
        ticket->holders++;
    } else if (tsi_channel_say(&caller->channel, TSI_NOTE_WATCH, id)) {
        ticket = add_ticket(caller, id, "");
    }
    if (ticket != NULL) {
        (void)tsi_ticket_release(ticket, TSI_DETACH_RESULT);
        ticket->is_detached = true;
    }
    const bool is_known = ticket == NULL || tsi_ticket_refresh(ticket, TSI_STATE_USUAL);
    pthread_mutex_unlock(&caller->channel.lock);
    if (!is_known) {
        tess_ticket_free(ticket);
        return tsi_ticket_failed(TESS_ECONNECT, "attach: " TSI_NO_SCHEDULER);
    }
    return ticket != NULL ? ticket : tsi_ticket_failed(TESS_ENOMEM, "attach: out of memory");
}
