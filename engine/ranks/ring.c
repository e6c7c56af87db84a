// SPDX-License-Identifier: Apache-2.0
//
// Frames in a ring of shared memory, with one writer and one reader. A long message is copied in
// and out in pieces by both at the same time, so the ring stays in the caches.
//
// A frame never wraps around. Each side publishes its counter and then reads the attention of the
// other, and a rank publishes its attention and then reads the counters, all sequentially
// consistent: so either the rank sees the frame, or the writer sees that it has to wake the rank.

#include <string.h>
#include <sys/socket.h>

#include "engine/ranks/state.h"

enum { LINE_BYTES = 64 };

struct tsi_ring {
    alignas(2 * LINE_BYTES) _Atomic uint64_t written;
    alignas(2 * LINE_BYTES) _Atomic uint64_t taken;
    alignas(2 * LINE_BYTES) atomic_bool is_full; // set by the writer, cleared by the reader
};

static unsigned char *
place_of(const struct tsi_world *ranks, struct tsi_ring *ring, uint64_t position)
{
    return (unsigned char *)ring + ranks->near.page_bytes +
           (position & (ranks->near.ring_bytes - 1));
}

static uint64_t
bytes_to_end(const struct tsi_world *ranks, uint64_t position)
{
    return ranks->near.ring_bytes - (position & (ranks->near.ring_bytes - 1));
}

static uint64_t
size_of(const struct tsi_frame *frame)
{
    return LINE_BYTES + ((uint64_t)frame->payload_bytes + LINE_BYTES - 1) / LINE_BYTES * LINE_BYTES;
}

// Wakes the peer if its attention is `level` or more.
static void
wake(struct tsi_world *ranks, struct tsi_peer *peer, enum tsi_attention level)
{
    atomic_uint *attention = peer->near.attention;
    if (attention == NULL || atomic_load(attention) < (unsigned)level ||
        atomic_exchange(attention, TSI_ATTENTION_POLLING) == TSI_ATTENTION_POLLING) {
        return;
    }
    if (peer->rank == ranks->rank) {
        tsi_progress_wake(ranks);
    } else {
        (void)send(peer->near.socket, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    }
}

static bool
has_room(struct tsi_world *ranks, struct tsi_peer *peer, uint64_t end)
{
    struct tsi_near_link *link = &peer->near;
    if (end - link->seen_taken > ranks->near.ring_bytes) {
        link->seen_taken = atomic_load(&link->out->taken);
    }
    if (end - link->seen_taken <= ranks->near.ring_bytes) {
        return true;
    }
    if (!atomic_load(&link->out->is_full)) {
        atomic_store(&link->out->is_full, true);
    }
    link->seen_taken = atomic_load(&link->out->taken);
    if (end - link->seen_taken <= ranks->near.ring_bytes) {
        return true;
    }
    wake(ranks, peer, TSI_ATTENTION_AWAY);
    return false;
}

bool
tsi_ring_put(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
             const void *payload)
{
    struct tsi_ring *ring = peer->near.out;
    const uint64_t position = atomic_load_explicit(&ring->written, memory_order_relaxed);
    const uint64_t size = size_of(frame);
    const uint64_t padding =
        size > bytes_to_end(ranks, position) ? bytes_to_end(ranks, position) : 0;
    if (!has_room(ranks, peer, position + padding + size)) {
        return false;
    }
    if (atomic_load_explicit(&ring->is_full, memory_order_relaxed)) {
        atomic_store(&ring->is_full, false);
    }
    if (padding > 0) {
        const struct tsi_frame filler = {.payload_bytes = (uint32_t)(padding - LINE_BYTES)};
        memcpy(place_of(ranks, ring, position), &filler, sizeof filler);
    }
    unsigned char *place = place_of(ranks, ring, position + padding);
    memcpy(place, frame, sizeof *frame);
    if (frame->payload_bytes > 0) {
        memcpy(place + LINE_BYTES, payload, frame->payload_bytes);
    }
    atomic_store(&ring->written, position + padding + size);
    wake(ranks, peer,
         frame->kind == TSI_FRAME_EAGER ? TSI_ATTENTION_ASLEEP : TSI_ATTENTION_PENDING);
    return true;
}

bool
tsi_ring_read(struct tsi_world *ranks, struct tsi_peer *peer)
{
    struct tsi_ring *ring = peer->near.in;
    const uint64_t first = atomic_load_explicit(&ring->taken, memory_order_relaxed);
    const uint64_t end = atomic_load(&ring->written);
    uint64_t position = first;
    while (position != end && !peer->is_gone) {
        struct tsi_frame frame;
        const unsigned char *place = place_of(ranks, ring, position);
        memcpy(&frame, place, sizeof frame);
        if (size_of(&frame) > bytes_to_end(ranks, position) || size_of(&frame) > end - position) {
            frame = (struct tsi_frame){.kind = UINT32_MAX};
        }
        tsi_match_take(ranks, peer, &frame, place + LINE_BYTES);
        position += size_of(&frame);
        atomic_store(&ring->taken, position);
        if (atomic_load(&ring->is_full)) {
            atomic_store(&ring->is_full, false);
            wake(ranks, peer, TSI_ATTENTION_AWAY);
        }
    }
    return position != first;
}

bool
tsi_ring_is_due(const struct tsi_peer *peer, enum tsi_attention attention)
{
    const struct tsi_near_link *link = &peer->near;
    if ((attention > TSI_ATTENTION_AWAY || atomic_load(&link->in->is_full)) &&
        atomic_load(&link->in->written) != atomic_load(&link->in->taken)) {
        return true;
    }
    return link->out != NULL && tsi_match_has_output(peer) && !atomic_load(&link->out->is_full);
}
