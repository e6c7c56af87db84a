// SPDX-License-Identifier: Apache-2.0
//
// The fetcher's own: fetcher.c starts, checks and reports fetches, fetcher_route.c keeps a way
// to each peer, fetcher_borrow.c speaks with lenders, and source.c with one peer. transfer.h is the
// interface.

#ifndef TSI_NET_FETCHER_H
#define TSI_NET_FETCHER_H

#include "engine/base/arena.h"
#include "engine/base/vec.h"
#include "engine/net/source.h"

struct tsi_fetcher {
    struct tsi_routes routes;
    tsi_fetcher_done *done;
    void *context;
    struct tsi_source_bounds bounds;
    TSI_VEC(struct tsi_source *) sources;
    struct tsi_map by_peer;
    TSI_VEC(struct tsi_source *) active; // those with a connection or a fetch; has room for all
    size_t first;                        // the one that the next turn begins with
    size_t streams_max;
    bool is_full; // no stream could be closed for another one in this turn
    bool has_told_relay;
    size_t borrowers;
    struct tsi_fetch *failed; // to be reported
    size_t under_way;         // without those
    uint64_t borrowed;        // chunks
    uint64_t damaged;         // segments that did not fit their checksums
    uint64_t now_ns;          // of the turn
    uint64_t next_check_ns;
    uint64_t silence_ns;      // after which a peer is out of reach
    uint64_t busy_silence_ns; // the same if the network is known to work
    bool is_cut;              // the fetch that is being reported failed since nothing came
    struct tsi_arena scratch;
};

// The source of a peer, NULL if that is not known.
struct tsi_source *tsi_fetcher_source(const struct tsi_fetcher *fetcher, uint32_t peer);

// Puts a fetch that is in no list to those that are reported as failed in the next turn.
void tsi_fetcher_fail(struct tsi_fetcher *fetcher, struct tsi_fetch *fetch, const char *why);

// Takes a fetch that comes in segments out of its source's list; the second also fails it.
void tsi_fetcher_unlink(struct tsi_fetcher *fetcher, struct tsi_source *source,
                        struct tsi_fetch *fetch);
void tsi_fetcher_abort(struct tsi_fetcher *fetcher, struct tsi_source *source,
                       struct tsi_fetch *fetch, const char *why);

// Fetches a chunk, which is in no list, in segments. False when memory is out.
bool tsi_fetcher_segments(struct tsi_fetcher *fetcher, struct tsi_source *source,
                          struct tsi_fetch *fetch);

// Hands a fetch to the callback: its chunk, or, without one, why not.
void tsi_fetcher_report(struct tsi_fetcher *fetcher, struct tsi_fetch *fetch, const char *text);

// Fails all fetches that come in segments, since the peer is out of reach.
void tsi_fetcher_cut(struct tsi_fetcher *fetcher, struct tsi_source *source, const char *why);

// fetcher_receive.c: takes in a bounded part of what has arrived.
void tsi_fetcher_receive(struct tsi_fetcher *fetcher);

// fetcher_route.c

// Takes the number of streams from the present limit of descriptors.
void tsi_fetcher_bound_streams(struct tsi_fetcher *fetcher);
// Opens a route if the source has none. Returns false if it has to wait for a free stream.
bool tsi_fetcher_connect(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Takes the first answer on a stream, which says who is there.
void tsi_fetcher_greet(struct tsi_fetcher *fetcher, struct tsi_source *source,
                       const struct tsi_message *message);
// Logs, once for all peers, that chunks are relayed.
void tsi_fetcher_tell_relay(struct tsi_fetcher *fetcher, const struct tsi_source *source);
// Changes the route if its stream has ended or is late. It is called in every turn.
void tsi_fetcher_steer(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Connects again, or gives up a silent peer. It is called every second.
void tsi_fetcher_check_route(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Gives up a silent peer that the scheduler does not hear either. It is called in every turn.
void tsi_fetcher_give_up_suspended(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Closes the stream and the circuit, and forgets what was under way.
void tsi_fetcher_disconnect(struct tsi_source *source);
// When any route needs a turn at the latest.
uint64_t tsi_fetcher_route_deadline(const struct tsi_fetcher *fetcher);

// fetcher_borrow.c

// Asks to be lent the chunk; false if it cannot be.
bool tsi_fetcher_borrow(struct tsi_fetcher *fetcher, struct tsi_source *source,
                        struct tsi_fetch *fetch);
// Asks for more, if there is room.
void tsi_fetcher_ask_lender(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Fetches in segments what is waiting to be borrowed. Later chunks are borrowed again.
void tsi_fetcher_stop_borrowing(struct tsi_fetcher *fetcher, struct tsi_source *source);
// What was to be borrowed comes in segments from here on.
void tsi_fetcher_lose_lender(struct tsi_fetcher *fetcher, struct tsi_source *source);
void tsi_fetcher_let_borrower_go(struct tsi_fetcher *fetcher, struct tsi_source *source);
// Takes in what the lender of `peer` has answered. The callback may make the peer go.
void tsi_fetcher_take_borrowed(struct tsi_fetcher *fetcher, uint32_t peer);

#endif
