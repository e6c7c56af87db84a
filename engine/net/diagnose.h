// SPDX-License-Identifier: Apache-2.0
//
// Finds out why a scheduler has not welcomed this process. libzmq cannot tell: a scheduler that
// rejects the keys and a tunnel without a far end both just close the connection.

#ifndef TSI_NET_DIAGNOSE_H
#define TSI_NET_DIAGNOSE_H

#include "engine/net/connection.h"

// Connects to the scheduler's address, which takes at most two seconds, and writes the cause as a
// sentence. `was_refused` says that earlier connections were closed during their handshake. Returns
// true if a scheduler is there and rejects the keys.
bool tsi_diagnose(const struct tsi_connection *connection, bool was_refused, char *out,
                  size_t bytes);

#endif
