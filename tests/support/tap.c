// SPDX-License-Identifier: Apache-2.0
//
// Each direction of a connection has a thread with blocking sockets. The framing is written from
// the specification, and shares no code with engine/net.

#include "tests/support/tap.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>

enum { ENDS_MAX = 256, FRAME_MAX = 1 << 20 };

// One direction of a connection, or a listener in `from`.
struct end {
    int from;
    int to;
    struct sockaddr_un behind;
    test_tap_look *look;
    void *context;
};

static bool
start(void *(*run)(void *), struct end end)
{
    static struct end ends[ENDS_MAX];
    static atomic_int count;
    pthread_t thread;
    const int index = count++;
    if (index >= ENDS_MAX) {
        return false;
    }
    ends[index] = end;
    return pthread_create(&thread, NULL, run, &ends[index]) == 0 && pthread_detach(thread) == 0;
}

static void *
pass(void *argument)
{
    const struct end *end = argument;
    unsigned char *frame = malloc(4 + FRAME_MAX);
    while (frame != NULL && recv(end->from, frame, 4, MSG_WAITALL) == 4) {
        const size_t count =
            frame[0] | (size_t)frame[1] << 8 | (size_t)frame[2] << 16 | (size_t)frame[3] << 24;
        if (count > FRAME_MAX || recv(end->from, frame + 4, count, MSG_WAITALL) != (ssize_t)count) {
            break;
        }
        end->look(end->context, frame + 4, count);
        if (send(end->to, frame, 4 + count, MSG_NOSIGNAL) < 0) {
            break;
        }
    }
    shutdown(end->to, SHUT_RDWR);
    free(frame);
    return NULL;
}

static void *
accept_all(void *argument)
{
    const struct end *listener = argument;
    for (;;) {
        struct end there = *listener;
        struct end back = *listener;
        there.from = back.to = accept4(listener->from, NULL, NULL, SOCK_CLOEXEC);
        there.to = back.from = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (there.from < 0 || there.to < 0 ||
            connect(there.to, (const struct sockaddr *)&there.behind, sizeof there.behind) != 0 ||
            !start(pass, there) || !start(pass, back)) {
            return NULL;
        }
    }
}

bool
test_tap_interpose(const char *path, test_tap_look *look, void *context)
{
    struct sockaddr_un front = {.sun_family = AF_UNIX};
    struct end end = {.from = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0),
                      .behind = front,
                      .look = look,
                      .context = context};
    snprintf(front.sun_path, sizeof front.sun_path, "%s", path);
    snprintf(end.behind.sun_path, sizeof end.behind.sun_path, "%s.behind", path);
    return end.from >= 0 && rename(path, end.behind.sun_path) == 0 &&
           bind(end.from, (struct sockaddr *)&front, sizeof front) == 0 &&
           listen(end.from, ENDS_MAX) == 0 && start(accept_all, end);
}
