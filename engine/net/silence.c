// SPDX-License-Identifier: Apache-2.0
//
// A scheduler that is silent on an open connection is most likely stopped, and continues with all
// its state. Leaving it would lose the chunks of the cluster, so a member stays unless another
// scheduler has taken its place. The death of a scheduler or its host ends the connection.

#include "engine/net/silence.h"

#include <string.h>

#define LOOK_NS TSI_SECOND

// A relay may keep a connection open although its other end is gone.
#define PATIENCE_NS (900 * TSI_SECOND)

bool
tsi_silence_is_final(struct tsi_silence silence, uint64_t now, uint64_t *next_look_ns)
{
    struct tsi_connection found;
    if (now > silence.since_ns + PATIENCE_NS) {
        return true;
    }
    if (now < *next_look_ns) {
        return false;
    }
    *next_look_ns = now + LOOK_NS;
    const bool is_replaced =
        tsi_connection_find(silence.place, silence.insecure, 0, NULL, &found, NULL) == TESS_OK &&
        (found.epoch > silence.connection->epoch ||
         strcmp(found.address, silence.connection->address) != 0);
    explicit_bzero(&found, sizeof found);
    return is_replaced;
}
