// SPDX-License-Identifier: Apache-2.0
//
// The protocol between two ranks.
//
// A small message is sent at once, and kept by the receiver until a receive matches it. Any other
// is offered, and its bytes follow in pieces once a receive has accepted it, so they go straight to
// their place. Both kinds are announced in the order in which they were started, and matched in the
// order in which they arrive; that is MPI's ordering rule. A sender that is too far ahead offers
// small messages too, which bounds the memory of the receiver.

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/ranks/state.h"

enum {
    DEBT_MAX_BYTES = 16 << 20,
    CREDIT_STEP_BYTES = 1 << 20,
    ARRIVAL_COST_BYTES = 80,
    FRAMES_AT_ONCE = 8,
};

static void
push(struct tsi_requests *list, struct tsi_world_request *request)
{
    request->next = NULL;
    *(list->first == NULL ? &list->first : &list->last->next) = request;
    list->last = request;
}

// Removes the request after `previous`, or the first one if that is NULL.
static struct tsi_world_request *
pull(struct tsi_requests *list, struct tsi_world_request *previous)
{
    struct tsi_world_request **link = previous == NULL ? &list->first : &previous->next;
    struct tsi_world_request *request = *link;
    *link = request->next;
    list->last = list->last == request ? previous : list->last;
    request->is_posted = false;
    return request;
}

// The owner may free the request as soon as it sees the state.
static void
finish(struct tsi_world *ranks, struct tsi_world_request *request, enum tsi_world_state state)
{
    ranks->pending--;
    atomic_store_explicit(&request->state, state, memory_order_release);
    if (ranks->sleepers > 0) {
        pthread_cond_broadcast(&ranks->changed);
    }
}

static void
finish_all(struct tsi_world *ranks, struct tsi_requests *list, enum tsi_world_state state)
{
    while (list->first != NULL) {
        struct tsi_world_request *request = pull(list, NULL);
        // As in MPI, it is no error that a rank ends without receiving a small message.
        const bool is_unwanted = request->is_eager && state == TSI_WORLD_ENDED;
        finish(ranks, request, is_unwanted ? TSI_WORLD_DONE : state);
    }
}

static void
finish_receive(struct tsi_world *ranks, struct tsi_world_request *request)
{
    const enum tsi_world_state if_short =
        request->kind == TSI_WORLD_RECEIVE_NEW ? TSI_WORLD_NO_MEMORY : TSI_WORLD_TRUNCATED;
    finish(ranks, request, request->wanted_bytes == request->bytes ? TSI_WORLD_DONE : if_short);
}

static bool
is_send(const struct tsi_world_request *request)
{
    return request->kind == TSI_WORLD_SEND || request->kind == TSI_WORLD_SEND_SYNCHRONOUS;
}

static bool
matches(const struct tsi_world_request *request, int peer, const struct tsi_frame *frame)
{
    return request->context == frame->context &&
           (request->peer == TSI_WORLD_ANY || request->peer == peer) &&
           (request->tag == TSI_WORLD_ANY || request->tag == frame->tag);
}

enum tsi_world_state
tsi_match_state(const struct tsi_peer *peer)
{
    if (peer->is_gone) {
        return peer->has_said_goodbye ? TSI_WORLD_ENDED : TSI_WORLD_DIED;
    }
    return peer->is_closing ? TSI_WORLD_ENDED : TSI_WORLD_PENDING;
}

// Gives a message to the request that it matches. False if that is a probe, which leaves it.
static bool
deliver(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_world_request *request,
        const struct tsi_frame *frame, const unsigned char *payload)
{
    request->peer = peer->rank;
    request->tag = frame->tag;
    request->bytes = frame->bytes;
    if (request->kind == TSI_WORLD_PROBE) {
        finish(ranks, request, TSI_WORLD_DONE);
        return false;
    }
    if (request->kind == TSI_WORLD_RECEIVE_NEW && frame->bytes > 0) {
        request->data = tsi_alloc(frame->bytes);
        request->capacity = request->data != NULL ? frame->bytes : 0;
    }
    request->wanted_bytes = frame->bytes < request->capacity ? frame->bytes : request->capacity;
    if (frame->kind == TSI_FRAME_EAGER) {
        if (request->wanted_bytes > 0) {
            memcpy(request->data, payload, request->wanted_bytes);
        }
        peer->credit_bytes += frame->bytes + ARRIVAL_COST_BYTES;
        finish_receive(ranks, request);
    } else if (peer->is_gone) {
        finish(ranks, request, tsi_match_state(peer));
    } else {
        request->id = frame->id;
        push(&peer->outbox, request);
    }
    return true;
}

