// SPDX-License-Identifier: Apache-2.0
//
// One thread with one poll() serves all cables. Bytes wait in pieces, each with the moment at which
// it is due. After it woke the thread sleeps for a moment, so that what comes and goes close to
// each other does so together: else it would take the processors from those whom it serves. A cable
// has room for what a fast network has under way, so it delays and does not slow down. Connections
// of this process come here by the linker's --wrap.

#include "bench/bench_cable.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zmq.h>

#include "bench/bench.h"

enum { ENDS_MAX = 256, PIECE_BYTES = 65536, ROOM_BYTES = 64 << 20 };

struct piece {
    struct piece *next;
    double due;
    size_t at;
    size_t count;
    unsigned char bytes[PIECE_BYTES];
};

// What comes from a socket and goes to its twin.
struct end {
    int socket; // −1: free
    int twin;
    struct piece *first;
    struct piece *last;
    size_t bytes;
    bool is_over; // nothing more comes from it
};

struct cable {
    int listener;
    int port;
    int target;
};

static bool is_laid;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; // of the next two
static struct cable cables[ENDS_MAX];
static int cable_count;
static struct end ends[ENDS_MAX];
// Pieces that are free again: to get fresh pages costs more than what is done with them.
static struct piece *spare;

int __real_zmq_connect(void *socket, const char *address);
// Shared libraries that call the function are led here as well, so it cannot be hidden.
__attribute__((visibility("default"))) int __wrap_zmq_connect(void *socket, const char *address);

static struct sockaddr_in
place_of(int port)
{
    return (struct sockaddr_in){.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)port),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int
find_free(int from)
{
    while (from < ENDS_MAX && ends[from].socket >= 0) {
        from++;
    }
    return from;
}

static void
accept_one(const struct cable *cable)
{
    const struct sockaddr_in target = place_of(cable->target);
    const int at_once = 1; // the system would keep small pieces back for another 40 ms
    const int a = find_free(0);
    const int b = find_free(a + 1);
    const int near = accept4(cable->listener, NULL, NULL, SOCK_CLOEXEC);
    const int far = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (near < 0 || far < 0 || b >= ENDS_MAX ||
        connect(far, (const struct sockaddr *)&target, sizeof target) != 0) {
        close(near);
        close(far);
        return;
    }
    setsockopt(near, IPPROTO_TCP, TCP_NODELAY, &at_once, sizeof at_once);
    setsockopt(far, IPPROTO_TCP, TCP_NODELAY, &at_once, sizeof at_once);
    ends[a] = (struct end){.socket = near, .twin = b};
    ends[b] = (struct end){.socket = far, .twin = a};
}

static void
drop_first(struct end *end)
{
    struct piece *piece = end->first;
    end->first = piece->next;
    end->bytes -= piece->count;
    piece->next = spare;
    spare = piece;
}

static void
drop(struct end *end)
{
    while (end->first != NULL) {
        drop_first(end);
    }
    close(end->socket);
    *end = (struct end){.socket = -1};
}

static bool
takes(const struct end *end)
{
    return !end->is_over && end->bytes < ROOM_BYTES;
}

// Takes in some of what has come; false if that was nothing.
static bool
take(struct end *end)
{
    spare = spare != NULL ? spare : calloc(1, sizeof *spare);
    const ssize_t got =
        spare != NULL ? recv(end->socket, spare->bytes, PIECE_BYTES, MSG_DONTWAIT) : 0;
    if (got <= 0) {
        end->is_over = got == 0 || errno != EAGAIN;
        return false;
    }
    struct piece *piece = spare;
    spare = piece->next;
    piece->next = NULL;
    piece->due = bench_now() + BENCH_CABLE_S;
    piece->at = 0;
    piece->count = (size_t)got;
    *(end->first != NULL ? &end->last->next : &end->first) = piece;
    end->last = piece;
    end->bytes += piece->count;
    return true;
}

// Hands on what is due; false when the other side is gone.
static bool
give(struct end *end, int to)
{
    while (end->first != NULL && end->first->due <= bench_now()) {
        struct piece *piece = end->first;
        const ssize_t sent = send(to, piece->bytes + piece->at, piece->count - piece->at,
                                  MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0) {
            return errno == EAGAIN;
        }
        piece->at += (size_t)sent;
        if (piece->at == piece->count) {
            drop_first(end);
        }
    }
    return true;
}

