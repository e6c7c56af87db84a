// SPDX-License-Identifier: Apache-2.0
//
// The loop of a daemon: one thread that takes a turn whenever there is something to read, and when
// its time has come. Signals that ask for an end are told in it.

#ifndef TSI_DAEMON_REACTOR_H
#define TSI_DAEMON_REACTOR_H

#include <stdint.h>

#include <zmq.h>

struct tsi_reactor;

struct tsi_reactor_calls {
    // Takes in what there is, from everywhere: it may be called once for each that can be read.
    // `ready` is NULL if none can. Returns false to end the loop.
    bool (*turn)(void *context, const zmq_pollitem_t *ready);
    // One of engine/base/signals.h came; a turn follows.
    void (*signal)(void *context, int number);
};

// Also raises the soft limit of descriptors. NULL when memory or descriptors are out.
struct tsi_reactor *tsi_reactor_new(const struct tsi_reactor_calls *calls, void *context);
void tsi_reactor_free(struct tsi_reactor *reactor); // accepts NULL

// What to wait for from now on, instead of all before. Costs little when it is the same again. A
// socket that is closed has to be left out before the turn ends.
enum { TSI_REACTOR_ITEMS_MAX = 16 };
void tsi_reactor_watch(struct tsi_reactor *reactor, const zmq_pollitem_t *items, int count);

// When the next turn is to be at the latest, by tsi_clock_ns().
void tsi_reactor_wake(struct tsi_reactor *reactor, uint64_t until_ns);

// Takes turns until one ends the loop.
void tsi_reactor_run(struct tsi_reactor *reactor);

#endif
