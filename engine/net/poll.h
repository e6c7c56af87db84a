// SPDX-License-Identifier: Apache-2.0
//
// What workers and clients wait for alike: those who ask for chunks, and those who send some.

#ifndef TSI_NET_POLL_H
#define TSI_NET_POLL_H

#include <zmq.h>

#include "engine/net/transfer.h"

enum { TSI_POLL_CHUNKS_MAX = 3 };

// Fills in what to wait for, TSI_POLL_CHUNKS_MAX items at most, and returns how many there are.
int tsi_poll_chunks(const struct tsi_server *server, const struct tsi_fetcher *fetcher,
                    zmq_pollitem_t *items);

// When one of them wants its turn without anything to read; `until` if that is earlier.
uint64_t tsi_poll_deadline(const struct tsi_server *server, const struct tsi_fetcher *fetcher,
                           uint64_t until);

// Hands a RELAY message of the control connection to the one that it is for.
void tsi_poll_relayed(struct tsi_server *server, struct tsi_fetcher *fetcher,
                      const struct tsi_relayed *relayed);

#endif
