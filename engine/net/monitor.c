// SPDX-License-Identifier: Apache-2.0
//
// What libzmq tells of a socket's connections.
//
// Whether keys fit is seen in the handshake. A server says why it ends one: for its authenticator,
// or since it cannot read what was sent, which is how another key than its own looks. To whom does
// not come with that, but with the end of the connection, which follows at once and has its
// descriptor, and with its beginning, when the system still knows the other end. A client whose
// server cannot read it sees no reason, only that the connection ended while both were still
// shaking hands.

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "engine/base/descriptors.h"
#include "engine/net/interface.h"
#include "engine/net/net.h"

#define FAILURES                                                                                   \
    (ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL |                  \
     ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)

struct event {
    uint16_t number;
    uint32_t value;
};

void *
tsi_net_monitor(struct tsi_net *net, void *socket, struct tsi_error *error)
{
    static atomic_uint counter;
    char address[64];
    snprintf(address, sizeof address, "inproc://monitor-%u", atomic_fetch_add(&counter, 1));
    void *monitor = NULL;
    const int events =
        ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_ACCEPT_FAILED | FAILURES;
    if (zmq_socket_monitor(socket, address, events) == 0) {
        monitor = tsi_net_pair(net);
    }
    if (monitor == NULL || zmq_connect(monitor, address) != 0) {
        char why[128];
        const int failure = errno;
        tsi_descriptors_describe(failure, why, sizeof why);
        tsi_error_set(error, failure == ENOMEM ? TESS_ENOMEM : TESS_ECONNECT,
                      "cannot watch connections: %s", why);
        tsi_net_unwatch(socket, monitor);
        return NULL;
    }
    return monitor;
}

void
tsi_net_unwatch(void *socket, void *monitor)
{
    if (socket != NULL) {
        zmq_socket_monitor(socket, NULL, 0);
    }
    tsi_net_close(monitor, 0);
}

static bool
next_event(void *monitor, struct event *event)
{
    zmq_msg_t frames[2];
    const int count = tsi_net_receive(monitor, NULL, frames, 2);
    *event = (struct event){0, 0};
    if (count > 0 && zmq_msg_size(&frames[0]) == sizeof event->number + sizeof event->value) {
        const unsigned char *bytes = zmq_msg_data(&frames[0]);
        memcpy(&event->number, bytes, sizeof event->number);
        memcpy(&event->value, bytes + sizeof event->number, sizeof event->value);
    }
    tsi_net_close_frames(frames, count);
    return count > 0;
}

static void
note_guest(struct tsi_net_guests *guests, int file)
{
    struct sockaddr_storage other = {0};
    socklen_t bytes = sizeof other;
    const size_t place = (size_t)file % TSI_NET_GUESTS_MAX;
    guests->items[place].file = file;
    if (getpeername(file, (struct sockaddr *)&other, &bytes) != 0 ||
        !tsi_interface_text((const struct sockaddr *)&other, guests->items[place].host,
                            TSI_NET_HOST_TEXT)) {
        guests->items[place].host[0] = '\0';
    }
}

// What an event says of a socket that listens.
static enum tsi_net_news
hear_guest(const struct event *event, struct tsi_net_guests *guests, char host[TSI_NET_HOST_TEXT])
{
    const int file = (int)event->value;
    const size_t place = (size_t)file % TSI_NET_GUESTS_MAX;
    switch (event->number) {
    case ZMQ_EVENT_ACCEPTED:
        note_guest(guests, file);
        return TSI_NET_QUIET;
    case ZMQ_EVENT_ACCEPT_FAILED:
        return event->value == EMFILE ? TSI_NET_FULL : TSI_NET_QUIET;
    case ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL:
    case ZMQ_EVENT_HANDSHAKE_FAILED_AUTH:
        guests->is_refused = true;
        return TSI_NET_QUIET;
    case ZMQ_EVENT_DISCONNECTED:
        break;
    default: // one that ends before it has said anything only looked whether somebody is there
        return TSI_NET_QUIET;
    }
    if (!guests->is_refused) {
        return TSI_NET_BROKE;
    }
    guests->is_refused = false;
    snprintf(host, TSI_NET_HOST_TEXT, "%s",
             guests->items[place].file == file ? guests->items[place].host : "");
    return TSI_NET_REFUSED;
}

enum tsi_net_news
tsi_net_next_guest(void *monitor, struct tsi_net_guests *guests, char host[TSI_NET_HOST_TEXT])
{
    struct event event;
    enum tsi_net_news news = TSI_NET_QUIET;
    while (news == TSI_NET_QUIET && next_event(monitor, &event)) {
        news = hear_guest(&event, guests, host);
    }
    return news;
}

bool
tsi_net_broke(void *monitor, int *refusals)
{
    struct event event;
    bool broke = false;
    while (next_event(monitor, &event)) {
        broke = broke || event.number == ZMQ_EVENT_DISCONNECTED;
        if (refusals != NULL && (event.number & FAILURES) != 0) {
            const bool is_sure = event.number != ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL;
            *refusals += is_sure ? TSI_NET_REFUSALS_SURE : 1;
        }
    }
    return broke;
}
