// SPDX-License-Identifier: Apache-2.0
//
// One end of a data connection that a test drives by hand, as a reader or as a server.

#ifndef TESS_TEST_WIRE_END_H
#define TESS_TEST_WIRE_END_H

#include "engine/net/stream.h"

struct test_end {
    struct tsi_net *net; // NULL at a server's end
    int events;
    struct tsi_stream *stream;
    struct tsi_arena scratch;
    bool has_sent;
    void (*meanwhile)(void); // called while it waits, for the other end's turns; may be NULL
};

// `keys` may be NULL for none. A tcp connection without keys is then not encrypted.
struct test_end test_end_connect(const char *endpoint, const struct tsi_connection *keys);

// Waits for a connection without encryption. Its stream is NULL if none came.
struct test_end test_end_accept(int listener, int patience_ms);
void test_end_close(struct test_end *end);

// Both wait until the socket has taken the frame, and return false if the connection ends first.
bool test_end_send_bytes(struct test_end *end, const void *bytes, size_t count);
bool test_end_send(struct test_end *end, const struct tsi_message *message, const void *data);

// Takes the next message, with its data in `segment.bytes` if it is a SEGMENT. Returns false if
// none comes in time, or the connection has ended.
bool test_end_receive(struct test_end *end, struct tsi_message *message, int patience_ms);

// Whether a GET on a new connection is answered.
bool test_end_is_answered(const char *endpoint, const struct tsi_connection *keys, tsi_key key);

#endif
