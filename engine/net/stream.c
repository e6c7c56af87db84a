// SPDX-License-Identifier: Apache-2.0
//
// Output waits in this order: `sealed` (TLS records), `out` (plain bytes), and the rest of `chunk`.
// A chunk is encrypted piece by piece as the socket takes it, so the records stay in the cache.
//
// The socket is registered for output events only while it connects or refuses more bytes.

#include "engine/net/stream.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/uio.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/vec.h"
#include "engine/net/tls.h"

enum {
    PREFIX_BYTES = 4,
    READ_BYTES = 16 << 10,   // at least, so that small frames share a system call
    COPIED_BYTES = 16 << 10, // smaller parts of chunks are copied, for the same reason
    OUT_BYTES = 64 << 10,
    SEAL_BYTES = 128 << 10,
};

struct tsi_stream {
    struct tsi_stream_settings settings;
    int fd; // −1 once it has ended
    int failure;
    struct tsi_tls_session *tls;
    bool was_connected;
    bool has_input;
    bool is_blocked; // until an output event
    bool watches_output;
    TSI_VEC(unsigned char) in;
    size_t in_taken;
    struct tsi_put sealed;
    struct tsi_put out;
    size_t sent; // of `sealed` with TLS, and otherwise of `out`
    struct tsi_buf *chunk;
    unsigned char *data;
    size_t data_bytes;
};

static void
drop_chunk(struct tsi_stream *stream)
{
    tsi_buf_unref(stream->chunk);
    stream->chunk = NULL;
    stream->data_bytes = 0;
}

// A forked child may have the socket too. close() alone would then leave it connected, and epoll
// would go on reporting it.
void
tsi_stream_end(struct tsi_stream *stream, int failure)
{
    if (stream->fd >= 0) {
        (void)epoll_ctl(stream->settings.events, EPOLL_CTL_DEL, stream->fd, NULL);
        (void)shutdown(stream->fd, SHUT_RDWR);
        close(stream->fd);
    }
    stream->fd = -1;
    stream->failure = stream->failure != 0 ? stream->failure : failure;
    stream->has_input = false;
    drop_chunk(stream);
}

static void
watch(struct tsi_stream *stream, int operation, bool output)
{
    struct epoll_event event = {.events = output ? EPOLLIN | EPOLLOUT : EPOLLIN,
                                .data.u64 = stream->settings.tag};
    stream->watches_output = output;
    if (epoll_ctl(stream->settings.events, operation, stream->fd, &event) != 0) {
        tsi_stream_end(stream, errno);
    }
}

// The options fail without harm on a Unix socket.
static void
set_options(int fd)
{
    static const int options[][3] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, TSI_NET_KEEPALIVE_IDLE_S},
        {IPPROTO_TCP, TCP_KEEPINTVL, TSI_NET_KEEPALIVE_STEP_S},
        {IPPROTO_TCP, TCP_KEEPCNT, TSI_NET_KEEPALIVE_TRIES},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, TSI_NET_PATIENCE_MS},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        (void)setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof(int));
    }
}

static void
start(struct tsi_stream *stream, bool is_server)
{
    set_options(stream->fd);
    if (stream->settings.tls != NULL) {
        stream->tls = tsi_tls_open(stream->settings.tls, stream->fd, is_server, &stream->sealed);
        if (stream->tls == NULL) {
            tsi_stream_end(stream, ENOMEM);
            return;
        }
    }
    stream->has_input = stream->was_connected;
    stream->is_blocked = !stream->was_connected;
    watch(stream, EPOLL_CTL_ADD, stream->is_blocked);
}

