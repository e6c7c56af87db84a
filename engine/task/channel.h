// SPDX-License-Identifier: Apache-2.0
//
// Notes to and from the task queue, carried by a thread of its own. What is put stays until a
// scheduler has acknowledged it, and is said again to the next one.

#ifndef TSI_TASK_CHANNEL_H
#define TSI_TASK_CHANNEL_H

#include <pthread.h>

#include "engine/net/guest.h"
#include "scheduler/wire/note.h"

// They are called on the channel's thread, with its lock.
struct tsi_channel_calls {
    void (*joined)(void *context, bool is_first);
    void (*heard)(void *context, const struct tsi_note *note);
    uint64_t (*turn)(void *context, uint64_t now); // returns when it wants the next; may be NULL
};

struct tsi_channel {
    const struct tsi_channel_calls *calls;
    void *context;
    pthread_t thread;
    int wake_fd;
    struct tsi_guest guest; // the thread's

    pthread_mutex_t lock;   // of all that follows, and of what its user shares with the calls
    pthread_cond_t changed; // when something was acknowledged that is waited for; and the user's
    struct tsi_put notes;
    uint64_t dropped; // bytes that were put before the first of `notes`
    size_t acked;     // of `notes`, as the next
    size_t sent;
    int in_flight; // messages
    int syncing;   // threads that wait for an acknowledgement
    bool is_woken;
    bool is_stopping;
    bool has_joined;
    bool has_journal;        // the scheduler that it joined last
    uint64_t alone_since_ns; // 0: it has a scheduler that responds
};

// `calls`, `context` and the user's fields of `guest` are set, the rest is zero. False if there is
// no thread or descriptor for it; then it needs no fini.
bool tsi_channel_start(struct tsi_channel *channel);

// Says goodbye; what was not sent is dropped. The lock stays usable until fini.
void tsi_channel_stop(struct tsi_channel *channel);
void tsi_channel_fini(struct tsi_channel *channel);

// All others are called with the lock.

// Appends a note, whole or not at all; an order and a value, each unless NULL, are its bytes. It
// leaves with the next wake, or within a second. Fails as tsi_value_put(); `error` may be NULL.
tess_status tsi_channel_put(struct tsi_channel *channel, struct tsi_note note,
                            const struct tsi_order *order, const tess_value *value,
                            struct tsi_error *error);

// A note that is nothing but that; false when memory is out.
bool tsi_channel_say(struct tsi_channel *channel, uint8_t kind, uint64_t id);

void tsi_channel_wake(struct tsi_channel *channel);

// Waits for `changed`, until `until_ns` of tsi_clock_ns() at most.
void tsi_channel_sleep(struct tsi_channel *channel, uint64_t until_ns);

// Waits until all that was put is acknowledged. False if nothing more was for `patience_ns`.
bool tsi_channel_sync(struct tsi_channel *channel, uint64_t patience_ns);

#endif
