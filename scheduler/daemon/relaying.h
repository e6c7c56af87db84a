// SPDX-License-Identifier: Apache-2.0
//
// Connects the relay's state machine (scheduler/relay) to the scheduler's socket.

#ifndef TSI_SCHEDULER_RELAYING_H
#define TSI_SCHEDULER_RELAYING_H

#include "engine/net/outbox.h"
#include "scheduler/relay/relay.h"

struct tsi_loop;
struct tsi_member;

// A member's second connection, over which it sends RELAY and gets answers. All zero: it has none.
struct tsi_relaying_link {
    struct tsi_route route;
    struct tsi_outbox *outbox;
    bool is_logged; // of a client: that its chunks are relayed
};

struct tsi_relaying {
    struct tsi_relay *relay;
    uint64_t moved_ns; // when a request was last passed on
};

bool tsi_relaying_open(struct tsi_loop *loop); // false when memory is out

// Takes a RELAY message from a connection that is not a control connection. Returns false if its
// sender may not send it.
bool tsi_relaying_receive(struct tsi_loop *loop, const struct tsi_route *route,
                          const struct tsi_message *message);

// Ends the circuits of a member that is no longer listed.
void tsi_relaying_leave(struct tsi_loop *loop, const struct tsi_member *member);

void tsi_relaying_turn(struct tsi_relaying *relaying, uint64_t now);
uint64_t tsi_relaying_deadline(const struct tsi_relaying *relaying);

#endif
