// SPDX-License-Identifier: Apache-2.0
//
// A session's side of the task queue: caller.c submits and hears, ticket.c has the public calls on
// tickets, delivery.c reports calls that do not arrive. A caller lives until its session is closed
// and its last ticket is freed.

#ifndef TSI_TASK_CALLER_H
#define TSI_TASK_CALLER_H

#include <sys/queue.h>

#include "engine/base/map.h"
#include "engine/task/channel.h"

#define TSI_NO_SCHEDULER                                                                           \
    "the scheduler does not answer, and no other scheduler has replaced it; it may have ended, "   \
    "or the network or tunnel to it may be down"

struct tsi_caller_config {
    const char *place;
    bool insecure;
    uint64_t worker_timeout_ns; // UINT64_MAX: for ever
    uint64_t scheduler_timeout_ns;
};

struct tsi_caller {
    struct tsi_channel channel; // whose lock is that of all here, and of the tickets
    struct tsi_caller_config config;
    unsigned generation; // of processes: each fork() begins one
    uint64_t next_id;
    uint64_t client; // the id under which it owns calls, on each of its connections
    bool has_owned;
    struct tsi_map tickets; // by id
    uint64_t unsure_until;  // the bytes of the channel up to the end of the last order
    bool is_closed;
    bool has_handovers;      // the scheduler has left a result to it
    bool is_forked;          // its process is a child of fork()
    bool is_refused;         // a call was, and none has been confirmed since
    struct tsi_map given_up; // ids of calls of which the program knows that they may not arrive
    size_t lost_count;       // not yet printed
    char lost_why[256];
    uint64_t reported_ns; // when losses were printed last
    LIST_ENTRY(tsi_caller) of_process;
    char place[];
};

struct tess_ticket {
    struct tsi_caller *caller; // NULL: the call could not be made
    uint64_t id;
    uint64_t given_id; // the same, unless a later ticket has taken the id over
    uint32_t holders;  // how often it was given out
    uint32_t waiters;
    tess_status status;
    tess_value *result;
    struct tsi_put reported; // the latest PROGRESS
    tess_value *progress;    // as it was given out last
    char *text;              // of its failure
    char *unoffered;         // the same of a wait that was given up for that
    const char *why;         // the last wait was given up
    bool is_owned;           // it was submitted with TESS_CALL_OWNED, and has not been detached
    bool is_detached;
    bool is_cancelled;
    bool is_forgotten;
    bool is_handed_over; // the scheduler drops the result, and needs it back before it is used
    bool is_inherited;   // by a forked child, before it had ended
    bool is_refused;     // the scheduler has not accepted its call
    bool is_seen;        // the program has been given its final status
    bool is_finished;    // says the scheduler; the result is on its way
    uint8_t verb;
    tess_ticket_state state; // as it was told last
    uint64_t told_ns;        // and when
    uint64_t asked_ns;       // for it; or when the first wait began
    uint64_t unoffered_ns;   // since when it is that
    char name[];             // of one that takes, to be submitted again
};

// NULL when memory, descriptors or threads are out.
struct tsi_caller *tsi_caller_open(const struct tsi_caller_config *config);

// Waits until the scheduler has all calls, then ends the tickets that are open.
void tsi_caller_close(struct tsi_caller *caller);

// These never return NULL. A submission with the id 0 gets one of the caller's choice.
tess_ticket *tsi_caller_submit(struct tsi_caller *caller, uint64_t id,
                               const struct tsi_order *order, const tess_value *value);
tess_ticket *tsi_caller_attach(struct tsi_caller *caller, uint64_t id);
tess_ticket *tsi_ticket_failed(tess_status status, const char *format, ...) TESS_PRINTF(2, 3);

// Takes the lock. False if the ticket has no caller in this process; it has ended then.
bool tsi_ticket_lock(tess_ticket *ticket);

// Gives it back, and frees a caller of which nothing is left.
void tsi_caller_unlock(struct tsi_caller *caller);

// Waits until the scheduler has the ticket's order. Fails with TESS_ECONNECT, and as the call did
// if it could not be made or was refused.
tess_status tsi_ticket_sync(tess_ticket *ticket);

// With the lock: brings an open ticket up to date. False if the scheduler does not answer.
bool tsi_ticket_refresh(tess_ticket *ticket, enum tsi_ask_state question);

// With the lock: tells the scheduler what of an owned task outlives its caller. False when memory
// is out.
bool tsi_ticket_release(tess_ticket *ticket, enum tsi_detach what);

// handover.c; these need the lock.

// Tells the scheduler that it may drop a result that it has handed over, if that has arrived.
void tsi_handover_accept(tess_ticket *ticket);

// Sends a result back if it was handed over.
void tsi_handover_return(tess_ticket *ticket);

// The same for each ticket in a value.
void tsi_handover_return_all(struct tsi_caller *caller, const tess_value *value);

// Between these two, exit() finishes the caller's deliveries.
void tsi_delivery_watch(struct tsi_caller *caller);
void tsi_delivery_unwatch(struct tsi_caller *caller);

// Whether this process was forked after it loaded the library.
bool tsi_delivery_is_forked(void);

// The remaining functions need the lock.

// Returns the ticket with this id, or NULL.
tess_ticket *tsi_caller_find(const struct tsi_caller *caller, uint64_t id);

// Whether the scheduler has been away for so long that no call waits for it any more.
bool tsi_delivery_is_hopeless(const struct tsi_caller *caller);

// Waits until all notes are acknowledged; false if that is hopeless.
bool tsi_delivery_wait(struct tsi_caller *caller);

// Counts a lost call. `why` has `count` characters at most.
void tsi_delivery_lose(struct tsi_caller *caller, const char *why, size_t count);

// Counts the call of a ticket that goes, if it was refused and the program has not seen that.
void tsi_delivery_drop(tess_ticket *ticket);

// Waits until the scheduler has all calls, and reports those that are lost.
void tsi_delivery_finish(struct tsi_caller *caller);

#endif
