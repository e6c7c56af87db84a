// SPDX-License-Identifier: Apache-2.0
//
// The server and the fetcher each gather their sockets in one epoll descriptor.

#include "engine/net/poll.h"

int
tsi_poll_chunks(const struct tsi_server *server, const struct tsi_fetcher *fetcher,
                zmq_pollitem_t *items)
{
    items[0] = (zmq_pollitem_t){.fd = tsi_server_fd(server), .events = ZMQ_POLLIN};
    items[1] = (zmq_pollitem_t){.fd = tsi_fetcher_fd(fetcher), .events = ZMQ_POLLIN};
    items[2] = (zmq_pollitem_t){.socket = tsi_fetcher_socket(fetcher), .events = ZMQ_POLLIN};
    return items[2].socket != NULL ? 3 : 2;
}

uint64_t
tsi_poll_deadline(const struct tsi_server *server, const struct tsi_fetcher *fetcher,
                  uint64_t until)
{
    const uint64_t fetches = tsi_fetcher_deadline(fetcher);
    const uint64_t answers = tsi_server_deadline(server);
    until = fetches < until ? fetches : until;
    return answers < until ? answers : until;
}

void
tsi_poll_relayed(struct tsi_server *server, struct tsi_fetcher *fetcher,
                 const struct tsi_relayed *relayed)
{
    if (relayed->kind == TSI_RELAYED_BROKEN) {
        tsi_fetcher_relayed(fetcher, relayed);
    } else {
        tsi_server_relayed(server, relayed);
    }
}
