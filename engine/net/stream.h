// SPDX-License-Identifier: Apache-2.0
//
// A data connection: frames over one non-blocking TCP or Unix socket, with TLS if the cluster has
// keys. A frame is a u32 length followed by that many bytes.
//
// A stream takes one descriptor, and queues at most 64 KiB of small frames and one segment, which
// it sends from the chunk's own memory. Its owner polls the epoll descriptor that it was given.

#ifndef TSI_NET_STREAM_H
#define TSI_NET_STREAM_H

#include "engine/base/buf.h"
#include "engine/net/address.h"
#include "engine/net/net.h"

struct tsi_stream;

struct tsi_stream_settings {
    struct tsi_tls *tls; // NULL: no encryption
    int events;          // the epoll descriptor
    uint64_t tag;        // the data of this stream's events
    size_t frame_bytes_max;
};

// Both return NULL when memory is out. Any other failure gives a stream that has ended.
struct tsi_stream *tsi_stream_connect(const struct tsi_address *to,
                                      const struct tsi_stream_settings *settings);
struct tsi_stream *tsi_stream_adopt(int fd, const struct tsi_stream_settings *settings);
void tsi_stream_close(struct tsi_stream *stream); // accepts NULL

// Tells the stream of an event that epoll has reported for it.
void tsi_stream_wake(struct tsi_stream *stream, uint32_t events);

// Whether tsi_stream_receive() may find something without a further event.
bool tsi_stream_has_input(const struct tsi_stream *stream);

// Returns the next frame, which is valid until the next call, or NULL if there is none. A handshake
// only advances here, so flush the stream afterwards.
const unsigned char *tsi_stream_receive(struct tsi_stream *stream, size_t *count);

// Whether tsi_stream_send() may be called.
bool tsi_stream_has_room(const struct tsi_stream *stream);

// A frame that consists of a message and, if `chunk` is not NULL, a part of that chunk.
struct tsi_frame {
    const unsigned char *head;
    size_t head_bytes;
    struct tsi_buf *chunk;
    uint64_t offset;
    size_t count;
};

// Queues a frame. The stream takes its own reference to the chunk.
void tsi_stream_send(struct tsi_stream *stream, const struct tsi_frame *frame);

// Sends as much as the socket takes. Returns true if nothing remains.
bool tsi_stream_flush(struct tsi_stream *stream);

// Frees the buffers that are empty.
void tsi_stream_trim(struct tsi_stream *stream);

// Whether the other host has accepted the connection, even if it has ended since.
bool tsi_stream_was_connected(const struct tsi_stream *stream);

// Whether the other host acknowledges what is sent, even if its process does not read it.
bool tsi_stream_is_acknowledged(const struct tsi_stream *stream);

// 0 while the stream is open, and otherwise an error number. Besides those of sockets and of
// tsi_tls_read(), it is EPIPE if the other end closed it, and EMSGSIZE for a frame that is too
// long.
int tsi_stream_failure(const struct tsi_stream *stream);

// Ends the stream with that error number, unless it has ended already.
void tsi_stream_end(struct tsi_stream *stream, int failure);

#endif
