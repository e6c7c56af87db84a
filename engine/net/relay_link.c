// SPDX-License-Identifier: Apache-2.0
//
// libzmq reconnects by itself if this connection breaks. The scheduler then sees the member on a
// new connection, and tells the readers of all its circuits that they are broken.

#include "engine/net/relay_link.h"

#include <errno.h>

#include "engine/base/memory.h"

// Enough to keep the socket busy between two turns. More would delay the answers to probes.
#define QUEUED_BYTES_MAX ((uint64_t)2 << 20)

static void
drop_frame(struct tsi_relay_link *link)
{
    tsi_net_close_frames(&link->frame, link->has_frame ? 1 : 0);
    link->has_frame = false;
}

void
tsi_relay_link_fini(struct tsi_relay_link *link)
{
    drop_frame(link);
    tsi_net_close(link->socket, 0);
    tsi_outbox_free(link->outbox);
    tsi_free(link->answer.bytes);
    tsi_wire_buf_fini(&link->out);
    tsi_arena_fini(&link->scratch);
}

bool
tsi_relay_link_open(struct tsi_relay_link *link)
{
    if (link->outbox == NULL) {
        link->outbox = tsi_outbox_new();
    }
    errno = link->peer == 0 ? ENOTCONN : ENOMEM;
    if (link->socket == NULL && link->outbox != NULL && link->peer != 0) {
        link->socket = tsi_net_connect(link->net, link->scheduler->address,
                                       link->scheduler->scheduler_public, NULL);
    }
    return link->socket != NULL;
}

bool
tsi_relay_link_send(struct tsi_relay_link *link, const struct tsi_relayed *relayed)
{
    const struct tsi_message message = {
        .type = TSI_MESSAGE_RELAY, .epoch = link->epoch, .peer = link->peer, .relayed = *relayed};
    return tsi_relay_link_open(link) && tsi_message_encode(&message, &link->out) &&
           tsi_outbox_send(link->outbox, link->socket, NULL, link->out.bytes, link->out.count);
}

bool
tsi_relay_link_has_room(const struct tsi_relay_link *link)
{
    return link->outbox == NULL || tsi_outbox_bytes(link->outbox) < QUEUED_BYTES_MAX;
}

bool
tsi_relay_link_answer(struct tsi_relay_link *link, const struct tsi_relayed *ask,
                      const struct tsi_frame *frame)
{
    struct tsi_relayed answer = *ask;
    tsi_put_clear(&link->answer);
    tsi_put_bytes(&link->answer, frame->head, frame->head_bytes);
    if (frame->count > 0) {
        tsi_put_bytes(&link->answer, frame->chunk->data + frame->offset, frame->count);
    }
    answer.kind = TSI_RELAYED_ANSWER;
    answer.bytes = link->answer.bytes;
    answer.count = link->answer.count;
    return !link->answer.failed && tsi_relay_link_send(link, &answer);
}

bool
tsi_relay_link_receive(struct tsi_relay_link *link, struct tsi_relayed *relayed)
{
    drop_frame(link);
    while (link->socket != NULL && tsi_net_receive(link->socket, NULL, &link->frame, 1) == 1) {
        struct tsi_message message;
        link->has_frame = true;
        if (tsi_message_decode(zmq_msg_data(&link->frame), zmq_msg_size(&link->frame),
                               &link->scratch, &message, NULL) == TESS_OK &&
            message.type == TSI_MESSAGE_RELAY && message.epoch == link->epoch &&
            message.peer == link->peer) {
            *relayed = message.relayed;
            return true;
        }
        drop_frame(link);
    }
    return false;
}
