// SPDX-License-Identifier: Apache-2.0
//
// Addresses as people write them, and the hosts that names in them stand for. A name may stand for
// several hosts' ends, such as localhost for 127.0.0.1 and ::1, and a socket be at one of them
// only: so all are tried.

#ifndef TSI_NET_ADDRESS_H
#define TSI_NET_ADDRESS_H

#include <stddef.h>
#include <sys/socket.h>

#include "scheduler/wire/message.h"

#define TSI_ADDRESSES_MAX 8

struct tsi_address {
    struct sockaddr_storage socket; // without a port if that is "*"
    socklen_t socket_bytes;
    char text[TSI_WIRE_ENDPOINT_MAX]; // "tcp://number:port"
};

struct tsi_addresses {
    struct tsi_address items[TSI_ADDRESSES_MAX];
    int count;
};

// What `text` means as an address: "tcp://…" and "ipc://…" are one, and HOST:PORT with the port as
// a number (an IPv6 host in brackets) is one of tcp. False if it is none, or longer than fits.
bool tsi_address_read(const char *text, char *out, size_t bytes);

// Whether `text` begins with a scheme, as in "tls://host:port".
bool tsi_address_has_scheme(const char *text);

// The host of "tcp://host:port" without brackets, "" for other addresses.
void tsi_address_host(const char *address, char *out, size_t bytes);

// All that the host of "tcp://host:port" stands for, those that other hosts may reach first, IPv4
// before IPv6. None for other addresses and for names that nobody knows.
void tsi_address_resolve(const char *address, struct tsi_addresses *all);

// The same, but an ipc address gives its Unix socket.
void tsi_address_resolve_any(const char *address, struct tsi_addresses *all);

// Writes "tcp://host:port", with brackets around an IPv6 number.
void tsi_address_join(const char *host, const char *port, char *out, size_t bytes);

// Whether somebody takes connections at the address.
bool tsi_address_is_live(const char *address);

// Returns a non-blocking socket that is connected to the tcp address, or −1 after at most a second.
int tsi_address_connect(const char *address);

// Where to connect to: the one of several addresses at which somebody takes connections now. A name
// for which there is only one, and one at which nobody is, stays.
void tsi_address_reach(const char *address, char *out, size_t bytes);

// Whether two tcp addresses are of the same port, and of the same host or both of this one.
bool tsi_address_is_same(const char *one, const char *other);
bool tsi_address_is_here_too(const char *one, const char *other);

// The address from which this machine would reach "tcp://host:port", as text: where others on the
// way can answer. "127.0.0.1" where that is unknown.
void tsi_address_towards(const char *address, char *out, size_t bytes);

#endif