// Sleeps until something comes, may go or is due.
static void
wait_for_bytes(void)
{
    struct pollfd polled[2 * ENDS_MAX];
    nfds_t count = 0;
    const double now = bench_now();
    double until = now + 0.02;
    pthread_mutex_lock(&lock);
    for (int i = 0; i < cable_count; i++) {
        polled[count++] = (struct pollfd){.fd = cables[i].listener, .events = POLLIN};
    }
    pthread_mutex_unlock(&lock);
    for (int i = 0; i < ENDS_MAX; i++) {
        const struct end *end = &ends[i];
        if (end->socket < 0) {
            continue;
        }
        const struct piece *back = ends[end->twin].first;
        const bool may_go = back != NULL && back->due <= now;
        const int events = (takes(end) ? POLLIN : 0) | (may_go ? POLLOUT : 0);
        // A socket that is only there would wake by its end.
        polled[count++] =
            (struct pollfd){.fd = events != 0 ? end->socket : -1, .events = (short)events};
        until = end->first != NULL && end->first->due > now && end->first->due < until
                    ? end->first->due
                    : until;
    }
    const struct timespec time = {.tv_nsec = (long)((until - now) * 1e9)};
    ppoll(polled, count, &time, NULL);
}

static void
accept_all(void)
{
    pthread_mutex_lock(&lock);
    for (int i = 0; i < cable_count; i++) {
        struct pollfd arrival = {.fd = cables[i].listener, .events = POLLIN};
        if (poll(&arrival, 1, 0) == 1) {
            accept_one(&cables[i]);
        }
    }
    pthread_mutex_unlock(&lock);
}

static void *
serve(void *)
{
    const struct timespec pause = {.tv_nsec = 250000};
    for (;;) {
        wait_for_bytes();
        nanosleep(&pause, NULL);
        accept_all();
        for (int i = 0; i < ENDS_MAX; i++) {
            struct end *end = &ends[i];
            if (end->socket < 0) {
                continue;
            }
            struct end *twin = &ends[end->twin];
            while (takes(end) && take(end)) {
            }
            if (!give(end, twin->socket) || (end->is_over && end->first == NULL)) {
                drop(twin);
                drop(end);
            }
        }
    }
    return NULL;
}

void
bench_cable_lay(void)
{
    pthread_t thread;
    is_laid = true;
    for (int i = 0; i < ENDS_MAX; i++) {
        ends[i].socket = -1;
    }
    if (pthread_create(&thread, NULL, serve, NULL) == 0) {
        pthread_detach(thread);
    }
}

static int
open_cable(int port)
{
    struct sockaddr_in place = place_of(0);
    socklen_t size = sizeof place;
    struct cable cable = {.listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0),
                          .target = port};
    if (cable_count == ENDS_MAX ||
        bind(cable.listener, (struct sockaddr *)&place, sizeof place) != 0 ||
        listen(cable.listener, ENDS_MAX) != 0 ||
        getsockname(cable.listener, (struct sockaddr *)&place, &size) != 0) {
        close(cable.listener);
        return port;
    }
    cable.port = ntohs(place.sin_port);
    cables[cable_count++] = cable;
    return cable.port;
}

int
bench_cable_to(int port)
{
    int begin = 0;
    if (!is_laid) {
        return port;
    }
    pthread_mutex_lock(&lock);
    for (int i = 0; i < cable_count; i++) {
        begin = cables[i].target == port || cables[i].port == port ? cables[i].port : begin;
    }
    begin = begin != 0 ? begin : open_cable(port);
    pthread_mutex_unlock(&lock);
    return begin;
}

int
__wrap_zmq_connect(void *socket, const char *address)
{
    char other[64];
    const char *port = strrchr(address, ':');
    if (!is_laid || strncmp(address, "tcp://127.0.0.1:", 16) != 0) {
        return __real_zmq_connect(socket, address);
    }
    snprintf(other, sizeof other, "tcp://127.0.0.1:%d", bench_cable_to(atoi(port + 1)));
    return __real_zmq_connect(socket, other);
}
