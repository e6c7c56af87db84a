// SPDX-License-Identifier: Apache-2.0
//
// TLS 1.3 for data connections. Both ends prove that they know the members' secret key, from which
// a pre-shared key is derived (RFC 8446, section 2.2). There are no certificates.

#ifndef TSI_NET_TLS_H
#define TSI_NET_TLS_H

#include <sys/types.h>

#include "engine/base/error.h"
#include "scheduler/wire/cursor.h"

struct tsi_tls;         // the key and the settings
struct tsi_tls_session; // one connection

// Loads OpenSSL if necessary. Returns NULL on failure.
struct tsi_tls *tsi_tls_new(const char *member_secret, struct tsi_error *error);
void tsi_tls_free(struct tsi_tls *tls); // after its sessions; accepts NULL

// A session that reads from the non-blocking socket `fd`. It never writes to the socket: it appends
// its records to `sealed`, and the caller sends them. Returns NULL when memory is out.
struct tsi_tls_session *tsi_tls_open(struct tsi_tls *tls, int fd, bool is_server,
                                     struct tsi_put *sealed);
void tsi_tls_close(struct tsi_tls_session *session); // accepts NULL

// Continues the handshake, and then reads like recv(). It fails with EAGAIN if there is nothing to
// read yet, with EKEYREJECTED if the handshake fails, and with EBADMSG for a damaged record.
ssize_t tsi_tls_read(struct tsi_tls_session *session, void *bytes, size_t count);

// Whether the other end has been authenticated. Nothing can be sealed before that.
bool tsi_tls_is_ready(const struct tsi_tls_session *session);

// Appends the records for `count` bytes. Returns false when memory is out.
bool tsi_tls_seal(struct tsi_tls_session *session, const void *bytes, size_t count);

#endif