static void
start_send(struct tsi_world *ranks, struct tsi_world_request *request)
{
    struct tsi_peer *peer = &ranks->peers[request->peer];
    const enum tsi_world_state state = tsi_match_state(peer);
    const bool is_small =
        request->kind == TSI_WORLD_SEND && request->capacity <= TSI_WORLD_EAGER_BYTES;
    request->bytes = request->capacity;
    if (state != TSI_WORLD_PENDING) {
        finish(ranks, request, is_small && state == TSI_WORLD_ENDED ? TSI_WORLD_DONE : state);
        return;
    }
    request->id = ranks->next_id++;
    request->is_eager = is_small && peer->debt_bytes < DEBT_MAX_BYTES;
    peer->debt_bytes += request->is_eager ? request->bytes + ARRIVAL_COST_BYTES : 0;
    push(&peer->outbox, request);
}

struct found {
    struct tsi_peer *peer;
    struct tsi_arrival *arrival;
    struct tsi_arrival *previous;
};

static struct found
find_oldest(struct tsi_world *ranks, const struct tsi_world_request *request)
{
    struct found best = {0};
    const bool is_any = request->peer == TSI_WORLD_ANY;
    const int end = is_any ? ranks->size : request->peer + 1;
    for (int rank = is_any ? 0 : request->peer; rank < end; rank++) {
        struct found here = {&ranks->peers[rank], ranks->peers[rank].first_arrival, NULL};
        while (here.arrival != NULL && !matches(request, rank, &here.arrival->frame)) {
            here.previous = here.arrival;
            here.arrival = here.arrival->next;
        }
        if (here.arrival != NULL &&
            (best.arrival == NULL || here.arrival->order < best.arrival->order)) {
            best = here;
        }
    }
    return best;
}

static void
start_receive(struct tsi_world *ranks, struct tsi_world_request *request)
{
    const struct found found = find_oldest(ranks, request);
    struct tsi_arrival *arrival = found.arrival;
    struct tsi_peer *peer = found.peer;
    if (arrival == NULL) {
        push(&ranks->posted, request);
        request->is_posted = true;
    } else if (deliver(ranks, peer, request, &arrival->frame, arrival->payload)) {
        *(found.previous == NULL ? &peer->first_arrival : &found.previous->next) = arrival->next;
        peer->last_arrival = peer->last_arrival == arrival ? found.previous : peer->last_arrival;
        tsi_free(arrival);
    }
}

void
tsi_match_start(struct tsi_world *ranks, struct tsi_world_request *request)
{
    ranks->pending++;
    if (ranks->failure != NULL) {
        finish(ranks, request, TSI_WORLD_FAILED);
    } else if (request->peer == TSI_WORLD_NOBODY) {
        request->tag = TSI_WORLD_ANY;
        finish(ranks, request, TSI_WORLD_DONE);
    } else if (is_send(request)) {
        start_send(ranks, request);
    } else {
        start_receive(ranks, request);
    }
}

bool
tsi_match_cancel(struct tsi_world *ranks, struct tsi_world_request *request)
{
    struct tsi_world_request *previous = NULL;
    if (!request->is_posted) {
        return false;
    }
    for (struct tsi_world_request *at = ranks->posted.first; at != request; at = at->next) {
        previous = at;
    }
    finish(ranks, pull(&ranks->posted, previous), TSI_WORLD_CANCELLED);
    return true;
}

// False if memory is out.
static bool
take_message(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
             const unsigned char *payload)
{
    struct tsi_world_request *previous = NULL;
    for (struct tsi_world_request *at = ranks->posted.first, *next; at != NULL; at = next) {
        next = at->next;
        if (!matches(at, peer->rank, frame)) {
            previous = at;
        } else if (deliver(ranks, peer, pull(&ranks->posted, previous), frame, payload)) {
            return true;
        }
    }
    struct tsi_arrival *arrival = tsi_alloc(sizeof *arrival + frame->payload_bytes);
    if (arrival == NULL) {
        return false;
    }
    *arrival = (struct tsi_arrival){.order = ranks->next_order++, .frame = *frame};
    memcpy(arrival->payload, payload, frame->payload_bytes);
    *(peer->first_arrival == NULL ? &peer->first_arrival : &peer->last_arrival->next) = arrival;
    peer->last_arrival = arrival;
    return true;
}

