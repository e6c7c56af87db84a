// SPDX-License-Identifier: Apache-2.0
//
// CZMQ's zloop with sockets of engine/net, whose context and keys the library has too: those of
// zsock come with settings for the whole process, and with its signals.
//
// A signal ends zloop_start(), which is only called again. From then on a timer that cancels itself
// would be freed while it rings; ours ring once, and are gone by that.

#include "engine/daemon/reactor.h"

#include <czmq.h>

#include "engine/base/clock.h"
#include "engine/base/descriptors.h"
#include "engine/base/memory.h"
#include "engine/base/signals.h"

struct tsi_reactor {
    zloop_t *loop;
    struct tsi_reactor_calls calls;
    void *context;
    int timer; // 0: none
    uint64_t until_ns;
    int count;
    zmq_pollitem_t watched[TSI_REACTOR_ITEMS_MAX];
};

static int
hear(zloop_t *, zmq_pollitem_t *item, void *context)
{
    const struct tsi_reactor *reactor = context;
    return reactor->calls.turn(reactor->context, item) ? 0 : -1;
}

static int
hear_signals(zloop_t *, zmq_pollitem_t *, void *context)
{
    const struct tsi_reactor *reactor = context;
    int number;
    while ((number = tsi_signals_next()) != 0) {
        reactor->calls.signal(reactor->context, number);
    }
    return reactor->calls.turn(reactor->context, NULL) ? 0 : -1;
}

struct tsi_reactor *
tsi_reactor_new(const struct tsi_reactor_calls *calls, void *context)
{
    tsi_descriptors_raise();
    zmq_pollitem_t signals = {.fd = tsi_signals_open(), .events = ZMQ_POLLIN};
    struct tsi_reactor *reactor = signals.fd >= 0 ? tsi_calloc(1, sizeof *reactor) : NULL;
    if (reactor != NULL) {
        reactor->loop = zloop_new();
        reactor->calls = *calls;
        reactor->context = context;
        zloop_poller(reactor->loop, &signals, hear_signals, reactor);
    }
    return reactor;
}

void
tsi_reactor_free(struct tsi_reactor *reactor)
{
    if (reactor != NULL) {
        zloop_destroy(&reactor->loop);
        tsi_free(reactor);
    }
}

static int
ring(zloop_t *, int timer, void *context)
{
    struct tsi_reactor *reactor = context;
    if (timer == reactor->timer) {
        reactor->timer = 0;
    }
    return reactor->calls.turn(reactor->context, NULL) ? 0 : -1;
}

void
tsi_reactor_wake(struct tsi_reactor *reactor, uint64_t until_ns)
{
    if (reactor->timer != 0 && until_ns == reactor->until_ns) {
        return;
    }
    if (reactor->timer != 0) {
        zloop_timer_end(reactor->loop, reactor->timer);
    }
    const int wait_ms = tsi_clock_wait_ms(tsi_clock_ns(), until_ns);
    reactor->timer = zloop_timer(reactor->loop, (size_t)wait_ms, 1, ring, reactor);
    reactor->until_ns = until_ns;
}

static bool
is_same(const zmq_pollitem_t *a, const zmq_pollitem_t *b)
{
    return a->socket == b->socket && (a->socket != NULL || a->fd == b->fd);
}

void
tsi_reactor_watch(struct tsi_reactor *reactor, const zmq_pollitem_t *items, int count)
{
    const int before = reactor->count;
    zmq_pollitem_t *watched = reactor->watched;
    // All that leave do so first, since one of them may only have got another place.
    for (int i = 0; i < before; i++) {
        if (i >= count || !is_same(&watched[i], &items[i])) {
            zloop_poller_end(reactor->loop, &watched[i]);
        }
    }
    for (int i = 0; i < count; i++) {
        if (i >= before || !is_same(&watched[i], &items[i])) {
            watched[i] = items[i];
            zloop_poller(reactor->loop, &watched[i], hear, reactor);
        }
    }
    reactor->count = count;
}

void
tsi_reactor_run(struct tsi_reactor *reactor)
{
    tsi_clock_attend();
    tsi_reactor_wake(reactor, 0);
    while (zloop_start(reactor->loop) == 0) {
    }
    tsi_clock_leave();
}
