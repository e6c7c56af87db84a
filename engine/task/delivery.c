// SPDX-License-Identifier: Apache-2.0
//
// Every call is delivered or reported. A call that the scheduler refuses or never acknowledges is
// reported by its ticket. If the program does not look at that, the call is *lost*: standard error
// says so, and the process cannot exit with status 0.

#include <dlfcn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/task/caller.h"

#define LOOK_NS (100 * TSI_MILLISECOND)
#define WITHOUT_JOURNAL_NS (10 * TSI_SECOND)

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, tsi_caller) callers;
static atomic_bool has_lost;
static pid_t first_process;

__attribute__((constructor)) static void
note_first_process(void)
{
    first_process = getpid();
}

bool
tsi_delivery_is_forked(void)
{
    return getpid() != first_process;
}

bool
tsi_delivery_is_hopeless(const struct tsi_caller *caller)
{
    const struct tsi_channel *channel = &caller->channel;
    const uint64_t timeout_ns = caller->config.scheduler_timeout_ns;
    const bool is_in_full =
        channel->has_journal || timeout_ns == UINT64_MAX || timeout_ns < WITHOUT_JOURNAL_NS;
    const uint64_t patience_ns = is_in_full ? timeout_ns : WITHOUT_JOURNAL_NS;
    return channel->alone_since_ns != 0 && tsi_clock_ns() - channel->alone_since_ns > patience_ns;
}

bool
tsi_delivery_wait(struct tsi_caller *caller)
{
    struct tsi_channel *channel = &caller->channel;
    uint64_t reached = channel->dropped + channel->acked;
    uint64_t since_ns = tsi_clock_ns();
    while (!tsi_channel_sync(channel, LOOK_NS)) {
        if (channel->dropped + channel->acked > reached) {
            reached = channel->dropped + channel->acked;
            since_ns = tsi_clock_ns();
        }
        if (channel->is_stopping || tsi_delivery_is_hopeless(caller) ||
            tsi_clock_ns() - since_ns > caller->config.scheduler_timeout_ns) {
            return false;
        }
    }
    return true;
}

static void
report_losses(struct tsi_caller *caller)
{
    if (caller->lost_count > 0) {
        fprintf(stderr, "tessera: %zu %s not delivered: %s\n", caller->lost_count,
                caller->lost_count == 1 ? "call was" : "calls were", caller->lost_why);
        caller->lost_count = 0;
        caller->reported_ns = tsi_clock_ns();
    }
}

void
tsi_delivery_lose(struct tsi_caller *caller, const char *why, size_t count)
{
    has_lost = true;
    caller->lost_count++;
    snprintf(caller->lost_why, sizeof caller->lost_why, "%.*s", (int)count, why);
    if (caller->reported_ns == 0 || tsi_clock_ns() - caller->reported_ns > TSI_SECOND) {
        report_losses(caller);
    }
}

void
tsi_delivery_drop(tess_ticket *ticket)
{
    if (ticket->is_refused && !ticket->is_seen) {
        const char *why = ticket->text != NULL ? ticket->text : tess_status_text(ticket->status);
        ticket->is_seen = true;
        tsi_delivery_lose(ticket->caller, why, strlen(why));
    }
}

static void
lose_unacknowledged(struct tsi_caller *caller)
{
    static const char why[] = TSI_NO_SCHEDULER;
    const struct tsi_channel *channel = &caller->channel;
    struct tsi_take take =
        tsi_take_of(channel->notes.bytes + channel->acked, channel->notes.count - channel->acked);
    struct tsi_note note;
    while (tsi_note_take(&take, &note)) {
        if (note.kind == TSI_NOTE_SUBMIT && note.bytes[0] == TSI_VERB_CALL &&
            tsi_map_get(&caller->given_up, note.id) == NULL) {
            tsi_delivery_lose(caller, why, sizeof why);
        }
    }
}

void
tsi_delivery_finish(struct tsi_caller *caller)
{
    const struct tsi_channel *channel = &caller->channel;
    uint64_t id;
    uint64_t ticket;
    const bool is_stuck =
        channel->dropped + channel->acked < caller->unsure_until && !tsi_delivery_wait(caller);
    caller->unsure_until = 0;
    caller->reported_ns = tsi_clock_ns(); // one line for all
    if (is_stuck) {
        lose_unacknowledged(caller);
    }
    for (size_t cursor = 0; tsi_map_next(&caller->tickets, &cursor, &id, &ticket);) {
        tsi_delivery_drop((tess_ticket *)(uintptr_t)ticket);
    }
    report_losses(caller);
}

// The C library of GNU lets a handler call exit(): it goes on with the remaining handlers.
static void
finish_all(int status, void *)
{
    pthread_mutex_lock(&mutex);
    for (struct tsi_caller *caller = LIST_FIRST(&callers); caller != NULL;
         caller = LIST_NEXT(caller, of_process)) {
        pthread_mutex_lock(&caller->channel.lock);
        tsi_delivery_finish(caller);
        pthread_mutex_unlock(&caller->channel.lock);
    }
    pthread_mutex_unlock(&mutex);
    if (has_lost && status == EXIT_SUCCESS) {
        exit(EXIT_FAILURE);
    }
}

static void
forget_parent(void)
{
    pthread_mutex_init(&mutex, NULL);
    LIST_INIT(&callers);
    has_lost = false;
}

// on_exit() tells the status, which atexit() does not, but its handler must never be unloaded.
static void
watch_exit(void)
{
    Dl_info self;
    if (dladdr(&first_process, &self) != 0) {
        (void)dlopen(self.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
    }
    (void)pthread_atfork(NULL, NULL, forget_parent);
    (void)on_exit(finish_all, NULL);
}

void
tsi_delivery_watch(struct tsi_caller *caller)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_exit);
    pthread_mutex_lock(&mutex);
    LIST_INSERT_HEAD(&callers, caller, of_process);
    pthread_mutex_unlock(&mutex);
}

void
tsi_delivery_unwatch(struct tsi_caller *caller)
{
    pthread_mutex_lock(&mutex);
    LIST_REMOVE(caller, of_process);
    pthread_mutex_unlock(&mutex);
}
