// SPDX-License-Identifier: Apache-2.0
//
// Links between ranks that share no memory, and the watch on the scheduler.
//
// A rank sends through a socket for each peer, whose monitor tells when that peer is gone, and
// receives from all through one inbox. The keys of the cluster guard the inbox, and a frame without
// the token of its receiver is ignored. Receivers confirm what they have taken in. That bounds the
// queues of ZeroMQ, and lets a rank stay until its last frame has arrived.

#include <errno.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/net/address.h"
#include "engine/ranks/state.h"

#define GREETING_NS (60 * TSI_SECOND)

enum {
    PIECE_BYTES = 256 << 10,
    WINDOW_BYTES = 8 << 20,
    CONFIRM_STEP_BYTES = 1 << 20,
    FRAMES_AT_ONCE = 64,
};

enum { WANTS_CONFIRMATION = 1, ONLY_CONFIRMS = 2 };

struct envelope {
    uint64_t token;
    uint32_t sender;
    uint32_t flags;
    uint64_t received_bytes;
    struct tsi_frame frame;
};

static int
file_of(void *socket)
{
    int file = -1;
    size_t bytes = sizeof file;
    (void)zmq_getsockopt(socket, ZMQ_FD, &file, &bytes);
    return file;
}

static bool
post(struct tsi_world *ranks, struct tsi_peer *peer, uint32_t flags, const struct tsi_frame *frame,
     const void *payload)
{
    struct tsi_far_link *link = &peer->far;
    const struct envelope envelope = {peer->token, (uint32_t)ranks->rank, flags,
                                      link->received_bytes, *frame};
    const size_t bytes = sizeof envelope + frame->payload_bytes;
    zmq_msg_t message;
    bool is_sent = zmq_msg_init_size(&message, bytes) == 0;
    if (is_sent) {
        unsigned char *place = zmq_msg_data(&message);
        memcpy(place, &envelope, sizeof envelope);
        if (payload != NULL) {
            memcpy(place + sizeof envelope, payload, frame->payload_bytes);
        }
        is_sent = tsi_net_send_frame(link->socket, NULL, &message);
    }
    if (is_sent) {
        link->told_bytes = link->received_bytes;
        link->sent_bytes += (flags & ONLY_CONFIRMS) != 0 ? 0 : bytes;
    } else if (errno != EINTR) {
        ranks->failure = "cannot send to a rank on another host";
    }
    return is_sent;
}

static bool
has_room(const struct tsi_far_link *link)
{
    return link->sent_bytes - link->confirmed_bytes < WINDOW_BYTES;
}

static bool
put(struct tsi_world *ranks, struct tsi_peer *peer, const struct tsi_frame *frame,
    const void *payload)
{
    return has_room(&peer->far) &&
           post(ranks, peer, ranks->is_closing ? WANTS_CONFIRMATION : 0, frame, payload);
}

bool
tsi_far_is_due(const struct tsi_peer *peer)
{
    return tsi_match_has_output(peer) && has_room(&peer->far);
}

static void
tell_received(struct tsi_world *ranks, struct tsi_peer *peer)
{
    while (!post(ranks, peer, ONLY_CONFIRMS, &(struct tsi_frame){0}, NULL) && errno == EINTR) {
    }
}

static void
take(struct tsi_world *ranks, const unsigned char *bytes, size_t count)
{
    struct envelope envelope;
    if (count < sizeof envelope) {
        return;
    }
    memcpy(&envelope, bytes, sizeof envelope);
    if (envelope.token != ranks->token || envelope.sender >= (uint32_t)ranks->size ||
        ranks->peers[envelope.sender].far.socket == NULL) {
        return;
    }
    struct tsi_peer *peer = &ranks->peers[envelope.sender];
    struct tsi_far_link *link = &peer->far;
    if (envelope.frame.payload_bytes != count - sizeof envelope ||
        envelope.received_bytes > link->sent_bytes) {
        envelope.frame = (struct tsi_frame){.kind = UINT32_MAX};
    }
    link->confirmed_bytes = envelope.received_bytes;
    link->received_bytes += (envelope.flags & ONLY_CONFIRMS) != 0 ? 0 : count;
    tsi_match_take(ranks, peer, &envelope.frame, bytes + sizeof envelope);
    if ((envelope.flags & WANTS_CONFIRMATION) != 0 ||
        link->received_bytes - link->told_bytes >= CONFIRM_STEP_BYTES) {
        tell_received(ranks, peer);
    }
}

bool
tsi_far_read(struct tsi_world *ranks)
{
    struct tsi_route route;
    zmq_msg_t message;
    int count = 0;
    while (ranks->far.inbox != NULL && count < FRAMES_AT_ONCE &&
           tsi_net_receive(ranks->far.inbox, &route, &message, 1) > 0) {
        take(ranks, zmq_msg_data(&message), zmq_msg_size(&message));
        zmq_msg_close(&message);
        count++;
    }
    ranks->far.has_mail = count == FRAMES_AT_ONCE;
    return count > 0;
}

static void
hang_up(struct tsi_world *ranks, void **socket, void **monitor)
{
    if (*monitor != NULL) {
        tsi_progress_forget(ranks, file_of(*monitor));
    }
    tsi_net_unwatch(*socket, *monitor);
    tsi_net_close(*socket, 0);
    *socket = *monitor = NULL;
}

static void
drop(struct tsi_world *ranks, struct tsi_peer *peer)
{
    tsi_far_read(ranks);
    tsi_match_drop(ranks, peer);
    hang_up(ranks, &peer->far.socket, &peer->far.monitor);
}

