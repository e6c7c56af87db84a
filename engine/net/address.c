// SPDX-License-Identifier: Apache-2.0
//
// Names are looked up by the system's resolver. Where several addresses have to be tried, all are
// at once, and the first that takes a connection is it: one that a firewall swallows would
// otherwise keep the others waiting.

#include "engine/net/address.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/net/interface.h"
#include "engine/net/ipc.h"

// Whoever listens is near or answers fast; nobody should wait long for one that is gone.
#define CONNECT_MS 1000

#define PORT_TEXT 8

static bool
is_tcp(const char *address)
{
    return strncmp(address, "tcp://", 6) == 0;
}

bool
tsi_address_has_scheme(const char *text)
{
    const char *colon = strstr(text, "://");
    return colon != NULL && colon != text && memchr(text, '/', (size_t)(colon - text)) == NULL;
}

// Whether `text` is the number of a port; 0 is any for who listens.
static bool
is_port(const char *text)
{
    const size_t count = strlen(text);
    const bool is_number = count >= 1 && count <= 5 && strspn(text, "0123456789") == count;
    return is_number && atoi(text) <= 65535;
}

// Whether `text` is HOST:PORT, and no path.
static bool
is_host_and_port(const char *text)
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || strchr(text, '/') != NULL || !is_port(colon + 1)) {
        return false;
    }
    return text[0] == '[' ? colon[-1] == ']' && colon - text > 2 : strchr(text, ':') == colon;
}

bool
tsi_address_read(const char *text, char *out, size_t bytes)
{
    const bool is_whole = is_tcp(text) || strncmp(text, "ipc://", 6) == 0;
    if (!is_whole && !is_host_and_port(text)) {
        return false;
    }
    const int length = snprintf(out, bytes, "%s%s", is_whole ? "" : "tcp://", text);
    return length >= 0 && (size_t)length < bytes;
}

// Splits "tcp://host:port"; false for anything else.
static bool
split(const char *address, char *host, size_t host_bytes, char *port, size_t port_bytes)
{
    if (!is_tcp(address)) {
        return false;
    }
    const char *start = address + 6;
    const char *colon = strrchr(start, ':');
    if (colon == NULL) {
        return false;
    }
    size_t length = (size_t)(colon - start);
    if (length >= 2 && start[0] == '[' && start[length - 1] == ']') {
        start++;
        length -= 2;
    }
    return snprintf(host, host_bytes, "%.*s", (int)length, start) < (int)host_bytes &&
           snprintf(port, port_bytes, "%s", colon + 1) < (int)port_bytes;
}

void
tsi_address_host(const char *address, char *out, size_t bytes)
{
    char port[PORT_TEXT];
    if (!split(address, out, bytes, port, sizeof port)) {
        out[0] = '\0';
    }
}

void
tsi_address_join(const char *host, const char *port, char *out, size_t bytes)
{
    const bool is_bare = strchr(host, ':') != NULL && host[0] != '[';
    snprintf(out, bytes, is_bare ? "tcp://[%s]:%s" : "tcp://%s:%s", host, port);
}

static bool
has_text(const struct tsi_addresses *all, const char *text)
{
    for (int i = 0; i < all->count; i++) {
        if (strcmp(all->items[i].text, text) == 0) {
            return true;
        }
    }
    return false;
}

static void
add(struct tsi_addresses *all, const struct addrinfo *found, const char *port)
{
    char host[128];
    struct tsi_address *item = &all->items[all->count];
    if (all->count == TSI_ADDRESSES_MAX || !tsi_interface_text(found->ai_addr, host, sizeof host)) {
        return;
    }
    tsi_address_join(host, port, item->text, sizeof item->text);
    if (!has_text(all, item->text)) {
        memcpy(&item->socket, found->ai_addr, found->ai_addrlen);
        item->socket_bytes = found->ai_addrlen;
        all->count++;
    }
}

void
tsi_address_resolve(const char *address, struct tsi_addresses *all)
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    char port[PORT_TEXT];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *results = NULL;
    all->count = 0;
    if (!split(address, host, sizeof host, port, sizeof port) ||
        getaddrinfo(host, port[0] == '*' ? NULL : port, &hints, &results) != 0) {
        return;
    }
    const int families[] = {AF_INET, AF_INET6};
    for (int pass = 0; pass < 4; pass++) {
        for (const struct addrinfo *one = results; one != NULL; one = one->ai_next) {
            if (one->ai_family == families[pass % 2] &&
                tsi_interface_is_loopback(one->ai_addr) == (pass >= 2)) {
                add(all, one, port);
            }
        }
    }
    freeaddrinfo(results);
}

void
tsi_address_resolve_any(const char *address, struct tsi_addresses *all)
{
    struct sockaddr_un local = {.sun_family = AF_UNIX};
    const char *path = tsi_ipc_path(address);
    tsi_address_resolve(address, all);
    if (path != NULL && strlen(path) < sizeof local.sun_path) {
        memcpy(local.sun_path, path, strlen(path));
        memcpy(&all->items[0].socket, &local, sizeof local);
        all->items[0].socket_bytes = sizeof local;
        snprintf(all->items[0].text, sizeof all->items[0].text, "%s", address);
        all->count = 1;
    }
}

