// SPDX-License-Identifier: Apache-2.0
//
// A request on a stream that has ended, or on a circuit that cannot be opened, counts as sent. Its
// answer never comes, and the fetcher gives the peer up as it would any silent one.

#include "engine/net/route.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/descriptors.h"
#include "engine/base/memory.h"
#include "engine/net/transfer.h"

void
tsi_route_init(struct tsi_route_to *route, struct tsi_routes *routes, uint32_t peer,
               const char *endpoint)
{
    *route = (struct tsi_route_to){.routes = routes, .peer = peer};
    snprintf(route->endpoint, sizeof route->endpoint, "%s", endpoint);
}

void
tsi_route_fini(struct tsi_route_to *route)
{
    tsi_route_close_stream(route);
    tsi_free(route->name);
}

static bool
ask_stream(struct tsi_route_to *route, const struct tsi_message *get)
{
    struct tsi_wire_buf *out = &route->routes->out;
    if (route->stream == NULL) {
        return false;
    }
    if (!tsi_stream_has_room(route->stream)) {
        (void)tsi_stream_flush(route->stream);
    }
    if (!tsi_stream_has_room(route->stream) || !tsi_message_encode(get, out)) {
        return false;
    }
    tsi_stream_send(route->stream,
                    &(struct tsi_frame){.head = out->bytes, .head_bytes = out->count});
    return true;
}

bool
tsi_route_connect(struct tsi_route_to *route, uint64_t now_ns)
{
    struct tsi_addresses all;
    struct tsi_stream_settings settings = {.events = route->routes->events,
                                           .tag = TSI_ROUTE_TAG + route->peer,
                                           .frame_bytes_max =
                                               TSI_WIRE_RELAYED_MAX + TSI_WIRE_RELAYED_HEAD};
    const struct tsi_address nowhere = {.socket_bytes = 0};
    const struct tsi_address *to = &nowhere;
    if (tsi_net_tls(route->routes->net, route->endpoint, &settings.tls, NULL) == TESS_OK) {
        tsi_address_resolve_any(route->endpoint, &all);
        to = all.count > 0 ? &all.items[route->attempts % (unsigned)all.count] : to;
    }
    route->stream = tsi_stream_connect(to, &settings);
    if (route->stream == NULL) {
        return false;
    }
    route->routes->streams++;
    route->is_greeted = false;
    route->opened_ns = now_ns;
    if (!ask_stream(
            route, &(struct tsi_message){.type = TSI_MESSAGE_GET, .get.key = TSI_TRANSFER_PROBE})) {
        tsi_stream_end(route->stream, ENOMEM);
    }
    return true;
}

void
tsi_route_close_stream(struct tsi_route_to *route)
{
    if (route->stream != NULL) {
        route->failure = tsi_stream_failure(route->stream);
        route->attempts += route->is_greeted ? 0 : 1;
        route->routes->streams--;
        tsi_stream_close(route->stream);
    }
    route->stream = NULL;
    route->is_greeted = false;
}

void
tsi_route_close_circuit(struct tsi_route_to *route)
{
    const struct tsi_relayed close = {
        .kind = TSI_RELAYED_CLOSE, .other = route->peer, .circuit = route->circuit};
    if (route->circuit != 0) {
        (void)tsi_relay_link_send(tsi_net_relay_link(route->routes->net), &close);
        route->circuit = 0;
    }
}

bool
tsi_route_is_broken(const struct tsi_route_to *route)
{
    return route->stream != NULL && tsi_stream_failure(route->stream) != 0;
}

bool
tsi_route_ask(struct tsi_route_to *route, tsi_key key, const struct tsi_excerpt_request *excerpt,
              uint64_t offset, uint64_t length)
{
    if (!route->is_relayed) {
        return ask_stream(route, &(struct tsi_message){.type = TSI_MESSAGE_GET,
                                                       .get = {key, offset, length, excerpt}});
    }
    struct tsi_relay_link *link = tsi_net_relay_link(route->routes->net);
    if (!tsi_relay_link_open(link)) {
        route->failure = errno;
        return true;
    }
    route->circuit = route->circuit != 0 ? route->circuit : ++link->circuits;
    const struct tsi_relayed ask = {.kind = TSI_RELAYED_ASK,
                                    .other = route->peer,
                                    .circuit = route->circuit,
                                    .key = key,
                                    .offset = offset,
                                    .length = (uint32_t)length,
                                    .excerpt = excerpt};
    return tsi_relay_link_send(link, &ask);
}

static const char *
cause_of(const struct tsi_route_to *route, int failure)
{
    switch (failure) {
    case 0:
    case ETIMEDOUT:
        if (route->stream != NULL && tsi_stream_is_acknowledged(route->stream)) {
            return "its host accepts the connection, so the process may be stopped or overloaded";
        }
        return "does a firewall keep that port closed?";
    case ECONNREFUSED:
        return "the connection is refused, by a firewall or because nothing listens there";
    case EPIPE:
    case ECONNRESET:
        return "each connection is closed from the other side";
    case ENXIO:
        return "its address cannot be resolved";
    case EKEYREJECTED:
        return "the program there does not have the keys of this cluster";
    case EBADMSG:
    case EMSGSIZE:
        return "what arrives is damaged, or comes from another kind of program";
    case EADDRINUSE:
        return "from here, that address leads to another process";
    default:
        return NULL;
    }
}

static void
name_this_end(const struct tsi_route_to *route, char here[TSI_WIRE_ENDPOINT_MAX])
{
    tsi_address_towards(route->endpoint, here, TSI_WIRE_ENDPOINT_MAX);
    // That is the loopback address where there is no way at all.
    if (strncmp(here, "127.", 4) == 0 && strncmp(route->endpoint, "tcp://127.", 10) != 0) {
        (void)gethostname(here, TSI_WIRE_ENDPOINT_MAX - 1);
        here[TSI_WIRE_ENDPOINT_MAX - 1] = '\0';
    }
}

void
tsi_route_describe(const struct tsi_route_to *route, char *out, size_t bytes)
{
    char here[TSI_WIRE_ENDPOINT_MAX];
    char other[128];
    const int failure =
        tsi_route_is_broken(route) ? tsi_stream_failure(route->stream) : route->failure;
    const char *cause = cause_of(route, failure);
    const char *name = route->name != NULL ? route->name : "the peer";
    tsi_descriptors_describe(failure, other, sizeof other);
    if (failure == EMFILE || failure == ENFILE || failure == ENOMEM) {
        snprintf(out, bytes, "no connection can be opened to %s at %s: %s", name, route->endpoint,
                 other);
        return;
    }
    name_this_end(route, here);
    snprintf(out, bytes, "%s gets no answer from %s at %s: %s", here, name, route->endpoint,
             cause != NULL ? cause : other);
}
