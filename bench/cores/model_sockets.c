// SPDX-License-Identifier: Apache-2.0
//
// Sockets and event descriptors between threads of the process. They must be non-blocking. A thread
// that polls tests its descriptors again whenever another thread may have changed their state.

#include "bench/cores/model.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

static const char activity = 0;

static void
announce_activity(void)
{
    if (model_has_thread()) {
        model_enter_in_order();
        model_notify(&activity);
        model_leave(0);
    }
}

// Returns the deadline. A thread that is about to block also announces what it has done through
// calls that are not replaced here, such as connect() and close().
static int64_t
begin_poll(int timeout_ms)
{
    model_enter_in_order();
    if (timeout_ms != 0) {
        model_notify(&activity);
    }
    model_leave(0);
    return timeout_ms < 0 ? MODEL_NEVER : model_now() + timeout_ms * (MODEL_SECOND / 1000);
}

// The time of the test that has just failed is not counted, because a real thread would have slept.
static bool
await_activity(int64_t deadline)
{
    return model_now() < deadline && model_leave(model_wait(&activity, deadline)) != 0;
}

MODEL_API int
poll(struct pollfd *files, nfds_t count, int timeout_ms)
{
    const int64_t deadline = begin_poll(timeout_ms);
    int ready = 0;
    do {
        ready = MODEL_REAL(poll)(files, count, 0);
    } while (ready == 0 && await_activity(deadline));
    return ready;
}

// Fortified code calls this instead of poll().
MODEL_API int __poll_chk(struct pollfd *files, nfds_t count, int timeout_ms, size_t bytes);

int
__poll_chk(struct pollfd *files, nfds_t count, int timeout_ms, size_t)
{
    return poll(files, count, timeout_ms);
}

MODEL_API int
epoll_wait(int epoll, struct epoll_event *events, int count, int timeout_ms)
{
    const int64_t deadline = begin_poll(timeout_ms);
    int ready = 0;
    do {
        ready = MODEL_REAL(epoll_wait)(epoll, events, count, 0);
    } while (ready == 0 && await_activity(deadline));
    return ready;
}

MODEL_API ssize_t
send(int socket, const void *data, size_t bytes, int flags)
{
    announce_activity();
    return MODEL_REAL(send)(socket, data, bytes, flags);
}

MODEL_API ssize_t
sendmsg(int socket, const struct msghdr *message, int flags)
{
    announce_activity();
    return MODEL_REAL(sendmsg)(socket, message, flags);
}

MODEL_API ssize_t
recv(int socket, void *data, size_t bytes, int flags)
{
    announce_activity();
    return MODEL_REAL(recv)(socket, data, bytes, flags);
}

// Longer writes go to files.
MODEL_API ssize_t
write(int file, const void *data, size_t bytes)
{
    if (bytes <= sizeof(eventfd_t)) {
        announce_activity();
    }
    return MODEL_REAL(write)(file, data, bytes);
}

MODEL_API int
eventfd_write(int file, eventfd_t value)
{
    announce_activity();
    return MODEL_REAL(eventfd_write)(file, value);
}
