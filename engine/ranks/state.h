// SPDX-License-Identifier: Apache-2.0
//
// What the files of this layer share. match.c is the protocol and does no I/O; near.c and far.c are
// the two kinds of link, each of which carries frames in order; progress.c decides who moves them
// and when. All functions here need the lock, unless they say otherwise.

#ifndef TSI_RANKS_STATE_H
#define TSI_RANKS_STATE_H

#include <pthread.h>

#include "engine/net/net.h"
#include "engine/ranks/world.h"

enum { TSI_WORLD_EAGER_BYTES = 64 << 10 };

enum tsi_frame_kind {
    TSI_FRAME_NOTHING, // greets a far rank, or pads the end of a ring
    TSI_FRAME_EAGER,   // a whole message
    TSI_FRAME_OFFER,   // announces the message `id` of `bytes`
    TSI_FRAME_ACCEPT,  // asks for the first `bytes` of the message `id`
    TSI_FRAME_PIECE,   // continues the oldest accepted message
    TSI_FRAME_CREDIT,  // eager messages that cost `bytes` have been received
    TSI_FRAME_STALLED, // the sender waits; `id` is its balance, `bytes` the ranks that have left
    TSI_FRAME_CLOSING, // the sender starts and accepts no more messages
    TSI_FRAME_GOODBYE, // the sender has ended without a failure
};

// Ranks share a byte order, as the contents of their messages do.
struct tsi_frame {
    uint32_t kind;
    uint32_t payload_bytes;
    uint64_t context;
    int64_t tag;
    uint64_t bytes;
    uint64_t id;
};

struct tsi_requests {
    struct tsi_world_request *first;
    struct tsi_world_request *last;
};

// An EAGER or OFFER frame that no receive has matched yet.
struct tsi_arrival {
    struct tsi_arrival *next;
    uint64_t order;
    struct tsi_frame frame;
    unsigned char payload[];
};

// Which frames have to wake a rank. Each level includes those before it.
enum tsi_attention {
    TSI_ATTENTION_POLLING, // none
    TSI_ATTENTION_AWAY,    // those that find the ring full
    TSI_ATTENTION_PENDING, // those that may need an answer
    TSI_ATTENTION_ASLEEP,  // all
};

struct tsi_near_link {
    int socket;          // ends when the peer does, and wakes it
    struct tsi_ring *in; // NULL unless the peer is near
    struct tsi_ring *out;
    atomic_uint *attention; // the peer's
    uint64_t seen_taken;    // of `out`
};

struct tsi_far_link {
    void *socket; // NULL unless the peer is far
    void *monitor;
    uint64_t sent_bytes;
    uint64_t confirmed_bytes; // of those
    uint64_t received_bytes;
    uint64_t told_bytes; // of those
};

struct tsi_peer {
    int rank;
    uint64_t token;
    // Sends a frame; false if there is no room now. NULL while there is no link.
    bool (*put)(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
                const void *payload);
    uint32_t piece_bytes;
    struct tsi_near_link near;
    struct tsi_far_link far;

    struct tsi_requests outbox;    // whose EAGER, OFFER or ACCEPT is still to be sent
    struct tsi_requests offered;   // sends that wait for an ACCEPT
    struct tsi_requests streaming; // sends in the order in which they were accepted
    struct tsi_requests filling;   // receives in the same order
    struct tsi_arrival *first_arrival;
    struct tsi_arrival *last_arrival;
    uint64_t debt_bytes;   // cost of the eager messages that the peer has not received yet
    uint64_t credit_bytes; // cost of those received from it that it has not been told of

    uint64_t balance; // a weighted difference of the frames sent and received
    struct tsi_frame stall;
    uint64_t stall_ns; // when that came

    bool owes_stall;
    bool owes_closing;
    bool owes_goodbye;
    bool is_closing;
    bool has_said_goodbye;
    bool is_gone;
};

struct tsi_world {
    int rank;
    int size;
    uint64_t token;
    struct tsi_peer *peers;
    const char *_Atomic failure;
    bool has_begun;
    bool is_closing;
    bool has_left;

    struct tsi_requests posted;
    size_t pending; // requests
    uint64_t next_id;
    uint64_t next_order;
    struct tsi_frame stall; // the last report of this rank
    uint64_t stall_ns;

    pthread_mutex_t lock;
    pthread_cond_t changed;
    pthread_t thread;
    bool has_thread;
    int pollers; // threads that take turns
    int sleepers;
    int epoll;
    int bell; // an eventfd that wakes the thread

