// SPDX-License-Identifier: Apache-2.0
//
// The keys of a cluster in a file, so that they outlive its scheduler: whoever has a copy of an
// earlier connection file then still gets in. Unlike the connection file it has the scheduler's own
// secret. It needs only random characters, so a tool such as Helm can write it before there is a
// scheduler.
//
// A file of member keys has the scheduler's public key in place of its secret. It serves workers
// and clients, together with an address.

#ifndef TSI_NET_KEYS_H
#define TSI_NET_KEYS_H

#include <stdio.h>

#include "engine/net/connection.h"

// Takes the keys in the file at `path` into the connection and `scheduler_secret`. `*is_absent`
// tells whether there is no such file, which is an error, too. Fails with TESS_EFORMAT if it is
// none of ours or its keys do not fit each other, TESS_EACCESS if others may read it.
tess_status tsi_keys_read(const char *path, struct tsi_connection *connection,
                          char scheduler_secret[TSI_KEY_TEXT], bool *is_absent,
                          struct tsi_error *error);

// Like tsi_keys_read(), but takes only what a member needs, from a file of either kind.
tess_status tsi_keys_read_member(const char *path, struct tsi_connection *connection,
                                 bool *is_absent, struct tsi_error *error);

// Prints a file of member keys. Returns false if that fails.
bool tsi_keys_print_member(const struct tsi_connection *connection, FILE *out);

tess_status tsi_keys_write(const char *path, const struct tsi_connection *connection,
                           const char *scheduler_secret, struct tsi_error *error);

#endif
