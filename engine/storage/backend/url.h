// SPDX-License-Identifier: Apache-2.0
//
// Addresses of stores: their form, and which of them this process may ask.

#ifndef TSI_STORAGE_BACKEND_URL_H
#define TSI_STORAGE_BACKEND_URL_H

#include "engine/base/arena.h"
#include "engine/base/error.h"

// Whether it begins with a scheme and "://".
bool tsi_url_is(const char *location);

// What follows "s3://" or "gs://"; NULL for other addresses.
const char *tsi_url_in_bucket(const char *url);

// Its length without trailing slashes.
size_t tsi_url_length(const char *url);

// Whole names count: "https://a.org" is no prefix of "https://a.org.example".
bool tsi_url_is_below(const char *url, const char *prefix);

// Whether "." or ".." is one of the names between its slashes.
bool tsi_url_has_dots(const char *path);

// Fails with TESS_EINVAL unless it is a plain address of http, https, s3 or gs: without a user or a
// query, which may be secrets, and without anything that a server may take for "..".
tess_status tsi_url_check_form(const char *url, struct tsi_error *error);

// No address may be asked until one of these is called. The first, which a worker calls, allows
// those below `prefixes` alone, until it is called with NULL and 0; their memory must stay. The
// second allows all while the first does not hold: the process's own program has named one.
void tsi_url_restrict(const char *const *prefixes, int count);
void tsi_url_trust(void);

// Fails as tsi_url_check_form(), and with TESS_EACCESS if what is below `name` at `url` is not
// allowed.
tess_status tsi_url_check(const char *url, const char *name, struct tsi_error *error);

// Fails with TESS_EACCESS unless a request for `from`, of http or https, may be sent on to `to`.
tess_status tsi_url_check_redirect(const char *from, const char *to, struct tsi_error *error);

// Whether tsi_url_join() leaves `key` as it is.
bool tsi_url_is_unescaped(const char *key);

// Undoes the escapes of a part of an address of http or https, in place. Fails with TESS_ENOMEM,
// and as tsi_curl_load().
tess_status tsi_url_unescape(char *text, struct tsi_error *error);

// `text` as the value of a query parameter; NULL when memory is out or libcurl is missing.
char *tsi_url_escape(struct tsi_arena *arena, const char *text);

// `base`, a slash and `key` with its characters escaped as S3 signs them; NULL likewise.
const char *tsi_url_join(struct tsi_arena *arena, const char *base, const char *key);

#endif