static bool
take_accept(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame)
{
    struct tsi_world_request *previous = NULL;
    struct tsi_world_request *request = peer->offered.first;
    for (; request != NULL && request->id != frame->id; request = request->next) {
        previous = request;
    }
    if (request == NULL || frame->bytes > request->bytes) {
        return false;
    }
    pull(&peer->offered, previous)->wanted_bytes = frame->bytes;
    if (frame->bytes == 0) {
        finish(ranks, request, TSI_WORLD_DONE);
    } else {
        push(&peer->streaming, request);
    }
    return true;
}

static bool
take_piece(struct tsi_world *ranks, struct tsi_peer *peer, uint32_t bytes,
           const unsigned char *payload)
{
    struct tsi_world_request *request = peer->filling.first;
    if (request == NULL || bytes > request->wanted_bytes - request->moved_bytes) {
        return false;
    }
    memcpy(request->data + request->moved_bytes, payload, bytes);
    request->moved_bytes += bytes;
    if (request->moved_bytes == request->wanted_bytes) {
        finish_receive(ranks, pull(&peer->filling, NULL));
    }
    return true;
}

// NULL, or why the frame cannot be taken.
static const char *
take_frame(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
           const unsigned char *payload)
{
    static const char malformed[] = "another rank sent a malformed frame";
    switch (frame->kind) {
    case TSI_FRAME_EAGER:
    case TSI_FRAME_OFFER:
        if (frame->tag < 0 || frame->bytes > INT64_MAX ||
            frame->payload_bytes != (frame->kind == TSI_FRAME_EAGER ? frame->bytes : 0)) {
            return malformed;
        }
        return take_message(ranks, peer, frame, payload) ? NULL : "out of memory for a message";
    case TSI_FRAME_ACCEPT:
        return take_accept(ranks, peer, frame) ? NULL : malformed;
    case TSI_FRAME_PIECE:
        return take_piece(ranks, peer, frame->payload_bytes, payload) ? NULL : malformed;
    case TSI_FRAME_CREDIT:
        peer->debt_bytes -= frame->bytes < peer->debt_bytes ? frame->bytes : peer->debt_bytes;
        return NULL;
    case TSI_FRAME_STALLED:
        peer->stall = *frame;
        peer->stall_ns = tsi_clock_ns();
        return NULL;
    case TSI_FRAME_CLOSING:
        peer->is_closing = true;
        finish_all(ranks, &peer->offered, TSI_WORLD_ENDED);
        return NULL;
    case TSI_FRAME_GOODBYE:
        peer->has_said_goodbye = true;
        return NULL;
    default:
        return frame->kind == TSI_FRAME_NOTHING ? NULL : malformed;
    }
}

static bool
can_end_a_wait(const struct tsi_frame *frame)
{
    return frame->kind >= TSI_FRAME_EAGER && frame->kind <= TSI_FRAME_PIECE;
}

void
tsi_match_take(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
               const unsigned char *payload)
{
    const char *failure = peer->is_gone ? NULL : take_frame(ranks, peer, frame, payload);
    if (failure != NULL) {
        ranks->failure = failure;
        tsi_match_drop(ranks, peer);
    } else if (can_end_a_wait(frame)) {
        tsi_stall_count(peer, peer->rank, ranks->rank, -1);
    }
}

static bool
put(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_frame frame, const void *payload)
{
    const bool is_sent = peer->put(ranks, peer, &frame, payload);
    if (is_sent && can_end_a_wait(&frame)) {
        tsi_stall_count(peer, ranks->rank, peer->rank, 1);
    }
    return is_sent;
}

static bool
give_accept(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_world_request *request)
{
    const struct tsi_frame frame = {
        .kind = TSI_FRAME_ACCEPT, .bytes = request->wanted_bytes, .id = request->id};
    if (!put(ranks, peer, frame, NULL)) {
        return false;
    }
    pull(&peer->outbox, NULL);
    if (request->wanted_bytes == 0) {
        finish_receive(ranks, request);
    } else {
        push(&peer->filling, request);
    }
    return true;
}

