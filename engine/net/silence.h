// SPDX-License-Identifier: Apache-2.0
//
// What a member does about a scheduler that has welcomed it and is silent now.

#ifndef TSI_NET_SILENCE_H
#define TSI_NET_SILENCE_H

#include "engine/base/clock.h"
#include "engine/net/connection.h"

// A scheduler sends a heartbeat every second. One that is silent for this long is *unresponsive*.
#define TSI_SILENCE_NS (15 * TSI_SECOND)

struct tsi_silence {
    const char *place; // as for tsi_connection_find()
    bool insecure;
    const struct tsi_connection *connection; // with the epoch of the scheduler's welcome
    uint64_t since_ns;                       // when the scheduler became unresponsive
};

// Whether the member should leave an unresponsive scheduler. The connection file is read no earlier
// than `*next_look_ns`, which is then advanced.
bool tsi_silence_is_final(struct tsi_silence silence, uint64_t now, uint64_t *next_look_ns);

#endif