    struct {
        int file; // the attention of this rank, and a ring from each rank
        unsigned char *memory;
        size_t page_bytes;
        size_t ring_bytes;
        int listener;
        char path[TSI_WIRE_ENDPOINT_MAX];
        int *guests; // accepted sockets
        int guest_count;
        int link_count;
    } near;

    struct {
        struct tsi_net *net;
        void *inbox;
        void *scheduler;
        void *scheduler_monitor;
        bool has_mail; // the inbox was not read to its end
        uint64_t greeted_ns;
    } far;
};

// What a descriptor of the thread stands for.
enum tsi_source {
    TSI_SOURCE_BELL,
    TSI_SOURCE_LISTENER,
    TSI_SOURCE_GUEST,
    TSI_SOURCE_NEAR,
    TSI_SOURCE_INBOX,
    TSI_SOURCE_FAR,
    TSI_SOURCE_SCHEDULER,
};

void tsi_match_start(struct tsi_world *ranks, struct tsi_world_request *request);
bool tsi_match_cancel(struct tsi_world *ranks, struct tsi_world_request *request);
// Takes in a frame. If that is malformed or memory is out, the rank fails and the peer is dropped.
void tsi_match_take(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
                    const unsigned char *payload);
// Sends some of what is due; false if nothing was sent.
bool tsi_match_give(struct tsi_world *ranks, struct tsi_peer *peer);
bool tsi_match_has_output(const struct tsi_peer *peer);
bool tsi_match_is_short_of_credit(const struct tsi_peer *peer);
// Ends the requests that need a peer which is gone.
void tsi_match_drop(struct tsi_world *ranks, struct tsi_peer *peer);
void tsi_match_close(struct tsi_world *ranks);
void tsi_match_free_arrivals(struct tsi_peer *peer);
enum tsi_world_state tsi_match_state(const struct tsi_peer *peer);

// Counts a frame of the link from `from` to `to`, as sent if `sign` is 1 or as received if it is
// -1.
void tsi_stall_count(struct tsi_peer *peer, int from, int to, int sign);
// Tells the others that this rank waits; true if they all do.
bool tsi_stall_report(struct tsi_world *ranks, uint64_t now_ns);

tess_status tsi_near_open(struct tsi_world *ranks, bool listens, struct tsi_error *error);
// Both kinds of link are made without the lock, before the ranks begin.
tess_status tsi_near_link(struct tsi_world *ranks, struct tsi_peer *peer, const char *path,
                          struct tsi_error *error);
void tsi_near_begin(struct tsi_world *ranks);
void tsi_near_hear(struct tsi_world *ranks, enum tsi_source source, int index);
void tsi_near_close(struct tsi_world *ranks);

// A ring takes a page and then `ring_bytes`.
bool tsi_ring_put(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
                  const void *payload);
// Takes in the frames that are there; false if there were none.
bool tsi_ring_read(struct tsi_world *ranks, struct tsi_peer *peer);
// Whether there is work that the peer will not announce to a rank with this attention.
bool tsi_ring_is_due(const struct tsi_peer *peer, enum tsi_attention attention);

tess_status tsi_far_open(struct tsi_world *ranks, const char *file, struct tsi_world_card *card,
                         struct tsi_error *error);
tess_status tsi_far_link(struct tsi_world *ranks, struct tsi_peer *peer, const char *address,
                         struct tsi_error *error);
void tsi_far_begin(struct tsi_world *ranks);
void tsi_far_hear(struct tsi_world *ranks, enum tsi_source source, int index);
bool tsi_far_read(struct tsi_world *ranks);
bool tsi_far_is_due(const struct tsi_peer *peer);
// Drops the peers that have not answered their greeting in time; true if some still may.
bool tsi_far_check_greetings(struct tsi_world *ranks);
void tsi_far_close(struct tsi_world *ranks);

// These four need no lock.
tess_status tsi_progress_open(struct tsi_world *ranks, struct tsi_error *error);
bool tsi_progress_watch(struct tsi_world *ranks, int file, enum tsi_source source, int index);
void tsi_progress_forget(struct tsi_world *ranks, int file);
void tsi_progress_wake(struct tsi_world *ranks);

tess_status tsi_progress_start_thread(struct tsi_world *ranks, struct tsi_error *error);
// Moves frames until `is_over` or for `patience_ns`, and returns the last answer of `is_over`.
bool tsi_progress_run(struct tsi_world *ranks,
                      bool (*is_over)(const struct tsi_world *ranks, const void *context),
                      const void *context, uint64_t patience_ns, bool spins);

#endif
