// SPDX-License-Identifier: Apache-2.0
//
// Messages between the ranks of one launch, with MPI's rules for matching and order.
//
// Each rank opens its end, gives its card to the others, links to each of them and begins. Ranks of
// one host then exchange bytes through shared memory, and others through ZeroMQ with the keys of
// the cluster. A thread moves pending requests on while the program does something else. After
// tsi_world_begin(), any thread may call any function.

#ifndef TSI_RANKS_WORLD_H
#define TSI_RANKS_WORLD_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/base/error.h"
#include "scheduler/wire/message.h"

enum { TSI_WORLD_ANY = -1, TSI_WORLD_NOBODY = -2, TSI_WORLD_MAX = 1 << 16 };

enum tsi_world_kind {
    TSI_WORLD_SEND,
    TSI_WORLD_SEND_SYNCHRONOUS, // is not done before a receive has matched it
    TSI_WORLD_RECEIVE,
    TSI_WORLD_RECEIVE_NEW, // allocates `data`, which the caller frees with tsi_free()
    TSI_WORLD_PROBE,       // is done when a message matches, and leaves that for a receive
};

// The state of a request. That of a rank is PENDING while it takes part, and then ENDED or DIED.
enum tsi_world_state {
    TSI_WORLD_PENDING,
    TSI_WORLD_DONE,
    TSI_WORLD_CANCELLED,
    TSI_WORLD_TRUNCATED,
    TSI_WORLD_NO_MEMORY,
    TSI_WORLD_ENDED,
    TSI_WORLD_DIED,
    TSI_WORLD_FAILED, // see tsi_world_failure()
};

// The caller sets the first six fields and zeroes the rest. The request and its data must stay in
// place while it is pending. A receive or probe that has matched has the peer, tag and size of its
// message.
struct tsi_world_request {
    enum tsi_world_kind kind;
    int peer;
    int64_t tag;
    uint64_t context; // only requests of the same context match
    unsigned char *data;
    uint64_t capacity;

    _Atomic enum tsi_world_state state;
    uint64_t bytes;
    bool is_posted; // it is a receive or probe that waits for a match
    bool is_eager;
    uint64_t id;
    uint64_t wanted_bytes;
    uint64_t moved_bytes;
    struct tsi_world_request *next;
};

// What others need to reach a rank.
struct tsi_world_card {
    uint64_t token; // a random number that only the ranks of the launch learn
    char host[TSI_WIRE_NAME_MAX];
    char near[TSI_WIRE_ENDPOINT_MAX]; // the path of a socket, for ranks of the same host
    char far[TSI_WIRE_ENDPOINT_MAX];  // an address of ZeroMQ, for all others
    bool is_insecure;                 // the cluster has no keys
};

struct tsi_world;

// `file` is the connection file of the cluster, or NULL for a rank that reaches only itself. NULL
// on failure.
struct tsi_world *tsi_world_open(const char *file, int rank, int size, struct tsi_world_card *card,
                                 struct tsi_error *error);

// Links to the rank that listens at `place`, the `near` or the `far` of its card.
tess_status tsi_world_link(struct tsi_world *ranks, int peer, uint64_t token, const char *place,
                           bool is_near, struct tsi_error *error);

// Ranks without a link count as dead from now on.
void tsi_world_begin(struct tsi_world *ranks);

// Starts a request, and waits for it for up to `patience_ns`. A receive that no message can match
// any more stays pending: the caller decides by tsi_world_states() when to cancel it.
void tsi_world_start(struct tsi_world *ranks, struct tsi_world_request *request,
                     uint64_t patience_ns);

// Cancels a receive or probe that has not matched; false for any other request.
bool tsi_world_cancel(struct tsi_world *ranks, struct tsi_world_request *request);

// Whether the request is a receive or probe that has not matched.
bool tsi_world_is_posted(struct tsi_world *ranks, const struct tsi_world_request *request);

enum tsi_world_wait {
    TSI_WORLD_WAIT_FRESH,   // spins for a moment before it sleeps
    TSI_WORLD_WAIT_AGAIN,   // sleeps at once
    TSI_WORLD_WAIT_STALLED, // the same, and the caller will do nothing else until the wait is over
};
enum tsi_world_outcome { TSI_WORLD_TIMEOUT, TSI_WORLD_READY, TSI_WORLD_DEADLOCK };

// Waits until one of the requests is no longer pending. DEADLOCK means that all ranks that still
// take part wait as STALLED, with no message on its way.
enum tsi_world_outcome tsi_world_wait(struct tsi_world *ranks,
                                      struct tsi_world_request *const *requests, size_t count,
                                      uint64_t patience_ns, enum tsi_world_wait how);

// Writes the state of each rank.
void tsi_world_states(struct tsi_world *ranks, unsigned char *states);

// Why no request can succeed any more, or NULL.
const char *tsi_world_failure(struct tsi_world *ranks);

// Tells the others that this rank has ended, and cancels its receives. True once all that it sent
// has been delivered or can no longer be.
bool tsi_world_flush(struct tsi_world *ranks, uint64_t patience_ns);

// Closes all links. Unless `is_orderly`, the others take this rank for dead. The memory of `ranks`
// stays, since other threads may be waiting on it.
void tsi_world_leave(struct tsi_world *ranks, bool is_orderly);

// For the child of a fork, which may call nothing else: closes the sockets by which the others
// would take the parent for alive.
void tsi_world_disown(struct tsi_world *ranks);

#endif
