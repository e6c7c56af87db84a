// SPDX-License-Identifier: Apache-2.0
//
// Takes in the answers of streams and of the relay.
//
// A segment is checked against its checksum before it is copied to its place, which may have the
// same chunk from elsewhere already. One that does not fit it fails the fetch; whoever asked for
// the chunk asks again, here or elsewhere.
//
// A peer answers in the order in which it was asked, and each GET by one SEGMENT or MISSING. So a
// segment that is not the next one of its fetch answers a fetch that ended long ago, and is
// dropped. When a connection breaks, what was under way is asked for again over a new one.

#include <string.h>
#include <sys/epoll.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/net/fetcher.h"
#include "scheduler/wire/format.h"

enum {
    EVENTS_PER_TURN = 256,
    ANSWER_COST = 2048, // what an answer counts as besides its data, so that small ones end a turn
};

// A turn is bounded so that the thread's other work, such as its heartbeats, goes on.
#define SOURCE_BYTES ((uint64_t)1 << 20)
#define TURN_BYTES ((uint64_t)4 << 20)

static void
take_segment(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
             const struct tsi_message *message, const unsigned char *data, size_t count)
{
    const bool fits =
        count == message->segment.count && message->segment.total == fetch->chunk->bytes;
    if (fits && message->segment.offset != fetch->arrived) {
        return;
    }
    if (!fits || count != tsi_source_next_bytes(source, fetch)) {
        tsi_fetcher_abort(fetcher, source, fetch, "the peer sent the wrong chunk");
        return;
    }
    if (tsi_checksum(data, count) != message->segment.checksum) {
        fetcher->damaged++;
        tsi_fetcher_abort(fetcher, source, fetch,
                          "the chunk was damaged on the way: its checksum is wrong");
        return;
    }
    if (count > 0) {
        memcpy(fetch->chunk->data + fetch->arrived, data, count);
    }
    tsi_source_arrived(source, fetch, count);
    if (fetch->arrived == fetch->chunk->bytes) {
        tsi_fetcher_unlink(fetcher, source, fetch);
        tsi_fetcher_report(fetcher, fetch, NULL);
    }
}

static void
take_missing(struct tsi_fetcher *fetcher, struct tsi_source *source, struct tsi_fetch *fetch,
             const char *text)
{
    tsi_fetcher_unlink(fetcher, source, fetch);
    tsi_buf_unref(fetch->chunk);
    fetch->chunk = NULL;
    tsi_fetcher_report(fetcher, fetch, text);
}

// Decodes the message at the start of an answer, and returns its size, or 0 if there is none.
static size_t
decode(struct tsi_fetcher *fetcher, const unsigned char *bytes, size_t count,
       struct tsi_message *message)
{
    if (count < TSI_FORMAT_HEADER) {
        return 0;
    }
    const size_t head = TSI_FORMAT_HEADER + (size_t)tsi_load_u32(bytes + TSI_FORMAT_LENGTH_AT);
    const bool is_answer =
        head <= count &&
        tsi_message_decode(bytes, head, &fetcher->scratch, message, NULL) == TESS_OK &&
        (message->type == TSI_MESSAGE_SEGMENT || message->type == TSI_MESSAGE_MISSING);
    return is_answer ? head : 0;
}

static void
take_answer(struct tsi_fetcher *fetcher, struct tsi_source *source, const unsigned char *bytes,
            size_t count, bool is_relayed)
{
    struct tsi_message message;
    const size_t head = decode(fetcher, bytes, count, &message);
    if (head == 0) {
        return;
    }
    const bool is_segment = message.type == TSI_MESSAGE_SEGMENT;
    if (!is_relayed && !source->route.is_greeted) {
        tsi_fetcher_greet(fetcher, source, &message);
        if (!source->route.is_greeted) {
            return;
        }
    }
    tsi_probe_heard(source, fetcher->now_ns);
    if (!is_segment && message.missing.key == TSI_TRANSFER_PROBE) {
        tsi_probe_answered(source, tsi_clock_ns());
        return;
    }
    struct tsi_fetch *fetch =
        tsi_source_find(source, is_segment ? message.segment.key : message.missing.key);
    if (fetch == NULL || fetch->gets == 0 || fetch->is_wanted) {
        return;
    }
    if (is_segment) {
        take_segment(fetcher, source, fetch, &message, bytes + head, count - head);
    } else {
        take_missing(fetcher, source, fetch, message.missing.text);
    }
}

// Takes in a bounded part of what the stream of `peer` has, and returns what that cost. The
// callback may make the peer go, or its stream.
static uint64_t
receive_from(struct tsi_fetcher *fetcher, uint32_t peer)
{
    uint64_t cost = 0;
    struct tsi_source *source = tsi_fetcher_source(fetcher, peer);
    while (cost < SOURCE_BYTES && source != NULL && source->route.stream != NULL) {
        size_t count = 0;
        const unsigned char *frame = tsi_stream_receive(source->route.stream, &count);
        if (frame == NULL) {
            break;
        }
        take_answer(fetcher, source, frame, count, false);
        cost += ANSWER_COST + count;
        source = tsi_fetcher_source(fetcher, peer);
    }
    return cost;
}

static void
receive_relayed(struct tsi_fetcher *fetcher)
{
    struct tsi_relay_link *link = tsi_net_relay_link(fetcher->routes.net);
    struct tsi_relayed relayed;
    uint64_t cost = 0;
    while (cost < TURN_BYTES && tsi_relay_link_receive(link, &relayed)) {
        struct tsi_source *source = tsi_fetcher_source(fetcher, relayed.other);
        if (source != NULL && relayed.kind == TSI_RELAYED_ANSWER && source->route.is_relayed &&
            source->route.circuit == relayed.circuit) {
            tsi_fetcher_tell_relay(fetcher, source);
            take_answer(fetcher, source, relayed.bytes, relayed.count, true);
        }
        cost += ANSWER_COST + relayed.count;
    }
}

// Each turn begins after the last source that had something, so that all advance alike.
void
tsi_fetcher_receive(struct tsi_fetcher *fetcher)
{
    struct epoll_event events[EVENTS_PER_TURN];
    const int count = epoll_wait(fetcher->routes.events, events, EVENTS_PER_TURN, 0);
    for (int i = 0; i < count; i++) {
        const struct tsi_source *source = tsi_fetcher_source(fetcher, (uint32_t)events[i].data.u64);
        if (events[i].data.u64 >= TSI_ROUTE_TAG && source != NULL && source->route.stream != NULL) {
            tsi_stream_wake(source->route.stream, events[i].events);
        }
    }
    // The callbacks come only now, because they may replace a stream that an event was for.
    for (int i = 0; i < count; i++) {
        if (events[i].data.u64 < TSI_ROUTE_TAG) {
            tsi_fetcher_take_borrowed(fetcher, (uint32_t)events[i].data.u64);
        }
    }
    const size_t first = fetcher->first;
    uint64_t cost = 0;
    for (size_t i = 0; i < fetcher->active.count && cost < TURN_BYTES; i++) {
        const size_t index = (first + i) % fetcher->active.count;
        const uint64_t more = receive_from(fetcher, fetcher->active.items[index]->peer);
        fetcher->first = more > 0 ? index + 1 : fetcher->first;
        cost += more;
    }
    receive_relayed(fetcher);
}
