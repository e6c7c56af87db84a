// SPDX-License-Identifier: Apache-2.0
//
// The connection of a guest: one who has the cluster's keys and neither holds nor fetches chunks.
// Guests ask what the cluster does, call tasks, and run them. The connection is made, and made anew
// with each scheduler, while its one thread waits.

#ifndef TSI_NET_GUEST_H
#define TSI_NET_GUEST_H

#include "engine/net/net.h"
#include "scheduler/wire/cursor.h"

// The first four fields are the user's and must stay valid; all others are zero at first.
struct tsi_guest {
    const char *place; // as for tsi_connection_find()
    bool insecure;
    bool refuses_insecure; // it joins no scheduler that was started with --insecure
    const char *name;      // for people; may be NULL

    uint32_t peer;          // 0 while it has no scheduler
    struct tsi_error error; // why that is
    struct tsi_connection connection;
    struct tsi_net *net;
    void *socket;
    void *monitor;
    bool is_broken;
    int refusals;
    uint64_t heartbeat_ns;
    uint64_t due_ns; // of the next sign of life, or the next look for a scheduler
    uint64_t heard_ns;
    uint64_t next_look_ns; // for the successor of an unresponsive scheduler
    zmq_msg_t frames[TSI_NET_FRAMES_MAX];
    int frame_count;
    int frames_taken;
    struct tsi_arena scratch;
    struct tsi_wire_buf out;
};

void tsi_guest_fini(struct tsi_guest *guest);

// Keeps the connection up, and waits for a message or for `fd` (−1: none), until `until_ns` at
// most. It may return sooner. True if `fd` can be read.
bool tsi_guest_wait(struct tsi_guest *guest, int fd, uint64_t until_ns);

// Whether it has no scheduler, or one that is unresponsive.
bool tsi_guest_is_alone(const struct tsi_guest *guest, uint64_t now);

// The next message that has come, valid until the next call; false if there is none. After a
// WELCOME the scheduler knows nothing of what the guest said before.
bool tsi_guest_next(struct tsi_guest *guest, struct tsi_message *message);

// Does nothing without a scheduler. If the message cannot be sent, the connection is made anew.
void tsi_guest_send(struct tsi_guest *guest, struct tsi_message *message);

// Asks, and makes `answer` what the scheduler says; a zero follows it that is not counted. Fails
// as the scheduler says, and with TESS_ECONNECT after `timeout_ns`.
tess_status tsi_guest_ask(struct tsi_guest *guest, struct tsi_question question,
                          uint64_t timeout_ns, struct tsi_put *answer, struct tsi_error *error);

#endif
