// SPDX-License-Identifier: Apache-2.0
//
// How a fetcher's requests reach one peer: over a stream, or through the scheduler's relay.
// fetcher_route.c decides between the two.

#ifndef TSI_NET_ROUTE_H
#define TSI_NET_ROUTE_H

#include "engine/net/relay_link.h"

// Added to a peer's number in the events of its stream, which tells them from those of its lender.
#define TSI_ROUTE_TAG ((uint64_t)1 << 32)

// What all routes of a fetcher share.
struct tsi_routes {
    struct tsi_net *net;
    int events;
    size_t streams; // that are open
    struct tsi_wire_buf out;
};

struct tsi_route_to {
    struct tsi_routes *routes;
    uint32_t peer;
    char endpoint[TSI_WIRE_ENDPOINT_MAX];
    char *name; // as in "worker w1"; may be NULL
    bool may_relay;
    bool is_silent;            // the scheduler does not hear the peer either
    bool is_relayed;           // then `stream` is only an attempt to get a direct connection
    uint32_t circuit;          // 0: none has been opened
    struct tsi_stream *stream; // may have ended
    bool is_greeted;           // the right peer has answered on the stream
    uint64_t opened_ns;        // when the last stream was opened
    unsigned attempts;         // that were not greeted; they take the peer's addresses in turn
    int failure;               // why the last stream ended; 0: it got no answer
};

void tsi_route_init(struct tsi_route_to *route, struct tsi_routes *routes, uint32_t peer,
                    const char *endpoint);
void tsi_route_fini(struct tsi_route_to *route);

// Opens a stream, and sends the probe whose answer greets it. Returns false when memory is out.
bool tsi_route_connect(struct tsi_route_to *route, uint64_t now_ns);
void tsi_route_close_stream(struct tsi_route_to *route);
void tsi_route_close_circuit(struct tsi_route_to *route);

// Whether the stream has ended.
bool tsi_route_is_broken(const struct tsi_route_to *route);

// Queues a GET. `excerpt` may be NULL. Returns false if that cannot be done now.
bool tsi_route_ask(struct tsi_route_to *route, tsi_key key,
                   const struct tsi_excerpt_request *excerpt, uint64_t offset, uint64_t length);

// Says why there is no direct connection. It names both ends, for whoever keeps a firewall.
void tsi_route_describe(const struct tsi_route_to *route, char *out, size_t bytes);

#endif
