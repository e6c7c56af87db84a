// SPDX-License-Identifier: Apache-2.0
//
// ZeroMQ as this project uses it: one context a process, sockets with all options set before they
// bind or connect, CURVE with enforced authentication on tcp. Chunks travel over streams instead
// (stream.h), which take their keys from here.
//
// A socket belongs to one thread. Nothing here uses CZMQ's globals, so that a program that embeds
// the library keeps its signal handlers.

#ifndef TSI_NET_NET_H
#define TSI_NET_NET_H

#include <stddef.h>
#include <stdint.h>

#include <zmq.h>

#include "engine/net/connection.h"

struct tsi_net; // the context and the keys
struct tsi_relay_link;
struct tsi_tls;

// `connection` gives the member keys; `scheduler_secret` (may be NULL) is for the scheduler alone.
// NULL on failure.
struct tsi_net *tsi_net_new(const struct tsi_connection *connection, const char *scheduler_secret,
                            struct tsi_error *error);
void tsi_net_free(struct tsi_net *net); // all sockets must be closed

// Sets `*tls` to the encryption of data connections at `address`, or to NULL if they have none.
// Fails for tcp without keys, unless the connection says that it is insecure.
tess_status tsi_net_tls(struct tsi_net *net, const char *address, struct tsi_tls **tls,
                        struct tsi_error *error);

// Notes the numbers that the scheduler's WELCOME has given this process.
void tsi_net_join(struct tsi_net *net, uint32_t peer, uint32_t epoch);
struct tsi_relay_link *tsi_net_relay_link(struct tsi_net *net);

// The public key of the cluster's members, "" without keys.
const char *tsi_net_member_public(const struct tsi_net *net);

// Fills the keys of `connection` and `scheduler_secret` with fresh ones.
tess_status tsi_net_make_keys(struct tsi_connection *connection,
                              char scheduler_secret[TSI_KEY_TEXT], struct tsi_error *error);

// Messages that a socket takes in of each peer before it is read; the rest stays with the kernel
// and the peer.
enum { TSI_NET_UNREAD_MESSAGES = 64 };

// What encryption adds to a message: the name of its command, a nonce, a code and its flags.
enum { TSI_NET_CURVE_BYTES = 8 + 8 + 16 + 1 };

// The settings of all tcp connections.
enum {
    TSI_NET_BACKLOG = 4096,
    TSI_NET_KEEPALIVE_IDLE_S = 30,
    TSI_NET_KEEPALIVE_STEP_S = 10,
    TSI_NET_KEEPALIVE_TRIES = 3,
    TSI_NET_PATIENCE_MS = 60000, // that bytes wait for a peer before the connection is given up
};

// Fails unless `address` may be listened at: for tcp without keys, unless the connection says that
// it is insecure, and for an ipc path that is abstract or in use.
tess_status tsi_net_check_address(const struct tsi_net *net, const char *address,
                                  struct tsi_error *error);

// A ROUTER bound to `address` ("tcp://host:0" and "tcp://host:*" take any free port); where it
// really is in `bound`. With keys the scheduler binds with its own, everybody else with those of
// the members, and an authenticator is started first and tested: a stranger's key must be refused.
// Over ipc only processes of the same user get in.
void *tsi_net_bind(struct tsi_net *net, const char *address, char *bound, size_t bound_bytes,
                   struct tsi_error *error);

// A DEALER connected to `address`. `server_public` (NULL or "": no keys) is the key of whoever is
// there; only an insecure network connects to a tcp address without one.
void *tsi_net_connect(struct tsi_net *net, const char *address, const char *server_public,
                      struct tsi_error *error);

// The same, and sets `*monitor` to the socket's tsi_net_monitor() on success. The monitor is
// attached before the socket connects, because libzmq reports a failed handshake only once.
void *tsi_net_connect_watched(struct tsi_net *net, const char *address, const char *server_public,
                              void **monitor, struct tsi_error *error);

// A socket that becomes readable when a connection of `socket` breaks, or never comes to be though
// somebody is there. monitor.c has these.
void *tsi_net_monitor(struct tsi_net *net, void *socket, struct tsi_error *error);

