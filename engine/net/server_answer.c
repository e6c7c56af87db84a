// SPDX-License-Identifier: Apache-2.0
//
// Each GET is answered by SEGMENTs of at most TSI_WIRE_SEGMENT_MAX bytes, or by MISSING. A reader
// gets its answers in the order of its requests, except that a probe goes first.
//
// A request holds no chunk: it is looked up when the connection has room for its answer. A reader
// that asks and never reads therefore holds one chunk and a bounded line, whatever it asks for.

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/net/server.h"

enum {
    REQUESTS_PER_TURN = 256,
    ANSWER_COST = 2048, // what an answer counts as besides its data, so that small ones end a turn
};

// Neither a chunk that is on its way nor room in the relay's queue has a descriptor to poll.
#define RETRY_NS (2 * TSI_MILLISECOND)

static void
free_excerpt(const struct tsi_request *request)
{
    tsi_free((void *)(uintptr_t)request->excerpt);
}

void
tsi_server_ask(struct tsi_server *server, struct tsi_reader *reader, struct tsi_request request)
{
    const bool is_whole = request.excerpt == NULL;
    if (request.key == TSI_TRANSFER_PROBE) {
        reader->is_probing = true;
        return;
    }
    request.excerpt = tsi_excerpt_request_copy(request.excerpt);
    if (reader->line.count - reader->served == TSI_TRANSFER_REQUESTS_MAX ||
        (!is_whole && request.excerpt == NULL) || !tsi_vec_push(&reader->line, request)) {
        free_excerpt(&request);
        server->bad_frames++;
    }
}

void
tsi_server_drop_line(struct tsi_reader *reader)
{
    while (reader->line.count > reader->served) {
        free_excerpt(&reader->line.items[--reader->line.count]);
    }
    tsi_vec_fini(&reader->line);
}

static void
receive(struct tsi_server *server, struct tsi_reader *reader, uint64_t now_ns)
{
    for (int i = 0; i < REQUESTS_PER_TURN; i++) {
        struct tsi_message message;
        size_t count = 0;
        const unsigned char *frame = tsi_stream_receive(reader->stream, &count);
        if (frame == NULL) {
            return;
        }
        if (tsi_message_decode(frame, count, &server->scratch, &message, NULL) != TESS_OK ||
            message.type != TSI_MESSAGE_GET) {
            server->bad_frames++;
            continue;
        }
        reader->touched_ns = now_ns;
        tsi_server_ask(server, reader,
                       (struct tsi_request){message.get.key, message.get.offset, message.get.length,
                                            message.get.excerpt});
    }
}

// A relayed answer that cannot be sent is missed by its reader, which asks again in the end.
static void
send_frame(struct tsi_server *server, struct tsi_reader *reader, const struct tsi_request *request,
           const struct tsi_frame *frame)
{
    if (reader->stream != NULL) {
        tsi_stream_send(reader->stream, frame);
        return;
    }
    const struct tsi_relayed ask = {.other = reader->peer,
                                    .circuit = reader->circuit,
                                    .key = request->key,
                                    .offset = request->offset,
                                    .length = (uint32_t)request->length};
    (void)tsi_relay_link_answer(tsi_net_relay_link(server->net), &ask, frame);
}

// The header says who this server is, because its address may lead elsewhere on another host.
static void
send_missing(struct tsi_server *server, struct tsi_reader *reader,
             const struct tsi_request *request, const char *text)
{
    const struct tsi_relay_link *self = tsi_net_relay_link(server->net);
    const struct tsi_message message = {.type = TSI_MESSAGE_MISSING,
                                        .epoch = self->epoch,
                                        .peer = self->peer,
                                        .missing = {.key = request->key, .text = text}};
    if (tsi_message_encode(&message, &server->out)) {
        send_frame(server, reader, request,
                   &(struct tsi_frame){.head = server->out.bytes, .head_bytes = server->out.count});
    }
}

static void
finish_request(struct tsi_reader *reader)
{
    free_excerpt(&reader->line.items[reader->served++]);
}

static void
refuse(struct tsi_server *server, struct tsi_reader *reader, const char *text)
{
    send_missing(server, reader, &reader->line.items[reader->served], text);
    finish_request(reader);
}

// Returns a copy of the excerpt's next bytes, or NULL when memory is out.
static struct tsi_buf *
pack(const struct tsi_request *request, const struct tsi_buf *chunk, size_t count)
{
    struct tsi_buf *packed = tsi_buf_new(count);
    if (packed != NULL) {
        tsi_pattern_copy(&request->excerpt->pattern, chunk->data, request->offset, count,
                         packed->data);
    }
    return packed;
}

