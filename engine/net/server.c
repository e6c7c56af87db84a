// SPDX-License-Identifier: Apache-2.0
//
// Serves chunks to a bounded number of connections, and to the circuits of the relay.
//
// When all places are taken, further connections wait in the kernel's backlog, and an older one is
// closed for each of them: an idle one if there is any, and otherwise one that has had its turn.
// Its reader connects again and continues where it was, so an overloaded server only gets slower.

#include "engine/net/server.h"

#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/descriptors.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/net/ipc.h"
#include "engine/net/listener.h"

enum {
    STREAMS_MAX = 4096,
    STREAMS_SHARE = 4,    // they may take a quarter of the descriptors
    REQUEST_BYTES = 1024, // more than any GET has
    EVENTS_PER_TURN = 256,
    ACCEPTS_PER_TURN = 16, // each costs a handshake
    TAG_LISTENER = 0,      // other tags are the addresses of readers
    TAG_LENDER = 1,
};

// A turn is bounded so that the thread's other work, such as its heartbeats, goes on.
#define READER_BYTES ((uint64_t)1 << 20)
#define TURN_BYTES ((uint64_t)4 << 20)

// How long a connection keeps its place while others wait: after its last request, while it is
// busy, and before its first request.
#define IDLE_NS (50 * TSI_MILLISECOND)
#define BUSY_NS (2 * TSI_SECOND)
#define HANDSHAKE_NS (5 * TSI_SECOND)

#define PAUSE_NS (20 * TSI_MILLISECOND)

const char tsi_server_later[] = "not yet";

static bool
watch(const struct tsi_server *server, int operation, int fd, uint32_t events, uint64_t tag)
{
    struct epoll_event event = {.events = events, .data.u64 = tag};
    return epoll_ctl(server->settings.events, operation, fd, &event) == 0;
}

static void
stop_lending(struct tsi_server *server)
{
    if (server->lender != NULL) {
        (void)watch(server, EPOLL_CTL_DEL, tsi_lender_fd(server->lender), 0, TAG_LENDER);
        tsi_lender_free(server->lender);
        server->lender = NULL;
    }
}

// Borrowers derive the name of the lender's socket from the endpoint that they know.
void
tsi_server_advertise(struct tsi_server *server, const char *endpoint)
{
    stop_lending(server);
    server->lender = tsi_lender_new(endpoint, tsi_net_member_public(server->net), server->lookup,
                                    server->context);
    if (server->lender != NULL &&
        !watch(server, EPOLL_CTL_ADD, tsi_lender_fd(server->lender), EPOLLIN, TAG_LENDER)) {
        stop_lending(server);
    }
}

static bool
start(struct tsi_server *server, const char *address, struct tsi_error *error)
{
    char why[128];
    server->listener = tsi_listener_open(server->net, address, server->endpoint, error);
    if (server->listener < 0 ||
        tsi_net_tls(server->net, address, &server->settings.tls, error) != TESS_OK) {
        return false;
    }
    server->settings.events = epoll_create1(EPOLL_CLOEXEC);
    if (server->settings.events < 0 ||
        !watch(server, EPOLL_CTL_ADD, server->listener, EPOLLIN, TAG_LISTENER)) {
        tsi_descriptors_describe(errno, why, sizeof why);
        tsi_error_set(error, TESS_ECONNECT, "cannot listen at %s: %s", address, why);
        return false;
    }
    tsi_server_advertise(server, server->endpoint);
    return true;
}

struct tsi_server *
tsi_server_new(struct tsi_net *net, const char *address, tsi_server_lookup *lookup, void *context,
               char endpoint[TSI_WIRE_ENDPOINT_MAX], struct tsi_error *error)
{
    struct tsi_server *server = tsi_alloc(sizeof *server);
    if (server == NULL) {
        tsi_error_set(error, TESS_ENOMEM, "data server: out of memory");
        return NULL;
    }
    *server = (struct tsi_server){.net = net,
                                  .settings = {.events = -1, .frame_bytes_max = REQUEST_BYTES},
                                  .lookup = lookup,
                                  .context = context};
    if (!start(server, address, error)) {
        tsi_server_free(server);
        return NULL;
    }
    snprintf(endpoint, TSI_WIRE_ENDPOINT_MAX, "%s", server->endpoint);
    return server;
}