struct tsi_stream *
tsi_stream_connect(const struct tsi_address *to, const struct tsi_stream_settings *settings)
{
    struct tsi_stream *stream = tsi_calloc(1, sizeof *stream);
    if (stream == NULL) {
        return NULL;
    }
    stream->settings = *settings;
    stream->fd = -1;
    if (to->socket_bytes == 0) {
        stream->failure = ENXIO;
        return stream;
    }
    stream->fd = socket(to->socket.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    stream->was_connected =
        stream->fd >= 0 &&
        connect(stream->fd, (const struct sockaddr *)&to->socket, to->socket_bytes) == 0;
    if (stream->was_connected || errno == EINPROGRESS) {
        start(stream, false);
    } else {
        tsi_stream_end(stream, errno);
    }
    return stream;
}

struct tsi_stream *
tsi_stream_adopt(int fd, const struct tsi_stream_settings *settings)
{
    struct tsi_stream *stream = tsi_calloc(1, sizeof *stream);
    if (stream == NULL) {
        close(fd);
        return NULL;
    }
    stream->settings = *settings;
    stream->fd = fd;
    stream->was_connected = true;
    start(stream, true);
    return stream;
}

void
tsi_stream_close(struct tsi_stream *stream)
{
    if (stream != NULL) {
        tsi_stream_end(stream, EPIPE);
        tsi_tls_close(stream->tls);
        tsi_vec_fini(&stream->in);
        tsi_free(stream->sealed.bytes);
        tsi_free(stream->out.bytes);
        tsi_free(stream);
    }
}

void
tsi_stream_wake(struct tsi_stream *stream, uint32_t events)
{
    int failure = 0;
    socklen_t bytes = sizeof failure;
    if (stream->fd < 0) {
        return;
    }
    if (!stream->was_connected &&
        (getsockopt(stream->fd, SOL_SOCKET, SO_ERROR, &failure, &bytes) != 0 || failure != 0)) {
        tsi_stream_end(stream, failure != 0 ? failure : errno);
        return;
    }
    stream->has_input = stream->has_input || !stream->was_connected || events != EPOLLOUT;
    stream->is_blocked = stream->is_blocked && events == EPOLLIN;
    stream->was_connected = true;
}

bool
tsi_stream_has_input(const struct tsi_stream *stream)
{
    return stream->has_input;
}

// Reads towards a frame of `wanted` bytes, and a little beyond it.
static void
fill(struct tsi_stream *stream, size_t wanted)
{
    if (stream->in_taken > 0) {
        stream->in.count -= stream->in_taken;
        memmove(stream->in.items, stream->in.items + stream->in_taken, stream->in.count);
        stream->in_taken = 0;
    }
    const size_t room = (size_t)tsi_number_larger_u64(wanted + 256, READ_BYTES) - stream->in.count;
    if (!tsi_vec_reserve(&stream->in, room)) {
        tsi_stream_end(stream, ENOMEM);
        return;
    }
    unsigned char *end = stream->in.items + stream->in.count;
    const ssize_t received = stream->tls != NULL ? tsi_tls_read(stream->tls, end, room)
                                                 : recv(stream->fd, end, room, MSG_DONTWAIT);
    const int failure = received == 0 ? EPIPE : errno;
    if (received > 0) {
        stream->in.count += (size_t)received;
    } else if (failure == EAGAIN || failure == EINTR) {
        stream->has_input = false;
    } else {
        if (failure == EKEYREJECTED) { // the alert tells the other end why
            (void)!send(stream->fd, stream->sealed.bytes, stream->sealed.count, MSG_NOSIGNAL);
        }
        tsi_stream_end(stream, failure);
    }
}

const unsigned char *
tsi_stream_receive(struct tsi_stream *stream, size_t *count)
{
    while (stream->has_input) {
        const size_t there = stream->in.count - stream->in_taken;
        *count = there >= PREFIX_BYTES ? tsi_load_u32(stream->in.items + stream->in_taken) : 0;
        if (*count > stream->settings.frame_bytes_max) {
            tsi_stream_end(stream, EMSGSIZE);
        } else if (there >= PREFIX_BYTES + *count) {
            stream->in_taken += PREFIX_BYTES + *count;
            return stream->in.items + stream->in_taken - *count;
        } else {
            fill(stream, PREFIX_BYTES + *count);
        }
    }
    return NULL;
}

bool
tsi_stream_has_room(const struct tsi_stream *stream)
{
    return stream->chunk == NULL && stream->out.count < OUT_BYTES;
}

void
tsi_stream_send(struct tsi_stream *stream, const struct tsi_frame *frame)
{
    tsi_put_u32(&stream->out, (uint32_t)(frame->head_bytes + frame->count));
    tsi_put_bytes(&stream->out, frame->head, frame->head_bytes);
    if (frame->count > 0 && frame->count <= COPIED_BYTES) {
        tsi_put_bytes(&stream->out, frame->chunk->data + frame->offset, frame->count);
    } else if (frame->count > 0 && stream->fd >= 0) {
        stream->chunk = tsi_buf_ref(frame->chunk);
        stream->data = frame->chunk->data + frame->offset;
        stream->data_bytes = frame->count;
    }
    if (stream->out.failed) {
        tsi_stream_end(stream, ENOMEM);
    }
}

static void
advance_chunk(struct tsi_stream *stream, size_t count)
{
    if (count == stream->data_bytes) {
        drop_chunk(stream);
    } else {
        stream->data += count;
        stream->data_bytes -= count;
    }
}

static void
seal(struct tsi_stream *stream)
{
    const size_t count = (size_t)tsi_number_smaller_u64(stream->data_bytes, SEAL_BYTES);
    if (!tsi_tls_seal(stream->tls, stream->out.bytes, stream->out.count) ||
        !tsi_tls_seal(stream->tls, stream->data, count)) {
        tsi_stream_end(stream, ENOMEM);
        return;
    }
    stream->out.count = 0;
    advance_chunk(stream, count);
}

// Makes one system call. Returns false if there was nothing to send.
static bool
send_some(struct tsi_stream *stream)
{
    struct tsi_put *put = stream->tls != NULL ? &stream->sealed : &stream->out;
    const size_t left = put->count - stream->sent;
    struct iovec parts[] = {{left > 0 ? put->bytes + stream->sent : NULL, left},
                            {stream->data, stream->tls != NULL ? 0 : stream->data_bytes}};
    if (left + parts[1].iov_len == 0) {
        return false;
    }
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    const ssize_t sent = sendmsg(stream->fd, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (sent < 0 && errno == EAGAIN) {
        stream->is_blocked = true;
    } else if (sent < 0 && errno != EINTR) {
        tsi_stream_end(stream, errno);
    } else if (sent >= 0 && (size_t)sent < left) {
        stream->sent += (size_t)sent;
    } else if (sent >= 0) {
        put->count = stream->sent = 0;
        advance_chunk(stream, (size_t)sent - left);
    }
    return true;
}

bool
tsi_stream_flush(struct tsi_stream *stream)
{
    bool has_more = true;
    while (has_more && stream->fd >= 0 && !stream->is_blocked) {
        if (stream->tls != NULL && stream->sealed.count == 0 && tsi_tls_is_ready(stream->tls)) {
            seal(stream);
        }
        has_more = stream->fd >= 0 && send_some(stream);
    }
    if (stream->fd >= 0 && stream->is_blocked != stream->watches_output) {
        watch(stream, EPOLL_CTL_MOD, stream->is_blocked);
    }
    return stream->sealed.count + stream->out.count + stream->data_bytes == 0;
}

void
tsi_stream_trim(struct tsi_stream *stream)
{
    struct tsi_put *const puts[] = {&stream->out, &stream->sealed};
    if (stream->in_taken == stream->in.count) {
        tsi_vec_fini(&stream->in);
        stream->in_taken = 0;
    }
    for (size_t i = 0; i < 2; i++) {
        if (puts[i]->count == 0) {
            tsi_free(puts[i]->bytes);
            *puts[i] = (struct tsi_put){0};
        }
    }
}

bool
tsi_stream_was_connected(const struct tsi_stream *stream)
{
    return stream->was_connected;
}

// A single retransmission is normal on a congested link.
bool
tsi_stream_is_acknowledged(const struct tsi_stream *stream)
{
    struct tcp_info info = {0};
    socklen_t bytes = sizeof info;
    if (stream->fd < 0 || !stream->was_connected) {
        return false;
    }
    return getsockopt(stream->fd, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0 ||
           info.tcpi_retransmits < 3;
}

int
tsi_stream_failure(const struct tsi_stream *stream)
{
    return stream->failure;
}