// Sends the next segment of the `total` bytes that the request is about, and returns its size. The
// request is advanced if more must follow, and otherwise leaves the line.
static size_t
send_segment(struct tsi_server *server, struct tsi_reader *reader, struct tsi_buf *chunk,
             uint64_t total)
{
    unsigned char head[TSI_WIRE_SEGMENT_HEAD];
    struct tsi_request *request = &reader->line.items[reader->served];
    const bool is_whole = request->excerpt == NULL;
    const bool is_open = request->length == 0 && reader->stream != NULL;
    const uint64_t there = total - request->offset;
    const uint64_t left = is_open ? there : tsi_number_smaller_u64(request->length, there);
    const size_t count = (size_t)tsi_number_smaller_u64(left, TSI_WIRE_SEGMENT_MAX);
    const uint64_t offset = is_whole ? request->offset : 0;
    struct tsi_buf *data = is_whole ? tsi_buf_ref(chunk) : pack(request, chunk, count);
    if (data == NULL) {
        refuse(server, reader, "the peer has no memory for a part of the chunk");
        return 0;
    }
    const struct tsi_message message = {
        .type = TSI_MESSAGE_SEGMENT,
        .segment = {.key = request->key,
                    .offset = request->offset,
                    .total = total,
                    .count = count,
                    .checksum = tsi_checksum(data->data + offset, count)}};
    // The checksum is that of the chunk, or of what nobody shall have.
    if (!tsi_buf_is_sound(chunk)) {
        tsi_buf_unref(data);
        refuse(server, reader, "the process that shared this chunk has withdrawn it");
        return 0;
    }
    const struct tsi_frame frame = {head, tsi_message_segment_head(&message, head), data, offset,
                                    count};
    send_frame(server, reader, request, &frame);
    tsi_buf_unref(data);
    request->offset += count;
    request->length -= is_open ? 0 : count;
    if (count == left) {
        finish_request(reader);
    }
    return count;
}

// Answers the first request of the line. Returns what that cost, or 0 if its chunk is not there
// yet.
static uint64_t
serve(struct tsi_server *server, struct tsi_reader *reader)
{
    const struct tsi_request *request = &reader->line.items[reader->served];
    const struct tsi_excerpt_request *excerpt = request->excerpt;
    const char *text = NULL;
    size_t count = 0;
    struct tsi_buf *chunk =
        server->lookup(server->context, excerpt != NULL ? excerpt->whole : request->key, &text);
    if (chunk == NULL && text == tsi_server_later) {
        return 0;
    }
    uint64_t total = chunk != NULL ? chunk->bytes : 0;
    if (chunk == NULL) {
        refuse(server, reader, text != NULL ? text : "no such chunk");
    } else if ((excerpt != NULL && !tsi_pattern_measure(&excerpt->pattern, chunk->bytes, &total)) ||
               request->offset > total) {
        refuse(server, reader, "the chunk ends before that");
    } else {
        count = send_segment(server, reader, chunk, total);
    }
    tsi_buf_unref(chunk);
    return ANSWER_COST + count;
}

static bool
has_room(struct tsi_server *server, struct tsi_reader *reader)
{
    if (reader->stream == NULL) {
        return tsi_relay_link_has_room(tsi_net_relay_link(server->net));
    }
    if (!tsi_stream_has_room(reader->stream)) {
        (void)tsi_stream_flush(reader->stream);
    }
    return tsi_stream_has_room(reader->stream) && tsi_stream_failure(reader->stream) == 0;
}

static void
shorten_line(struct tsi_reader *reader)
{
    const size_t left = reader->line.count - reader->served;
    if (reader->served > 0 && reader->served >= left) {
        memmove(reader->line.items, reader->line.items + reader->served,
                left * sizeof *reader->line.items);
        reader->line.count = left;
        reader->served = 0;
    }
}

// A stream that is still sending gets an event when its socket has room.
static void
finish_turn(struct tsi_reader *reader, bool is_stuck, uint64_t now_ns)
{
    shorten_line(reader);
    const bool has_requests = reader->line.count > 0 || reader->is_probing;
    reader->is_sending = reader->stream != NULL && !tsi_stream_flush(reader->stream);
    if (reader->stream != NULL && tsi_stream_has_input(reader->stream)) {
        reader->due_ns = 0;
    } else if (!has_requests || reader->is_sending) {
        reader->due_ns = UINT64_MAX;
    } else {
        reader->due_ns = is_stuck ? now_ns + RETRY_NS : 0;
    }
    if (reader->stream != NULL && !has_requests) {
        tsi_stream_trim(reader->stream);
    }
}

uint64_t
tsi_server_answer(struct tsi_server *server, struct tsi_reader *reader, uint64_t bytes,
                  uint64_t now_ns)
{
    uint64_t sent = 0;
    bool is_stuck = false;
    if (reader->stream != NULL) {
        receive(server, reader, now_ns);
    }
    if (reader->is_probing && (reader->stream == NULL || has_room(server, reader))) {
        send_missing(server, reader, &(struct tsi_request){.key = TSI_TRANSFER_PROBE}, "here");
        reader->is_probing = false;
    }
    while (reader->served < reader->line.count && sent < bytes && !is_stuck) {
        const uint64_t cost = has_room(server, reader) ? serve(server, reader) : 0;
        is_stuck = cost == 0;
        sent += cost;
    }
    reader->touched_ns = sent > 0 ? now_ns : reader->touched_ns;
    finish_turn(reader, is_stuck, now_ns);
    return sent;
}
