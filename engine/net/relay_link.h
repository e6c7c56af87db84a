// SPDX-License-Identifier: Apache-2.0
//
// A member's second connection to the scheduler, which carries relayed chunks. It is separate so
// that control messages never wait behind chunks, and it is opened when it is first needed.

#ifndef TSI_NET_RELAY_LINK_H
#define TSI_NET_RELAY_LINK_H

#include "engine/net/outbox.h"
#include "engine/net/stream.h"
#include "scheduler/wire/cursor.h"

// All zero is the link of a process that is not a member.
struct tsi_relay_link {
    struct tsi_net *net;
    const struct tsi_connection *scheduler;
    uint32_t peer; // of this member
    uint32_t epoch;
    uint32_t circuits; // the highest number that one has had
    void *socket;      // NULL until it is needed
    struct tsi_outbox *outbox;
    struct tsi_put answer;
    struct tsi_wire_buf out;
    struct tsi_arena scratch;
    zmq_msg_t frame; // that was received last
    bool has_frame;
};

void tsi_relay_link_fini(struct tsi_relay_link *link);

// Opens the connection if necessary. Returns false with errno set if that fails.
bool tsi_relay_link_open(struct tsi_relay_link *link);

// Returns false if the connection cannot be opened or memory is out.
bool tsi_relay_link_send(struct tsi_relay_link *link, const struct tsi_relayed *relayed);

// Whether so little waits to be sent that another answer may follow.
bool tsi_relay_link_has_room(const struct tsi_relay_link *link);

// Sends `frame` as the answer to `ask`.
bool tsi_relay_link_answer(struct tsi_relay_link *link, const struct tsi_relayed *ask,
                           const struct tsi_frame *frame);

// Takes the next message, which is valid until the next call. Returns false if there is none.
bool tsi_relay_link_receive(struct tsi_relay_link *link, struct tsi_relayed *relayed);

#endif
