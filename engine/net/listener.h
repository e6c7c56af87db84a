// SPDX-License-Identifier: Apache-2.0
//
// The socket at which a member accepts data connections.

#ifndef TSI_NET_LISTENER_H
#define TSI_NET_LISTENER_H

#include "engine/net/net.h"

// Listens at `address` under the rules of tsi_net_bind(), and writes the actual address to
// `endpoint`. Returns a non-blocking descriptor, or −1.
int tsi_listener_open(const struct tsi_net *net, const char *address,
                      char endpoint[TSI_WIRE_ENDPOINT_MAX], struct tsi_error *error);

// Also removes the file of an ipc socket. Accepts −1.
void tsi_listener_close(int fd, const char *endpoint);

#endif
