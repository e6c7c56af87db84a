// SPDX-License-Identifier: Apache-2.0
//
// The traffic of this process to each server. The calls of all threads share the server's window
// (window.h), and the oldest call goes first.

#ifndef TSI_STORAGE_BACKEND_TRAFFIC_H
#define TSI_STORAGE_BACKEND_TRAFFIC_H

#include "engine/storage/backend/curl.h"
#include "engine/storage/backend/window.h"

// A call that makes requests, and belongs to one thread. Set the first three fields.
struct tsi_traffic_call {
    CURLM *multi; // is woken when the call may go on
    int limit;    // of the requests that are open to the server; 0: none
    uint64_t timeout_ns;
    struct tsi_traffic *traffic;
    struct tsi_traffic_call *next; // the next younger one
    bool is_waiting;
    bool is_abandoned;
};

// An open request.
struct tsi_traffic_slot {
    uint64_t sent_ns;
    uint64_t reply_count; // of the server, when it was sent
    int ahead_count;      // requests that were open then
};

// Joins the calls to the server of `url`, which is of http or https.
void tsi_traffic_enter(struct tsi_traffic_call *call, const char *url);
void tsi_traffic_leave(struct tsi_traffic_call *call);

enum tsi_traffic_verdict {
    TSI_TRAFFIC_GO,        // the slot is taken, and has to be given back
    TSI_TRAFFIC_WAIT,      // younger calls wait too, until tsi_traffic_stop_waiting()
    TSI_TRAFFIC_ABANDONED, // see tsi_traffic_note_defeat()
};

enum tsi_traffic_verdict tsi_traffic_take(struct tsi_traffic_call *call,
                                          struct tsi_traffic_slot *slot);
void tsi_traffic_give(struct tsi_traffic_call *call);
void tsi_traffic_stop_waiting(struct tsi_traffic_call *call);

void tsi_traffic_note_progress(struct tsi_traffic_call *call, uint64_t now_ns);
void tsi_traffic_note_reply(struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot,
                            uint64_t waited_ns, bool is_missing);
void tsi_traffic_note_overload(struct tsi_traffic_call *call, const struct tsi_traffic_slot *slot);

// A request has used up its attempts. If the server has served nothing for a whole timeout, the
// calls that wait are abandoned, so that they need not find that out one after another.
void tsi_traffic_note_defeat(struct tsi_traffic_call *call);

// When the server last served a request while that of `slot` may have been queued behind it. It is
// 0 if the server has served so many that it must have lost this one.
uint64_t tsi_traffic_served_ns(const struct tsi_traffic_call *call,
                               const struct tsi_traffic_slot *slot);

// Whether a request that is still without a connection has met a full queue of connections. The
// system would only try again after a second, and then after ever longer pauses.
bool tsi_traffic_is_turned_away(const struct tsi_traffic_call *call,
                                const struct tsi_traffic_slot *slot, uint64_t now_ns);

#endif
