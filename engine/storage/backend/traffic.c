// SPDX-License-Identifier: Apache-2.0
//
// A server is a scheme, a host and a port. A redirected request counts for the server that it was
// first sent to. If more servers are in use at once than the table holds, some share a window.

#include "engine/storage/backend/traffic.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"

#define SERVERS_MAX 128
// Servers do not answer strictly in order. A request is lost if so many times the requests that
// were ahead of it have been answered.
#define OVERTAKING_MAX 4
// A connection is overdue after this time, plus so many times that of the quickest reply.
#define CONNECT_NS (400 * TSI_MILLISECOND)
#define CONNECT_REPLIES 2

struct tsi_traffic {
    uint64_t mark;
    struct tsi_window window;
    struct tsi_traffic_call *calls; // the oldest first
    uint64_t left_ns;               // when a call last ended
    _Atomic uint64_t served_ns;     // the last progress or reply, or when the first call began
    _Atomic uint64_t reply_count;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct tsi_traffic servers[SERVERS_MAX];

// The calls belong to threads that a child process does not have.
static void
forget_other_threads(void)
{
    pthread_mutex_init(&mutex, NULL);
    memset(servers, 0, sizeof servers);
}

static void
prepare_for_forks(void)
{
    pthread_atfork(NULL, NULL, forget_other_threads);
}

static uint64_t
mark_of(const char *url)
{
    const char *separator = strstr(url, "://");
    const char *host = separator != NULL ? separator + strlen("://") : url;
    return tsi_checksum(url, (size_t)(host - url) + strcspn(host, "/"));
}

// A new server takes the place of the one that has been idle for longest.
static struct tsi_traffic *
find_server(uint64_t mark)
{
    struct tsi_traffic *idlest = NULL;
    for (struct tsi_traffic *one = servers; one < servers + SERVERS_MAX; one++) {
        if (one->mark == mark) {
            return one;
        }
        if (one->calls == NULL && (idlest == NULL || one->left_ns < idlest->left_ns)) {
            idlest = one;
        }
    }
    if (idlest == NULL) {
        return &servers[mark % SERVERS_MAX];
    }
    idlest->mark = mark;
    idlest->window = (struct tsi_window){0};
    return idlest;
}

// The pointer that leads to `call`, or for NULL the end of the list.
static struct tsi_traffic_call **
link_to(struct tsi_traffic *traffic, const struct tsi_traffic_call *call)
{
    struct tsi_traffic_call **link = &traffic->calls;
    while (*link != call) {
        link = &(*link)->next;
    }
    return link;
}

// The oldest call that waits, but none that is younger than `last`.
static const struct tsi_traffic_call *
first_in_line(const struct tsi_traffic *traffic, const struct tsi_traffic_call *last)
{
    const struct tsi_traffic_call *call = traffic->calls;
    while (call != last && !call->is_waiting) {
        call = call->next;
    }
    return call;
}

static void
wake_next(const struct tsi_traffic *traffic)
{
    const struct tsi_traffic_call *next = first_in_line(traffic, NULL);
    if (next != NULL && tsi_window_has_room(&traffic->window, next->limit)) {
        tsi_curl.curl_multi_wakeup(next->multi);
    }
}

void
tsi_traffic_enter(struct tsi_traffic_call *call, const char *url)
{
    const uint64_t mark = mark_of(url);
    pthread_once(&once, prepare_for_forks);
    pthread_mutex_lock(&mutex);
    struct tsi_traffic *traffic = call->traffic = find_server(mark);
    if (traffic->calls == NULL) {
        traffic->served_ns = tsi_clock_ns();
        tsi_window_resume(&traffic->window, traffic->served_ns - traffic->left_ns);
    }
    *link_to(traffic, NULL) = call;
    pthread_mutex_unlock(&mutex);
}

void
tsi_traffic_leave(struct tsi_traffic_call *call)
{
    pthread_mutex_lock(&mutex);
    *link_to(call->traffic, call) = call->next;
    call->traffic->left_ns = tsi_clock_ns();
    wake_next(call->traffic);
    pthread_mutex_unlock(&mutex);
}

enum tsi_traffic_verdict
tsi_traffic_take(struct tsi_traffic_call *call, struct tsi_traffic_slot *slot)
{
    struct tsi_traffic *traffic = call->traffic;
    enum tsi_traffic_verdict verdict = TSI_TRAFFIC_WAIT;
    pthread_mutex_lock(&mutex);
    if (call->is_abandoned) {
        verdict = TSI_TRAFFIC_ABANDONED;
    } else if (tsi_window_has_room(&traffic->window, call->limit) &&
               first_in_line(traffic, call) == call) {
        *slot = (struct tsi_traffic_slot){tsi_clock_ns(), traffic->reply_count,
                                          traffic->window.open_count};
        tsi_window_open(&traffic->window);
        verdict = TSI_TRAFFIC_GO;
    } else {
        call->is_waiting = true;
    }
    pthread_mutex_unlock(&mutex);
    return verdict;
}

void
tsi_traffic_give(struct tsi_traffic_call *call)
{
    pthread_mutex_lock(&mutex);
    tsi_window_close(&call->traffic->window);
    wake_next(call->traffic);
    pthread_mutex_unlock(&mutex);
}

void
tsi_traffic_stop_waiting(struct tsi_traffic_call *call)
{
    if (call->is_waiting) { // only the call's own thread changes this
        pthread_mutex_lock(&mutex);
        call->is_waiting = false;
        wake_next(call->traffic);
        pthread_mutex_unlock(&mutex);
    }
}

void
tsi_traffic_note_progress(struct tsi_traffic_call *call, uint64_t now_ns)
{
    call->traffic->served_ns = now_ns;
}

void
tsi_traffic_note_reply(struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot,
                       uint64_t waited_ns, bool is_missing)
{
    const struct tsi_window_reply reply = {waited_ns, call->timeout_ns, slot->ahead_count,
                                           is_missing};
    const uint64_t now_ns = tsi_clock_ns();
    pthread_mutex_lock(&mutex);
    call->traffic->served_ns = now_ns;
    call->traffic->reply_count++;
    tsi_window_note_reply(&call->traffic->window, reply, now_ns);
    pthread_mutex_unlock(&mutex);
}

void
tsi_traffic_note_overload(struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot)
{
    pthread_mutex_lock(&mutex);
    tsi_window_note_overload(&call->traffic->window, slot->sent_ns, tsi_clock_ns());
    pthread_mutex_unlock(&mutex);
}

void
tsi_traffic_note_defeat(struct tsi_traffic_call *call)
{
    pthread_mutex_lock(&mutex);
    for (struct tsi_traffic_call *one = call->traffic->calls; one != NULL; one = one->next) {
        const bool is_silent = call->traffic->served_ns + one->timeout_ns < tsi_clock_ns();
        one->is_abandoned |= one->is_waiting && is_silent;
    }
    pthread_mutex_unlock(&mutex);
}

uint64_t
tsi_traffic_served_ns(const struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot)
{
    const uint64_t most = OVERTAKING_MAX * (uint64_t)(slot->ahead_count + TSI_WINDOW_FIRST);
    return call->traffic->reply_count - slot->reply_count <= most ? call->traffic->served_ns : 0;
}

bool
tsi_traffic_is_turned_away(const struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot,
                           uint64_t now_ns)
{
    if (now_ns < slot->sent_ns + CONNECT_NS || call->traffic->reply_count == slot->reply_count) {
        return false;
    }
    pthread_mutex_lock(&mutex);
    const uint64_t least_ns = call->traffic->window.least_ns[false];
    pthread_mutex_unlock(&mutex);
    return now_ns > slot->sent_ns + CONNECT_NS + CONNECT_REPLIES * least_ns;
}
