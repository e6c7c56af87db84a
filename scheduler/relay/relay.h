// SPDX-License-Identifier: Apache-2.0
//
// The scheduler's relay for chunks, as a state machine without I/O.
//
// A *reader* asks a *server* for segments over a *circuit*. The relay passes a request on only when
// it has set aside memory for the answer, and that memory is free again once the answer has left
// the scheduler. Its memory is therefore bounded, however slowly the readers take their answers.

#ifndef TSI_RELAY_RELAY_H
#define TSI_RELAY_RELAY_H

#include "scheduler/wire/message.h"

struct tsi_relay;

struct tsi_relay_config {
    // Answers may take so much in all, and for one reader. A reader that has nothing under way gets
    // one answer in any case, so that stalled readers cannot stop the others.
    uint64_t bytes_max;
    uint64_t reader_bytes_max;
    size_t waiting_max; // requests of one circuit; with more, it is broken

    void *context;
    // Sends a message to a member. It must not call the relay.
    void (*send)(void *context, uint32_t peer, const struct tsi_relayed *relayed);
    // The bytes of answers that were sent to a member and are still in this process.
    uint64_t (*queued)(void *context, uint32_t peer);
};

struct tsi_relay *tsi_relay_new(const struct tsi_relay_config *config); // NULL: memory is out
void tsi_relay_free(struct tsi_relay *relay);                           // accepts NULL

// Takes a message of the member `peer`. The caller has checked that `relayed->other` is a member.
void tsi_relay_receive(struct tsi_relay *relay, uint32_t peer, const struct tsi_relayed *relayed);

// Ends all circuits from and to `peer`, because it has left or its messages may have been lost.
void tsi_relay_drop(struct tsi_relay *relay, uint32_t peer);

// Passes on the requests for which there is memory now, and returns whether there were any.
bool tsi_relay_turn(struct tsi_relay *relay);

struct tsi_relay_stats {
    size_t circuits;
    size_t waiting;         // requests
    uint64_t granted_bytes; // set aside for answers that have not arrived
    uint64_t relayed_bytes; // of all answers so far
};

struct tsi_relay_stats tsi_relay_stats(const struct tsi_relay *relay);

#endif
