// SPDX-License-Identifier: Apache-2.0
//
// The host of a tcp address may be a number, a name, an interface, or "*" for all interfaces.

#include "engine/net/listener.h"

#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/descriptors.h"
#include "engine/net/address.h"
#include "engine/net/interface.h"
#include "engine/net/ipc.h"

static void
resolve(const char *address, struct tsi_addresses *all)
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    char number[TSI_NET_HOST_TEXT] = "0.0.0.0";
    char numeric[TSI_WIRE_ENDPOINT_MAX];
    tsi_address_host(address, host, sizeof host);
    if (strcmp(host, "*") == 0 ||
        (if_nametoindex(host) != 0 &&
         tsi_interface_address(host, number, sizeof number, NULL) == TESS_OK)) {
        tsi_address_join(number, strrchr(address, ':') + 1, numeric, sizeof numeric);
        address = numeric;
    }
    tsi_address_resolve_any(address, all);
}

// Returns −1 with errno set on failure.
static int
listen_at(const struct tsi_address *at)
{
    const int yes = 1;
    const int fd = socket(at->socket.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0 ||
                    bind(fd, (const struct sockaddr *)&at->socket, at->socket_bytes) != 0 ||
                    listen(fd, TSI_NET_BACKLOG) != 0)) {
        const int failure = errno;
        close(fd);
        errno = failure;
        return -1;
    }
    return fd;
}

static void
name_port(int fd, char endpoint[TSI_WIRE_ENDPOINT_MAX])
{
    union {
        struct sockaddr any;
        struct sockaddr_in four;
        struct sockaddr_in6 six;
    } bound = {0};
    socklen_t bytes = sizeof bound;
    char host[TSI_NET_HOST_TEXT];
    char port[8];
    if (getsockname(fd, &bound.any, &bytes) == 0 &&
        tsi_interface_text(&bound.any, host, sizeof host)) {
        snprintf(port, sizeof port, "%d",
                 ntohs(bound.any.sa_family == AF_INET ? bound.four.sin_port : bound.six.sin6_port));
        tsi_address_join(host, port, endpoint, TSI_WIRE_ENDPOINT_MAX);
    }
}

int
tsi_listener_open(const struct tsi_net *net, const char *address,
                  char endpoint[TSI_WIRE_ENDPOINT_MAX], struct tsi_error *error)
{
    char why[128] = "no such host or interface";
    struct tsi_addresses all;
    const char *path = tsi_ipc_path(address);
    if (tsi_net_check_address(net, address, error) != TESS_OK) {
        return -1;
    }
    resolve(address, &all);
    if (path != NULL) {
        unlink(path); // nobody listens there
        tsi_descriptors_describe(ENAMETOOLONG, why, sizeof why);
    }
    // The first address of a name may be that of another machine.
    int failure = EADDRNOTAVAIL;
    for (int i = 0; i < all.count && failure == EADDRNOTAVAIL; i++) {
        const int fd = listen_at(&all.items[i]);
        if (fd >= 0) {
            snprintf(endpoint, TSI_WIRE_ENDPOINT_MAX, "%s", all.items[i].text);
            name_port(fd, endpoint);
            return fd;
        }
        failure = errno;
        tsi_descriptors_describe(failure, why, sizeof why);
    }
    tsi_error_set(error, TESS_ECONNECT, "cannot listen at %s: %s", address, why);
    return -1;
}

// A forked child may have the socket too, and would keep its port open.
void
tsi_listener_close(int fd, const char *endpoint)
{
    if (fd < 0) {
        return;
    }
    if (tsi_ipc_path(endpoint) != NULL) {
        unlink(tsi_ipc_path(endpoint));
    }
    (void)shutdown(fd, SHUT_RDWR);
    close(fd);
}