static void
remove_reader(struct tsi_server *server, size_t index)
{
    struct tsi_reader *reader = server->readers.items[index];
    server->readers.items[index] = tsi_vec_last(&server->readers);
    server->readers.count--;
    server->streams -= reader->stream != NULL ? 1 : 0;
    tsi_stream_close(reader->stream);
    tsi_server_drop_line(reader);
    tsi_free(reader);
}

void
tsi_server_free(struct tsi_server *server)
{
    if (server == NULL) {
        return;
    }
    stop_lending(server);
    while (server->readers.count > 0) {
        remove_reader(server, 0);
    }
    tsi_listener_close(server->listener, server->endpoint);
    if (server->settings.events >= 0) {
        close(server->settings.events);
    }
    tsi_vec_fini(&server->readers);
    tsi_arena_fini(&server->scratch);
    tsi_wire_buf_fini(&server->out);
    tsi_free(server);
}

int
tsi_server_fd(const struct tsi_server *server)
{
    return server->settings.events;
}

static struct tsi_reader *
add_reader(struct tsi_server *server)
{
    struct tsi_reader *reader = tsi_calloc(1, sizeof *reader);
    if (reader == NULL || !tsi_vec_push(&server->readers, reader)) {
        tsi_free(reader);
        return NULL;
    }
    return reader;
}

// A peer has one circuit to this server, so a request on another circuit replaces the old one.
void
tsi_server_relayed(struct tsi_server *server, const struct tsi_relayed *relayed)
{
    struct tsi_reader *reader = NULL;
    for (size_t i = 0; i < server->readers.count; i++) {
        struct tsi_reader *one = server->readers.items[i];
        if (one->stream == NULL && one->peer == relayed->other) {
            if (relayed->kind == TSI_RELAYED_ASK && one->circuit == relayed->circuit) {
                reader = one;
            } else {
                remove_reader(server, i);
            }
            break;
        }
    }
    if (relayed->kind != TSI_RELAYED_ASK) {
        return;
    }
    reader = reader != NULL ? reader : add_reader(server);
    if (reader != NULL) {
        reader->peer = relayed->other;
        reader->circuit = relayed->circuit;
        reader->due_ns = 0;
        tsi_server_ask(
            server, reader,
            (struct tsi_request){relayed->key, relayed->offset, relayed->length, relayed->excerpt});
    }
}

static bool
is_idle(const struct tsi_reader *reader)
{
    return reader->touched_ns != 0 && reader->line.count == 0 && !reader->is_sending;
}

static bool
may_close(const struct tsi_reader *reader, uint64_t now_ns)
{
    if (is_idle(reader)) {
        return now_ns >= reader->touched_ns + IDLE_NS;
    }
    return now_ns >= reader->since_ns + (reader->touched_ns != 0 ? BUSY_NS : HANDSHAKE_NS);
}

// Closes the connection that needs its place least. Returns false if none may be closed yet.
static bool
make_room(struct tsi_server *server, uint64_t now_ns)
{
    size_t best = SIZE_MAX;
    uint64_t best_age_ns = 0;
    for (size_t i = 0; i < server->readers.count; i++) {
        const struct tsi_reader *reader = server->readers.items[i];
        const uint64_t age_ns =
            is_idle(reader) ? UINT64_MAX - reader->touched_ns : now_ns - reader->since_ns;
        if (reader->stream != NULL && may_close(reader, now_ns) && age_ns >= best_age_ns) {
            best = i;
            best_age_ns = age_ns;
        }
    }
    if (best != SIZE_MAX) {
        remove_reader(server, best);
    }
    return best != SIZE_MAX;
}

static void
admit(struct tsi_server *server, int fd, uint64_t now_ns)
{
    const bool is_stranger = tsi_ipc_path(server->endpoint) != NULL && !tsi_lease_is_own_user(fd);
    struct tsi_reader *reader = is_stranger ? NULL : add_reader(server);
    if (reader == NULL) {
        close(fd);
        return;
    }
    server->settings.tag = (uint64_t)(uintptr_t)reader;
    reader->since_ns = now_ns;
    reader->stream = tsi_stream_adopt(fd, &server->settings);
    if (reader->stream != NULL) {
        server->streams++;
    } else {
        remove_reader(server, server->readers.count - 1);
    }
}

static void
pause_listener(struct tsi_server *server, uint64_t now_ns)
{
    server->paused_until_ns = now_ns + PAUSE_NS;
    (void)watch(server, EPOLL_CTL_MOD, server->listener, 0, TAG_LISTENER);
}