// Begins to connect; −1 if that fails at once.
static int
begin_connecting(const struct tsi_address *to)
{
    const int probe =
        socket(to->socket.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP);
    if (probe >= 0 && connect(probe, (const struct sockaddr *)&to->socket, to->socket_bytes) != 0 &&
        errno != EINPROGRESS) {
        close(probe);
        return -1;
    }
    return probe;
}

// The first of these that has connected; −1: none yet. Those that failed are closed.
static int
first_connected(struct pollfd *probes, int count)
{
    for (int i = 0; i < count; i++) {
        int failure = 0;
        socklen_t bytes = sizeof failure;
        if (probes[i].fd < 0 || probes[i].revents == 0) {
            continue;
        }
        if (getsockopt(probes[i].fd, SOL_SOCKET, SO_ERROR, &failure, &bytes) == 0 && failure == 0) {
            return i;
        }
        close(probes[i].fd);
        probes[i].fd = -1;
    }
    return -1;
}

// Which of the addresses takes a connection first; −1 if none does in time. The connection stays
// open in `*fd`, unless that is NULL.
static int
race(const struct tsi_addresses *all, int *fd)
{
    const uint64_t end = tsi_clock_ns() + CONNECT_MS * TSI_MILLISECOND;
    struct pollfd probes[TSI_ADDRESSES_MAX];
    int winner = -1;
    for (int i = 0; i < all->count; i++) {
        probes[i] = (struct pollfd){.fd = begin_connecting(&all->items[i]), .events = POLLOUT};
    }
    for (;;) {
        int open = 0;
        for (int i = 0; i < all->count; i++) {
            open += probes[i].fd >= 0 ? 1 : 0;
        }
        const uint64_t now = tsi_clock_ns();
        if (winner >= 0 || open == 0 || now >= end) {
            break;
        }
        tsi_clock_attend();
        (void)poll(probes, (nfds_t)all->count, tsi_clock_wait_ms(now, end));
        tsi_clock_leave();
        winner = first_connected(probes, all->count);
    }
    for (int i = 0; i < all->count; i++) {
        if (i == winner && fd != NULL) {
            *fd = probes[i].fd;
        } else if (probes[i].fd >= 0) {
            close(probes[i].fd);
        }
    }
    return winner;
}

bool
tsi_address_is_live(const char *address)
{
    struct tsi_addresses all;
    tsi_address_resolve(address, &all);
    return race(&all, NULL) >= 0;
}

int
tsi_address_connect(const char *address)
{
    struct tsi_addresses all;
    int fd = -1;
    tsi_address_resolve(address, &all);
    (void)race(&all, &fd);
    return fd;
}

void
tsi_address_reach(const char *address, char *out, size_t bytes)
{
    struct tsi_addresses all;
    tsi_address_resolve(address, &all);
    const int found = all.count > 1 ? race(&all, NULL) : -1;
    snprintf(out, bytes, "%s", found >= 0 ? all.items[found].text : address);
}

bool
tsi_address_is_same(const char *one, const char *other)
{
    struct tsi_addresses first;
    struct tsi_addresses second;
    if (!is_tcp(one) || !is_tcp(other) || strcmp(strrchr(one, ':'), strrchr(other, ':')) != 0) {
        return false;
    }
    tsi_address_resolve(one, &first);
    tsi_address_resolve(other, &second);
    for (int i = 0; i < second.count; i++) {
        if (has_text(&first, second.items[i].text)) {
            return true;
        }
    }
    return false;
}

static bool
is_here(const char *address)
{
    struct tsi_addresses all;
    tsi_address_resolve(address, &all);
    return all.count > 0 && tsi_interface_has((const struct sockaddr *)&all.items[0].socket);
}

bool
tsi_address_is_here_too(const char *one, const char *other)
{
    return is_tcp(one) && is_tcp(other) && strcmp(strrchr(one, ':'), strrchr(other, ':')) == 0 &&
           is_here(one) && is_here(other);
}

void
tsi_address_towards(const char *address, char *out, size_t bytes)
{
    struct tsi_addresses all;
    bool found = false;
    tsi_address_resolve(address, &all);
    for (int i = 0; i < all.count && !found; i++) {
        struct sockaddr_storage local = {0};
        socklen_t length = sizeof local;
        const int probe = socket(all.items[i].socket.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        // Connecting a datagram socket only looks the route up.
        found = probe >= 0 &&
                connect(probe, (const struct sockaddr *)&all.items[i].socket,
                        all.items[i].socket_bytes) == 0 &&
                getsockname(probe, (struct sockaddr *)&local, &length) == 0 &&
                tsi_interface_text((const struct sockaddr *)&local, out, bytes);
        if (probe >= 0) {
            close(probe);
        }
    }
    if (!found) {
        snprintf(out, bytes, "127.0.0.1");
    }
}
