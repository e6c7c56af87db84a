// SPDX-License-Identifier: Apache-2.0
//
// The server's own: server.c keeps its connections, and server_answer.c answers the requests of one
// reader. transfer.h is the interface.

#ifndef TSI_NET_SERVER_H
#define TSI_NET_SERVER_H

#include "engine/base/vec.h"
#include "engine/net/lender.h"
#include "engine/net/relay_link.h"

struct tsi_request {
    tsi_key key;
    uint64_t offset;
    uint64_t length; // 0: to the end
    const struct tsi_excerpt_request
        *excerpt; // NULL for a whole chunk; a copy once it is in a line
};

// One connection that asks, or one circuit of the relay.
struct tsi_reader {
    struct tsi_stream *stream; // NULL: it is relayed
    uint32_t peer;             // if it is relayed
    uint32_t circuit;          // likewise
    TSI_VEC(struct tsi_request) line;
    size_t served; // the first so many of the line
    bool is_probing;
    bool is_sending;     // its stream has bytes that the socket has not taken
    uint64_t due_ns;     // when it needs a turn without any event; UINT64_MAX: never
    uint64_t since_ns;   // when it connected
    uint64_t touched_ns; // when it last asked or was answered; 0: never
};

struct tsi_server {
    struct tsi_net *net;
    struct tsi_stream_settings settings;
    int listener;
    uint64_t paused_until_ns; // the listener is not watched before; 0: it is
    bool has_told_full;
    char endpoint[TSI_WIRE_ENDPOINT_MAX];
    struct tsi_lender *lender; // NULL: nothing is lent
    tsi_server_lookup *lookup;
    void *context;
    TSI_VEC(struct tsi_reader *) readers;
    size_t streams;
    size_t first; // the reader that the next turn begins with
    struct tsi_arena scratch;
    struct tsi_wire_buf out;
    uint64_t bad_frames;
};

// Puts a request at the end of the reader's line, or notes a probe.
void tsi_server_ask(struct tsi_server *server, struct tsi_reader *reader,
                    struct tsi_request request);

// Frees the reader's line.
void tsi_server_drop_line(struct tsi_reader *reader);

// Takes in the reader's requests and answers them, as far as its connection has room and until
// about `bytes` are sent. Returns the bytes that it has sent.
uint64_t tsi_server_answer(struct tsi_server *server, struct tsi_reader *reader, uint64_t bytes,
                           uint64_t now_ns);

#endif
