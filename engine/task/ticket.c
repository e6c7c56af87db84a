// SPDX-License-Identifier: Apache-2.0
//
// The public calls on tickets. Results come by themselves; only who has waited for a while asks the
// scheduler why.

#include <stdarg.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/task/caller.h"
#include "engine/task/runner.h"

#define ASK_NS (200 * TSI_MILLISECOND)
#define ASK_IN_TASK_NS (5 * TSI_MILLISECOND)

// What a call returns when there is no memory for a ticket.
static tess_ticket no_memory = {.status = TESS_ENOMEM};

tess_ticket *
tsi_ticket_failed(tess_status status, const char *format, ...)
{
    char text[TSI_ERROR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    tess_ticket *ticket = tsi_alloc(sizeof *ticket);
    if (ticket == NULL) {
        return &no_memory;
    }
    *ticket = (tess_ticket){.holders = 1, .status = status, .text = tsi_strdup(text)};
    return ticket;
}

static void
unlock(const tess_ticket *ticket)
{
    if (ticket->caller != NULL) {
        pthread_mutex_unlock(&ticket->caller->channel.lock);
    }
}

static void
put_now(const tess_ticket *ticket, struct tsi_note note)
{
    note.id = ticket->id;
    tsi_channel_put(&ticket->caller->channel, note, NULL, NULL, NULL);
    tsi_channel_wake(&ticket->caller->channel);
}

static void
say_now(const tess_ticket *ticket, uint8_t kind)
{
    put_now(ticket, (struct tsi_note){.kind = kind});
}

// The program learns that the scheduler is away, so the call does not count as lost later.
static tess_status
give_up(tess_ticket *ticket)
{
    ticket->why = TSI_NO_SCHEDULER;
    tsi_map_put(&ticket->caller->given_up, ticket->id, 1);
    return TESS_ECONNECT;
}

static tess_status
show_status(tess_ticket *ticket)
{
    if (ticket->is_refused) {
        ticket->is_seen = true;
    }
    return ticket->status;
}

tess_status
tess_ticket_poll(tess_ticket *ticket)
{
    if (ticket == NULL) {
        return TESS_EINVAL;
    }
    tsi_ticket_lock(ticket);
    const tess_status status = show_status(ticket);
    unlock(ticket);
    return status;
}

// A task occupies a runner while it waits, so it asks early whether the other one lacks a runner.
static uint64_t
ask_interval_ns(const tess_ticket *ticket)
{
    const bool is_unsure = ticket->state == TESS_TICKET_UNKNOWN || !tsi_runner_has_substitute();
    return tsi_runner_is_in_task() && is_unsure && ticket->state != TESS_TICKET_RUNNING &&
                   ticket->state != TESS_TICKET_DELAYED && ticket->state != TESS_TICKET_UNOFFERED
               ? ASK_IN_TASK_NS
               : ASK_NS;
}

// TESS_RUNNING, or why it is no use to wait for an open ticket any longer.
static tess_status
judge_wait(tess_ticket *ticket, uint64_t now)
{
    const struct tsi_caller *caller = ticket->caller;
    const uint64_t alone_ns = caller->channel.alone_since_ns;
    if (alone_ns != 0 && now - alone_ns > caller->config.scheduler_timeout_ns) {
        return give_up(ticket);
    }
    if (alone_ns != 0 || ticket->verb != TSI_VERB_CALL) {
        return TESS_RUNNING;
    }
    if (ticket->unoffered_ns != 0 &&
        ticket->told_ns - ticket->unoffered_ns > caller->config.worker_timeout_ns) {
        ticket->unoffered_ns = 0;
        ticket->why = ticket->unoffered;
        return TESS_EWORKERS;
    }
    if (ticket->state == TESS_TICKET_READY || ticket->state == TESS_TICKET_BLOCKED) {
        tsi_runner_substitute();
    }
    if (ticket->asked_ns == 0) {
        ticket->asked_ns = now;
    } else if (now - ticket->asked_ns >= ask_interval_ns(ticket)) {
        const uint32_t question = tsi_runner_is_in_task() ? TSI_STATE_URGENT : TSI_STATE_USUAL;
        ticket->asked_ns = now;
        put_now(ticket, (struct tsi_note){.kind = TSI_NOTE_STATE, .number = question});
    }
    return TESS_RUNNING;
}

static void
sleep_on(tess_ticket *const *tickets, size_t count, uint64_t until_ns)
{
    for (size_t i = 0; i < count; i++) {
        tickets[i]->waiters++;
    }
    tsi_channel_sleep(&tickets[0]->caller->channel, until_ns);
    for (size_t i = 0; i < count; i++) {
        tickets[i]->waiters--;
    }
}

// The status of the first that has ended. The lock of tickets[0] is held, if it has one.
static tess_status
find_ended(tess_ticket *const *tickets, size_t count, size_t *index)
{
    for (*index = 0; *index < count; ++*index) {
        tess_ticket *ticket = tickets[*index];
        if (ticket == NULL || (ticket->caller != NULL && ticket->caller != tickets[0]->caller)) {
            return ticket == NULL ? TESS_EINVAL : TESS_ESESSION;
        }
        if (ticket->status != TESS_RUNNING) {
            return show_status(ticket);
        }
    }
    *index = 0;
    return TESS_RUNNING;
}

tess_status
tess_ticket_wait_any(tess_ticket *const *tickets, size_t count, int64_t timeout_ms, size_t *index)
{
    if (tickets == NULL || count == 0 || tickets[0] == NULL || index == NULL) {
        return TESS_EINVAL;
    }
    const bool has_caller = tsi_ticket_lock(tickets[0]);
    const uint64_t timeout_ns = tsi_saturate_multiply((uint64_t)timeout_ms, TSI_MILLISECOND);
    uint64_t until_ns = 0;
    tess_status status;
    while ((status = find_ended(tickets, count, index)) == TESS_RUNNING && has_caller) {
        const uint64_t now = tsi_clock_ns();
        until_ns = until_ns == 0 ? tsi_saturate_add(now, timeout_ns) : until_ns;
        status = judge_wait(tickets[0], now);
        if (status != TESS_RUNNING || now >= until_ns) {
            break;
        }
        const uint64_t ask_ns = now + ask_interval_ns(tickets[0]);
        sleep_on(tickets, count, ask_ns < until_ns ? ask_ns : until_ns);
    }
    unlock(tickets[0]);
    return status;
}

tess_status
tess_ticket_wait(tess_ticket *ticket, int64_t timeout_ms)
{
    size_t index;
    return tess_ticket_wait_any(&ticket, 1, timeout_ms, &index);
}

const tess_value *
tess_ticket_result(tess_ticket *ticket)
{
    static const tess_value none = {.kind = TESS_VALUE_NONE};
    return tess_ticket_poll(ticket) == TESS_OK ? ticket->result : &none;
}

const char *
tess_ticket_error(tess_ticket *ticket)
{
    if (ticket == NULL) {
        return "the ticket is NULL";
    }
    tsi_ticket_lock(ticket);
    const bool has_failed = ticket->status != TESS_OK && ticket->status != TESS_RUNNING;
    const char *text = ticket->status == TESS_RUNNING ? ticket->why : ticket->text;
    if (ticket->is_inherited) {
        text = "the task had not ended when this process was forked, so only the parent can wait "
               "for it";
    }
    text = text != NULL ? text : has_failed ? tess_status_text(ticket->status) : "";
    unlock(ticket);
    return text;
}

tess_value
tess_ticket_value(const tess_ticket *ticket)
{
    return (tess_value){.kind = TESS_VALUE_TICKET,
                        .integer = ticket != NULL ? (int64_t)ticket->given_id : 0};
}

tess_status
tsi_ticket_sync(tess_ticket *ticket)
{
    if (!tsi_ticket_lock(ticket)) {
        return ticket->status;
    }
    struct tsi_caller *caller = ticket->caller;
    tess_status status = caller->channel.is_stopping ? TESS_ECLOSED : TESS_OK;
    if (status == TESS_OK &&
        !tsi_channel_sync(&caller->channel, caller->config.scheduler_timeout_ns)) {
        status = give_up(ticket);
    }
    status = ticket->is_refused ? show_status(ticket) : status;
    unlock(ticket);
    return status;
}

// The answer comes before the acknowledgement of the question, but a result may come after it.
bool
tsi_ticket_refresh(tess_ticket *ticket, enum tsi_ask_state question)
{
    struct tsi_caller *caller = ticket->caller;
    while (ticket->status == TESS_RUNNING) {
        put_now(ticket, (struct tsi_note){.kind = TSI_NOTE_STATE, .number = question});
        if (!tsi_channel_sync(&caller->channel, caller->config.scheduler_timeout_ns)) {
            return false;
        }
        if (!ticket->is_finished) {
            break;
        }
    }
    return true;
}

tess_ticket_state
tess_ticket_ask(tess_ticket *ticket)
{
    if (tess_ticket_poll(ticket) != TESS_RUNNING || !tsi_ticket_lock(ticket)) {
        return TESS_TICKET_ENDED;
    }
    const bool is_told = tsi_ticket_refresh(ticket, TSI_STATE_USUAL);
    const tess_ticket_state state = ticket->status != TESS_RUNNING ? TESS_TICKET_ENDED
                                    : is_told                      ? ticket->state
                                                                   : TESS_TICKET_UNKNOWN;
    unlock(ticket);
    return state;
}

void
tess_ticket_cancel(tess_ticket *ticket)
{
    if (tess_ticket_poll(ticket) == TESS_RUNNING && tsi_ticket_lock(ticket)) {
        ticket->is_cancelled = true;
        say_now(ticket, TSI_NOTE_CANCEL);
        unlock(ticket);
    }
}

void
tess_ticket_revoke(tess_ticket *ticket)
{
    if (tess_ticket_poll(ticket) == TESS_RUNNING && tsi_ticket_lock(ticket)) {
        put_now(ticket, (struct tsi_note){.kind = TSI_NOTE_CANCEL, .number = TSI_CANCEL_UNSTARTED});
        unlock(ticket);
    }
}

// The function of a task that was cancelled before may still run.
void
tess_ticket_terminate(tess_ticket *ticket, uint32_t grace_ms)
{
    const tess_status status = tess_ticket_poll(ticket);
    if ((status == TESS_RUNNING || status == TESS_ECANCELLED) && tsi_ticket_lock(ticket)) {
        ticket->is_cancelled = true;
        put_now(ticket, (struct tsi_note){.kind = TSI_NOTE_CANCEL,
                                          .number = TSI_CANCEL_TERMINATE,
                                          .time_ns = grace_ms * TSI_MILLISECOND});
        unlock(ticket);
    }
}

// Sends a note with a value that has no tickets, and at most so many persisted arrays.
static tess_status
put_value(tess_ticket *ticket, uint8_t kind, const tess_value *value, size_t kept_max)
{
    struct tsi_put bytes = {0};
    struct tsi_value_summary summary;
    tess_status status = ticket != NULL ? tsi_value_put(&bytes, value, NULL) : TESS_EINVAL;
    if (status == TESS_OK && (!tsi_value_check(bytes.bytes, bytes.count, &summary) ||
                              summary.kept > kept_max || summary.tickets > 0)) {
        status = TESS_EINVAL;
    }
    if (status == TESS_OK && tsi_ticket_lock(ticket)) {
        put_now(ticket,
                (struct tsi_note){.kind = kind, .bytes = bytes.bytes, .count = bytes.count});
        unlock(ticket);
    }
    tsi_free(bytes.bytes);
    return status;
}

tess_status
tess_ticket_report(tess_ticket *ticket, tess_value value)
{
    const tess_status status = put_value(ticket, TSI_NOTE_PROGRESS, &value, 0);
    return status == TESS_OK ? tsi_ticket_sync(ticket) : status;
}

tess_status
tess_ticket_replace(tess_ticket *ticket, tess_value value)
{
    return tess_ticket_poll(ticket) == TESS_OK
               ? put_value(ticket, TSI_NOTE_REPLACED, &value, SIZE_MAX)
               : TESS_EINVAL;
}

const tess_value *
tess_ticket_progress(tess_ticket *ticket)
{
    static const tess_value none = {.kind = TESS_VALUE_NONE};
    if (tess_ticket_poll(ticket) != TESS_RUNNING || !tsi_ticket_lock(ticket)) {
        return &none;
    }
    const struct tsi_put *bytes = &ticket->reported;
    const bool has_one = tsi_ticket_refresh(ticket, TSI_STATE_PROGRESS) &&
                         ticket->status == TESS_RUNNING && bytes->count > 0;
    tsi_free(ticket->progress);
    ticket->progress = has_one ? tsi_value_read(bytes->bytes, bytes->count, NULL) : NULL;
    const tess_value *progress = ticket->progress != NULL ? ticket->progress : &none;
    unlock(ticket);
    return progress;
}

void
tess_ticket_forget(tess_ticket *ticket)
{
    if (ticket != NULL && tsi_ticket_lock(ticket)) {
        ticket->is_forgotten = true;
        say_now(ticket, TSI_NOTE_FORGET);
        unlock(ticket);
    }
}

bool
tsi_ticket_release(tess_ticket *ticket, enum tsi_detach what)
{
    struct tsi_channel *channel = &ticket->caller->channel;
    const struct tsi_note note = {.kind = TSI_NOTE_DETACH, .id = ticket->id, .number = what};
    if (!ticket->is_owned) {
        return true;
    }
    if (tsi_channel_put(channel, note, NULL, NULL, NULL) != TESS_OK) {
        return false;
    }
    ticket->is_owned = what != TSI_DETACH_RESULT;
    ticket->caller->unsure_until = channel->dropped + channel->notes.count;
    tsi_channel_wake(channel);
    return true;
}

void
tess_ticket_disown(tess_ticket *ticket)
{
    static const char why[] = "there was no memory to disown it";
    if (tess_ticket_poll(ticket) == TESS_RUNNING && tsi_ticket_lock(ticket)) {
        if (!tsi_ticket_release(ticket, TSI_DETACH_CALL)) {
            tsi_delivery_lose(ticket->caller, why, sizeof why);
        }
        unlock(ticket);
    }
}

tess_status
tess_ticket_detach(tess_ticket *ticket, char id[TESS_DETACHED_ID_BYTES])
{
    if (ticket == NULL || id == NULL) {
        return TESS_EINVAL;
    }
    id[0] = '\0';
    if (tsi_ticket_lock(ticket)) {
        tsi_handover_return(ticket);
        const bool is_released = tsi_ticket_release(ticket, TSI_DETACH_RESULT);
        unlock(ticket);
        if (!is_released) {
            return TESS_ENOMEM;
        }
    }
    const tess_status status = tsi_ticket_sync(ticket);
    if (status == TESS_OK && tsi_ticket_lock(ticket)) {
        ticket->is_detached = true;
        snprintf(id, TESS_DETACHED_ID_BYTES, "%016llx", (unsigned long long)ticket->given_id);
        unlock(ticket);
    }
    return status;
}

// A FORGET is in no hurry, and goes with the next call, unless it frees the chunks of an array.
static void
withdraw(tess_ticket *ticket)
{
    struct tsi_channel *channel = &ticket->caller->channel;
    tsi_delivery_drop(ticket);
    tsi_map_remove(&ticket->caller->tickets, ticket->id);
    if (ticket->status == TESS_RUNNING && tsi_verb_takes(ticket->verb)) {
        say_now(ticket, TSI_NOTE_CANCEL);
    }
    tsi_channel_say(channel, ticket->is_detached ? TSI_NOTE_HOLD : TSI_NOTE_FORGET, ticket->id);
    if (ticket->result != NULL && tsi_value_has_kept(ticket->result)) {
        tsi_channel_wake(channel);
    }
}

void
tess_ticket_free(tess_ticket *ticket)
{
    if (ticket == NULL || ticket == &no_memory) {
        return;
    }
    const bool has_caller = tsi_ticket_lock(ticket);
    if (--ticket->holders > 0) {
        unlock(ticket);
        return;
    }
    if (has_caller) {
        withdraw(ticket);
        tsi_caller_unlock(ticket->caller);
    }
    tsi_free(ticket->result);
    tsi_free(ticket->progress);
    tsi_free(ticket->reported.bytes);
    tsi_free(ticket->text);
    tsi_free(ticket->unoffered);
    tsi_free(ticket);
}