void
tsi_far_hear(struct tsi_world *ranks, enum tsi_source source, int index)
{
    struct tsi_peer *peer = &ranks->peers[index];
    if (source == TSI_SOURCE_FAR && peer->far.monitor != NULL &&
        tsi_net_broke(peer->far.monitor, NULL)) {
        drop(ranks, peer);
    } else if (source == TSI_SOURCE_SCHEDULER && ranks->far.scheduler_monitor != NULL &&
               tsi_net_broke(ranks->far.scheduler_monitor, NULL)) {
        ranks->failure = ranks->is_closing ? ranks->failure : "the scheduler of the launch is gone";
        hang_up(ranks, &ranks->far.scheduler, &ranks->far.scheduler_monitor);
    }
}

static tess_status
watch(struct tsi_world *ranks, void *socket, enum tsi_source source, int index,
      struct tsi_error *error)
{
    return tsi_progress_watch(ranks, file_of(socket), source, index)
               ? TESS_OK
               : tsi_error_set(error, TESS_EIO, "cannot watch a socket: %s", strerror(errno));
}

static tess_status
open_sockets(struct tsi_world *ranks, const struct tsi_connection *connection,
             struct tsi_world_card *card, struct tsi_error *error)
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    char address[TSI_WIRE_ENDPOINT_MAX];
    if (!tsi_connection_is_live(connection)) {
        return tsi_error_set(error, TESS_ECONNECT, "the scheduler of the launch is gone");
    }
    struct tsi_net *net = ranks->far.net = tsi_net_new(connection, NULL, error);
    if (net == NULL) {
        return error->status;
    }
    ranks->far.scheduler =
        tsi_net_connect_watched(net, connection->address, connection->scheduler_public,
                                &ranks->far.scheduler_monitor, error);
    tsi_address_towards(connection->address, host, sizeof host);
    if (ranks->far.scheduler_monitor == NULL ||
        watch(ranks, ranks->far.scheduler_monitor, TSI_SOURCE_SCHEDULER, 0, error) != TESS_OK ||
        tsi_net_data_address(connection->address, host, address, sizeof address, error) !=
            TESS_OK) {
        return error->status;
    }
    // The descriptor of a socket signals only after the socket has been found empty.
    tsi_far_hear(ranks, TSI_SOURCE_SCHEDULER, 0);
    card->is_insecure = connection->insecure;
    ranks->far.inbox = tsi_net_bind(net, address, card->far, sizeof card->far, error);
    return ranks->far.inbox != NULL ? TESS_OK : error->status;
}

tess_status
tsi_far_open(struct tsi_world *ranks, const char *file, struct tsi_world_card *card,
             struct tsi_error *error)
{
    struct tsi_connection connection;
    tess_status status = tsi_connection_read(file, &connection, error);
    status = status == TESS_OK ? open_sockets(ranks, &connection, card, error) : status;
    explicit_bzero(&connection, sizeof connection);
    return status;
}

tess_status
tsi_far_link(struct tsi_world *ranks, struct tsi_peer *peer, const char *address,
             struct tsi_error *error)
{
    struct tsi_net *net = ranks->far.net;
    struct tsi_far_link *link = &peer->far;
    link->socket =
        tsi_net_connect_watched(net, address, tsi_net_member_public(net), &link->monitor, error);
    if (link->socket == NULL) {
        return error->status;
    }
    peer->put = put;
    peer->piece_bytes = PIECE_BYTES;
    post(ranks, peer, WANTS_CONFIRMATION, &(struct tsi_frame){0}, NULL);
    return TESS_OK;
}

void
tsi_far_begin(struct tsi_world *ranks)
{
    bool is_watched = true;
    for (int rank = 0; rank < ranks->size; rank++) {
        void *monitor = ranks->peers[rank].far.monitor;
        if (monitor != NULL) {
            is_watched = is_watched && watch(ranks, monitor, TSI_SOURCE_FAR, rank, NULL) == TESS_OK;
            ranks->far.greeted_ns = tsi_clock_ns();
            tsi_far_hear(ranks, TSI_SOURCE_FAR, rank);
        }
    }
    if (ranks->far.greeted_ns == 0) {
        tsi_net_close(ranks->far.inbox, 0);
        ranks->far.inbox = NULL;
    } else if (!is_watched ||
               watch(ranks, ranks->far.inbox, TSI_SOURCE_INBOX, 0, NULL) != TESS_OK) {
        ranks->failure = "cannot watch the socket to another rank";
    }
}

bool
tsi_far_check_greetings(struct tsi_world *ranks)
{
    if (ranks->far.greeted_ns == 0) {
        return false;
    }
    const bool is_late = tsi_clock_ns() - ranks->far.greeted_ns > GREETING_NS;
    bool is_waiting = false;
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_peer *peer = &ranks->peers[rank];
        const bool is_silent = peer->far.socket != NULL && peer->far.confirmed_bytes == 0;
        if (is_silent && is_late) {
            drop(ranks, peer);
        }
        is_waiting = is_waiting || (is_silent && !is_late);
    }
    ranks->far.greeted_ns = is_waiting ? ranks->far.greeted_ns : 0;
    return is_waiting;
}

void
tsi_far_close(struct tsi_world *ranks)
{
    for (int rank = 0; rank < ranks->size; rank++) {
        hang_up(ranks, &ranks->peers[rank].far.socket, &ranks->peers[rank].far.monitor);
    }
    hang_up(ranks, &ranks->far.scheduler, &ranks->far.scheduler_monitor);
    tsi_net_close(ranks->far.inbox, 0);
    tsi_net_free(ranks->far.net);
    ranks->far.inbox = NULL;
    ranks->far.net = NULL;
}