// Who has connected to a socket that listens, as far as one has to know to tell of those that were
// refused. All zero at first.
enum { TSI_NET_GUESTS_MAX = 64, TSI_NET_HOST_TEXT = 48 };
struct tsi_net_guests {
    bool is_refused; // the one whose connection ends next
    struct {
        int file;
        char host[TSI_NET_HOST_TEXT];
    } items[TSI_NET_GUESTS_MAX];
};

enum tsi_net_news {
    TSI_NET_QUIET,
    TSI_NET_BROKE,   // a connection that there was
    TSI_NET_REFUSED, // one that was not to be, since the keys of its two ends do not fit
    TSI_NET_FULL,    // one that could not be accepted for lack of descriptors
};

// The next thing that the monitor of a socket that listens tells; `host` says who was refused, ""
// if that is not known.
enum tsi_net_news tsi_net_next_guest(void *monitor, struct tsi_net_guests *guests,
                                     char host[TSI_NET_HOST_TEXT]);

// Empties the monitor, and tells whether a connection broke. `*refusals`, which may be NULL, grows
// when somebody was there and ended the connection before it began, as one does whose keys are
// others: by one, since a process that just ends looks the same, or by TSI_NET_REFUSALS_SURE. A
// tunnel without a far end does that too, so ask tsi_diagnose() before blaming the keys.
enum { TSI_NET_REFUSALS_SURE = 3 };
bool tsi_net_broke(void *monitor, int *refusals);

// A socket for a monitor of the library's: monitor.c is the one to ask for it.
void *tsi_net_pair(struct tsi_net *net);

// Closes `monitor` (which may be NULL), and must do so before `socket` is closed: a monitor that is
// only closed leaves the transport's thread waiting for a reader of the next event, for ever.
void tsi_net_unwatch(void *socket, void *monitor);

// Closes; what is queued gets `linger_ms` to leave. Accepts NULL.
void tsi_net_close(void *socket, int linger_ms);

// A fresh ipc address in the user's directory, or "tcp://<host>:*" where `like` is a tcp address:
// for data sockets that must be reached from where `like` is.
tess_status tsi_net_data_address(const char *like, const char *host, char *out, size_t bytes,
                                 struct tsi_error *error);

// Sends one frame to the peer behind `route` of a ROUTER (NULL, 0: a DEALER has one peer). Never
// blocks. false: the peer is gone (errno EHOSTUNREACH) or its queue is full (EAGAIN).
struct tsi_route {
    unsigned char bytes[16];
    size_t count;
};
bool tsi_net_send(void *socket, const struct tsi_route *route, const void *bytes, size_t count);

// The same with a frame of libzmq's, which it takes whether it is sent or not.
bool tsi_net_send_frame(void *socket, const struct tsi_route *route, zmq_msg_t *frame);

// The same, but with `more` it leaves only with the next one, together with which it is one message
// of the transport; that one then has no route. A receiver takes so many frames at once.
enum { TSI_NET_FRAMES_MAX = 4 };
bool tsi_net_send_part(void *socket, const struct tsi_route *route, zmq_msg_t *frame, bool more);

// Whether the transport made the route: five bytes, of which the first is 0. A peer may choose
// another name for itself, but none of ours does, and such a name could be taken for somebody
// else's number.
bool tsi_net_is_own_route(const struct tsi_route *route);
bool tsi_net_is_same_route(const struct tsi_route *one, const struct tsi_route *other);

// Receives one message without blocking: its route (ROUTER only; NULL for a DEALER) and its frames.
// Frames beyond `frame_count` are dropped. 0: nothing
// there; otherwise the number of frames, which the caller closes. A route that is none of libzmq's
// own (a peer may choose a longer one) comes as one of 0 bytes: nothing can be sent there.
int tsi_net_receive(void *socket, struct tsi_route *route, zmq_msg_t *frames, int frame_count);
void tsi_net_close_frames(zmq_msg_t *frames, int count);

// The identity of this host: boot, namespaces and user, so that equal means that ipc and shared
// memory reach. At most TSI_WIRE_NAME_MAX characters.
void tsi_net_host_identity(char *out, size_t bytes);

#endif