static void
tell_full(struct tsi_server *server, int failure)
{
    char why[128];
    if (!server->has_told_full) {
        server->has_told_full = true;
        tsi_descriptors_describe(failure, why, sizeof why);
        tsi_log(TSI_LOG_WARNING, "cannot accept a connection", "at %s: %s", server->endpoint, why);
    }
}

// Only the first connection is known to be waiting, so room is made for that one alone.
static void
accept_some(struct tsi_server *server, uint64_t now_ns)
{
    const size_t most = tsi_descriptors_share(STREAMS_SHARE, STREAMS_MAX);
    if (server->streams >= most && !make_room(server, now_ns)) {
        pause_listener(server, now_ns);
        return;
    }
    for (int i = 0; i < ACCEPTS_PER_TURN && server->streams < most; i++) {
        const int fd = accept4(server->listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd >= 0) {
            admit(server, fd, now_ns);
            continue;
        }
        const int failure = errno;
        if (i == 0 && failure != EAGAIN && !make_room(server, now_ns)) {
            pause_listener(server, now_ns);
            if (failure == EMFILE || failure == ENFILE) {
                tell_full(server, failure);
            }
        }
        return;
    }
}

static void
take_events(struct tsi_server *server, uint64_t now_ns)
{
    struct epoll_event events[EVENTS_PER_TURN];
    bool is_called = false;
    if (server->paused_until_ns != 0 && now_ns >= server->paused_until_ns) {
        server->paused_until_ns = 0;
        (void)watch(server, EPOLL_CTL_MOD, server->listener, EPOLLIN, TAG_LISTENER);
    }
    const int count = epoll_wait(server->settings.events, events, EVENTS_PER_TURN, 0);
    for (int i = 0; i < count; i++) {
        is_called = is_called || events[i].data.u64 == TAG_LISTENER;
        if (events[i].data.u64 > TAG_LENDER) {
            struct tsi_reader *reader = (struct tsi_reader *)(uintptr_t)events[i].data.u64;
            tsi_stream_wake(reader->stream, events[i].events);
            reader->due_ns = 0;
        }
    }
    if (is_called) {
        accept_some(server, now_ns);
    }
}

// A relayed reader is kept only while it has requests.
static void
remove_finished(struct tsi_server *server)
{
    for (size_t i = server->readers.count; i-- > 0;) {
        const struct tsi_reader *reader = server->readers.items[i];
        const int failure = reader->stream != NULL ? tsi_stream_failure(reader->stream) : 0;
        if (failure != 0 || (reader->stream == NULL && reader->due_ns == UINT64_MAX)) {
            const bool is_bad =
                failure == EMSGSIZE || failure == EKEYREJECTED || failure == EBADMSG;
            server->bad_frames += is_bad ? 1 : 0;
            remove_reader(server, i);
        }
    }
}

// Each turn begins after the last reader that got something, so that all advance alike.
void
tsi_server_turn(struct tsi_server *server)
{
    const uint64_t now_ns = tsi_clock_ns();
    if (server->lender != NULL) {
        tsi_lender_turn(server->lender, now_ns);
    }
    take_events(server, now_ns);
    const size_t first = server->first;
    uint64_t sent = 0;
    for (size_t i = 0; i < server->readers.count && sent < TURN_BYTES; i++) {
        const size_t index = (first + i) % server->readers.count;
        struct tsi_reader *reader = server->readers.items[index];
        const uint64_t bytes = reader->due_ns != UINT64_MAX
                                   ? tsi_server_answer(server, reader, READER_BYTES, now_ns)
                                   : 0;
        server->first = bytes > 0 ? index + 1 : server->first;
        sent += bytes;
    }
    remove_finished(server);
}

uint64_t
tsi_server_deadline(const struct tsi_server *server)
{
    uint64_t due_ns = server->lender != NULL ? tsi_lender_deadline(server->lender) : UINT64_MAX;
    if (server->paused_until_ns != 0) {
        due_ns = tsi_number_smaller_u64(due_ns, server->paused_until_ns);
    }
    for (size_t i = 0; i < server->readers.count; i++) {
        due_ns = tsi_number_smaller_u64(due_ns, server->readers.items[i]->due_ns);
    }
    return due_ns;
}

uint64_t
tsi_server_bad_frames(const struct tsi_server *server)
{
    return server->bad_frames;
}
