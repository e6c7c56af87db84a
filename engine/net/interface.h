// SPDX-License-Identifier: Apache-2.0
//
// The network interfaces of this machine and their addresses.

#ifndef TSI_NET_INTERFACE_H
#define TSI_NET_INTERFACE_H

#include <stddef.h>
#include <sys/socket.h>

#include "engine/base/error.h"

// The address of network interface `name`, IPv4 if it has one, as text.
tess_status tsi_interface_address(const char *name, char *out, size_t bytes,
                                  struct tsi_error *error);

// Where other hosts reach this one, as text: the address of the first interface that is up and goes
// somewhere, IPv4 if it has one and else, unless `only_ipv4`, IPv6. Returns how many such addresses
// there are; 0 if nobody else can reach it.
int tsi_interface_reachable(bool only_ipv4, char *out, size_t bytes);

// Whether the address is one of this machine's.
bool tsi_interface_has(const struct sockaddr *address);

// Whether the address means whatever machine uses it.
bool tsi_interface_is_loopback(const struct sockaddr *address);

// The host of an address of the internet as a number; false if it is none, or longer than fits.
bool tsi_interface_text(const struct sockaddr *address, char *out, size_t bytes);

#endif
