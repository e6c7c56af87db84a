// SPDX-License-Identifier: Apache-2.0
//
// The filter that keeps secrets out of errors, logs, the status and journals. These are secrets:
//
// - the query of a URL, if it has a '=', as in https://host/a.zarr?sig=123;
// - the password of a URL, and for HTTP also a user without a password;
// - a quoted value that follows a name such as `password`, as in password='123' or {'secret': '1'},
//   and the same in a pickle.

#ifndef TSI_BASE_SECRETS_H
#define TSI_BASE_SECRETS_H

#include <stddef.h>

#define TSI_SECRET_HIDDEN "***"

struct tsi_secret {
    size_t start;
    size_t count; // 0: there is none
};

// The first secret in `bytes`, which need not be text. A hidden one does not count.
[[nodiscard]] struct tsi_secret tsi_secrets_find(const void *bytes, size_t count);

// Replaces each secret by TSI_SECRET_HIDDEN, or by as much of it as has room.
void tsi_secrets_hide(char *text);

#endif