static bool
give_message(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_world_request *request)
{
    const struct tsi_frame frame = {.kind = request->is_eager ? TSI_FRAME_EAGER : TSI_FRAME_OFFER,
                                    .payload_bytes =
                                        request->is_eager ? (uint32_t)request->bytes : 0,
                                    .context = request->context,
                                    .tag = request->tag,
                                    .bytes = request->bytes,
                                    .id = request->id};
    if (!peer->is_closing && !put(ranks, peer, frame, request->data)) {
        return false;
    }
    pull(&peer->outbox, NULL);
    if (request->is_eager || peer->is_closing) {
        finish(ranks, request, request->is_eager ? TSI_WORLD_DONE : TSI_WORLD_ENDED);
    } else {
        push(&peer->offered, request);
    }
    return true;
}

static bool
give_piece(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_world_request *request)
{
    const uint64_t left = request->wanted_bytes - request->moved_bytes;
    const uint32_t bytes = left < peer->piece_bytes ? (uint32_t)left : peer->piece_bytes;
    if (!put(ranks, peer, (struct tsi_frame){.kind = TSI_FRAME_PIECE, .payload_bytes = bytes},
             request->data + request->moved_bytes)) {
        return false;
    }
    request->moved_bytes += bytes;
    if (bytes == left) {
        finish(ranks, pull(&peer->streaming, NULL), TSI_WORLD_DONE);
    }
    return true;
}

static bool
give_owed(struct tsi_world *ranks, struct tsi_peer *peer, struct tsi_frame frame, bool *is_owed)
{
    *is_owed = !put(ranks, peer, frame, NULL);
    return !*is_owed;
}

static bool
give_next(struct tsi_world *ranks, struct tsi_peer *peer)
{
    struct tsi_world_request *request = peer->outbox.first;
    if (request != NULL) {
        return (is_send(request) ? give_message : give_accept)(ranks, peer, request);
    }
    if (peer->credit_bytes >= CREDIT_STEP_BYTES) {
        const struct tsi_frame credit = {.kind = TSI_FRAME_CREDIT, .bytes = peer->credit_bytes};
        peer->credit_bytes = put(ranks, peer, credit, NULL) ? 0 : credit.bytes;
        return peer->credit_bytes == 0;
    }
    if (peer->owes_closing) {
        return give_owed(ranks, peer, (struct tsi_frame){.kind = TSI_FRAME_CLOSING},
                         &peer->owes_closing);
    }
    if (peer->streaming.first != NULL) {
        return give_piece(ranks, peer, peer->streaming.first);
    }
    return peer->owes_stall ? give_owed(ranks, peer, ranks->stall, &peer->owes_stall)
                            : give_owed(ranks, peer, (struct tsi_frame){.kind = TSI_FRAME_GOODBYE},
                                        &peer->owes_goodbye);
}

bool
tsi_match_has_output(const struct tsi_peer *peer)
{
    return !peer->is_gone && (peer->outbox.first != NULL || peer->streaming.first != NULL ||
                              peer->credit_bytes >= CREDIT_STEP_BYTES || peer->owes_stall ||
                              peer->owes_closing || peer->owes_goodbye);
}

bool
tsi_match_give(struct tsi_world *ranks, struct tsi_peer *peer)
{
    int count = 0;
    while (count < FRAMES_AT_ONCE && peer->put != NULL && tsi_match_has_output(peer) &&
           give_next(ranks, peer)) {
        count++;
    }
    return count > 0;
}

bool
tsi_match_is_short_of_credit(const struct tsi_peer *peer)
{
    return peer->debt_bytes >= DEBT_MAX_BYTES / 2;
}

void
tsi_match_drop(struct tsi_world *ranks, struct tsi_peer *peer)
{
    peer->is_gone = true;
    const enum tsi_world_state state = tsi_match_state(peer);
    finish_all(ranks, &peer->outbox, state);
    finish_all(ranks, &peer->offered, state);
    finish_all(ranks, &peer->streaming, state);
    finish_all(ranks, &peer->filling, state);
}

void
tsi_match_close(struct tsi_world *ranks)
{
    ranks->is_closing = true;
    finish_all(ranks, &ranks->posted, TSI_WORLD_FAILED);
    for (int rank = 0; rank < ranks->size; rank++) {
        ranks->peers[rank].owes_closing = true;
    }
}

void
tsi_match_free_arrivals(struct tsi_peer *peer)
{
    while (peer->first_arrival != NULL) {
        struct tsi_arrival *arrival = peer->first_arrival;
        peer->first_arrival = arrival->next;
        tsi_free(arrival);
    }
}
