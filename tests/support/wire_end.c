// SPDX-License-Identifier: Apache-2.0
//
// A failure of the test's own set-up ends the process.

#include "tests/support/wire_end.h"

#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/wire/cursor.h"

enum { PATIENCE_MS = 20000, HEADER = 16, LENGTH_AT = 12 };

static struct tsi_stream_settings
settings_of(const struct test_end *end)
{
    return (struct tsi_stream_settings){.events = end->events,
                                        .frame_bytes_max = 2 * TSI_WIRE_SEGMENT_MAX};
}

struct test_end
test_end_connect(const char *endpoint, const struct tsi_connection *keys)
{
    const struct tsi_connection none = {.insecure = true};
    struct tsi_addresses all;
    struct test_end end = {.net = tsi_net_new(keys != NULL ? keys : &none, NULL, NULL),
                           .events = epoll_create1(EPOLL_CLOEXEC)};
    struct tsi_stream_settings settings = settings_of(&end);
    tsi_address_resolve_any(endpoint, &all);
    const bool is_ready = end.net != NULL && all.count > 0 &&
                          tsi_net_tls(end.net, endpoint, &settings.tls, NULL) == TESS_OK;
    TSI_CHECK(is_ready);
    end.stream = tsi_stream_connect(&all.items[0], &settings);
    TSI_CHECK(end.stream != NULL);
    return end;
}

struct test_end
test_end_accept(int listener, int patience_ms)
{
    struct test_end end = {.events = epoll_create1(EPOLL_CLOEXEC)};
    const struct tsi_stream_settings settings = settings_of(&end);
    struct pollfd item = {.fd = listener, .events = POLLIN};
    if (poll(&item, 1, patience_ms) == 1) {
        end.stream = tsi_stream_adopt(accept4(listener, NULL, NULL, SOCK_NONBLOCK), &settings);
    }
    return end;
}

void
test_end_close(struct test_end *end)
{
    tsi_stream_close(end->stream);
    close(end->events);
    tsi_net_free(end->net);
    tsi_arena_fini(&end->scratch);
    *end = (struct test_end){.events = -1};
}

// Returns false if the connection has ended or the time is over.
static bool
wait_a_moment(struct test_end *end, uint64_t until_ns)
{
    struct epoll_event event;
    if (end->meanwhile != NULL) {
        end->meanwhile();
    }
    if (epoll_wait(end->events, &event, 1, 1) == 1) {
        tsi_stream_wake(end->stream, event.events);
    }
    return tsi_stream_failure(end->stream) == 0 && tsi_clock_ns() < until_ns;
}

// No answer can come before the first frame has left, so the handshake may read until then.
static bool
send_frame(struct test_end *end, const struct tsi_frame *frame)
{
    const uint64_t until_ns = tsi_clock_ns() + PATIENCE_MS * TSI_MILLISECOND;
    size_t count = 0;
    tsi_stream_send(end->stream, frame);
    while (!tsi_stream_flush(end->stream)) {
        if (!wait_a_moment(end, until_ns)) {
            return false;
        }
        if (!end->has_sent && end->net != NULL) {
            (void)tsi_stream_receive(end->stream, &count);
        }
    }
    end->has_sent = true;
    return tsi_stream_failure(end->stream) == 0;
}

bool
test_end_send_bytes(struct test_end *end, const void *bytes, size_t count)
{
    return send_frame(end, &(struct tsi_frame){.head = bytes, .head_bytes = count});
}

bool
test_end_send(struct test_end *end, const struct tsi_message *message, const void *data)
{
    struct tsi_wire_buf out = {0};
    struct tsi_put frame = {0};
    const bool is_encoded = tsi_message_encode(message, &out);
    TSI_CHECK(is_encoded);
    tsi_put_bytes(&frame, out.bytes, out.count);
    if (data != NULL) {
        tsi_put_bytes(&frame, data, message->segment.count);
    }
    const bool is_sent = test_end_send_bytes(end, frame.bytes, frame.count);
    tsi_free(frame.bytes);
    tsi_wire_buf_fini(&out);
    return is_sent;
}

bool
test_end_receive(struct test_end *end, struct tsi_message *message, int patience_ms)
{
    const uint64_t until_ns = tsi_clock_ns() + (uint64_t)patience_ms * TSI_MILLISECOND;
    size_t count = 0;
    const unsigned char *frame = tsi_stream_receive(end->stream, &count);
    bool has_time = true;
    while (frame == NULL && has_time) {
        has_time = wait_a_moment(end, until_ns);
        frame = tsi_stream_receive(end->stream, &count);
    }
    if (frame == NULL) {
        return false;
    }
    const size_t head = HEADER + tsi_load_u32(frame + LENGTH_AT);
    const tess_status status = tsi_message_decode(frame, head, &end->scratch, message, NULL);
    TSI_CHECK(status == TESS_OK);
    TSI_CHECK(count == head + (message->type == TSI_MESSAGE_SEGMENT ? message->segment.count : 0));
    if (message->type == TSI_MESSAGE_SEGMENT) {
        message->segment.bytes = frame + head;
    }
    return true;
}

// A refused reader is disconnected, so this never has to wait for silence.
bool
test_end_is_answered(const char *endpoint, const struct tsi_connection *keys, tsi_key key)
{
    struct tsi_message message = {.type = TSI_MESSAGE_GET, .get = {.key = key}};
    struct test_end end = test_end_connect(endpoint, keys);
    const bool is_sent = test_end_send(&end, &message, NULL);
    const uint64_t until_ns = tsi_clock_ns() + PATIENCE_MS * TSI_MILLISECOND;
    size_t count = 0;
    bool is_answered = false;
    while (is_sent && !is_answered && wait_a_moment(&end, until_ns)) {
        const unsigned char *frame = tsi_stream_receive(end.stream, &count);
        is_answered = frame != NULL && count >= HEADER && memcmp(frame, "TS", 2) == 0;
    }
    test_end_close(&end);
    return is_answered;
}
