// SPDX-License-Identifier: Apache-2.0
//
// Notes: what callers, the task queue and runners tell each other in QUEUE messages, and what the
// queue writes into its journal. All have the same fields. docs/internals/PROTOCOL.md has the
// bytes.

#ifndef TSI_WIRE_NOTE_H
#define TSI_WIRE_NOTE_H

#include "scheduler/wire/value.h"
#include "tessera/call.h"

enum { TSI_NOTE_HEAD = 25, TSI_ORDER_NAME_MAX = 255, TSI_NOTE_TEXT_MAX = 16384 };

// Numbers are stored: append, never move.
enum tsi_note_kind {
    TSI_NOTE_SUBMIT = 1, // caller, journal: its lane, its client or 0, and an order
    TSI_NOTE_WATCH,      // caller: it wants the RESULT of a task that was submitted before
    TSI_NOTE_CANCEL,     // caller, and on to the runner: an enum tsi_cancel, and the grace
    TSI_NOTE_FORGET,     // caller, journal: the result need not be kept
    TSI_NOTE_STATE,      // caller, and back with a tess_ticket_state and the name that it is about
    TSI_NOTE_RESULT, // runner, journal, to callers: status; time taken and value, or pause and text
    TSI_NOTE_OFFER,  // runner: a name, and the time between two starts
    TSI_NOTE_RUN,    // to a runner: retries so far, its lane, an order without tickets; runner: it
                     // can now begin a task that it has returned
    TSI_NOTE_RETURN, // runner: it has not begun this task; the pause before another try; to a
                     // runner: it should return this task if it can
    TSI_NOTE_BUSY,   // runner: 1 if it wants no tasks for now, else 0
    TSI_NOTE_ACK,    // to all: `id` more bytes of their notes are taken in
    TSI_NOTE_RETRY,  // journal: retries so far, and the time of the next
    TSI_NOTE_STORED, // journal: a RESULT that no SUBMIT comes before; caller: one that it held
                     // alone
    TSI_NOTE_REFUSED,   // to a caller: as a RESULT, of a SUBMIT that was not accepted
    TSI_NOTE_HOLD,      // caller: 1 if it relies on the queue for a result, 0 if not any more; to a
                        // caller: it is asked to hold that result alone
    TSI_NOTE_PROGRESS,  // caller, and to one that asks: a value that an open task carries
    TSI_NOTE_RESOURCES, // runner: the amounts that it shares with all runners that give this `id`
    TSI_NOTE_REPLACED, // caller, journal: another value for the result of a task that has succeeded
    TSI_NOTE_PROCESS,  // runner: it shares its memory with all runners that give this `id`
    TSI_NOTE_OBJECT, // runner: 1 if its process has the object of this token, else 0, and its size;
                     // to a runner: nobody needs that object any more
    TSI_NOTE_CLIENT, // caller: it is the client with this `id`
    TSI_NOTE_DETACH, // caller, journal: an enum tsi_detach
};

// The number of a DETACH: what does not end with the client that owns a task.
enum tsi_detach { TSI_DETACH_CALL, TSI_DETACH_RESULT };

// In the time of a RUN, above the lane: the runner should store large results on the workers.
#define TSI_RUN_CROWDED (UINT64_C(1) << 32)

// The lane of a client's own calls. It is never 0, which is that of the calls without a client.
static inline uint32_t
tsi_note_lane_of(uint64_t client)
{
    return (uint32_t)client | 1;
}

// The size of an object that cannot leave its process.
#define TSI_OBJECT_PINNED UINT64_MAX
// The size of an actor. It cannot leave either, but calls that refer to it may run anywhere.
#define TSI_OBJECT_ACTOR (UINT64_MAX - 1)

// The number of a CANCEL.
enum tsi_cancel { TSI_CANCEL_USUAL, TSI_CANCEL_TERMINATE, TSI_CANCEL_UNSTARTED };

// The number of a caller's STATE.
enum tsi_ask_state {
    TSI_STATE_USUAL,
    TSI_STATE_URGENT,  // a running task waits for this one, which should start first
    TSI_STATE_PROGRESS // a PROGRESS precedes the answer
};

// The bits of tess_call_options.not_before_ms that are the time, and no flags.
#define TSI_ORDER_TIME_MASK (TESS_CALL_OWNED - 1)

struct tsi_note {
    uint8_t kind;
    uint64_t id; // of the task, chosen by its caller
    uint32_t number;
    uint64_t time_ns;
    const unsigned char *bytes;
    size_t count;
};

// Returns where it begins, for tsi_note_close(), which adds all that was put since to its bytes.
size_t tsi_note_put(struct tsi_put *put, const struct tsi_note *note);
void tsi_note_close(struct tsi_put *put, size_t start);

// False at the end, and if the bytes are malformed: then `take` has failed.
bool tsi_note_take(struct tsi_take *take, struct tsi_note *note);

// A RESULT that is a failure; it points to `text`.
struct tsi_note tsi_note_failure(uint64_t id, tess_status status, const char *text);

// Messages are tasks that no runner sees: a RECEIVE ends with the value of a SEND. Stored likewise.
enum tsi_verb {
    TSI_VERB_CALL,
    TSI_VERB_SEND,
    TSI_VERB_RECEIVE,
    TSI_VERB_PUBLISH,
    TSI_VERB_LOOKUP,
    TSI_VERB_COUNT
};

// Such a one waits only for as long as its caller is connected.
static inline bool
tsi_verb_takes(uint8_t verb)
{
    return verb == TSI_VERB_RECEIVE || verb == TSI_VERB_LOOKUP;
}

// What a caller wants done. In its bytes a value follows: the list of arguments, or the message.
struct tsi_order {
    uint8_t verb;
    tess_call_options options;
    const char *name;
};

// Whether a task that has been retried so often is retried again after this status.
static inline bool
tsi_order_retries(const tess_call_options *options, tess_status status, uint32_t retries)
{
    const bool is_final = (options->not_before_ms & TESS_CALL_FINAL_LIMIT) != 0;
    return (status == TESS_EIO || (status == TESS_ETIMEOUT && !is_final)) &&
           retries < options->retries;
}

void tsi_order_put(struct tsi_put *put, const struct tsi_order *order);

// The name points into the bytes. False if they are malformed.
bool tsi_order_take(struct tsi_take *take, struct tsi_order *order);

// Whether the bytes are a name and its final zero.
bool tsi_order_is_name(const void *bytes, size_t count);

#endif
