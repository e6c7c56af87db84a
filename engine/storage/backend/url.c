// SPDX-License-Identifier: Apache-2.0
//
// Addresses are compared as text, so anything that a server might read as another path is refused.
// libcurl's parser cannot decide that: it removes ".." from a path, and knows no buckets.

#include "engine/storage/backend/url.h"

#include <stdio.h>
#include <string.h>

#include "engine/storage/backend/curl.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/lock.h"

#define NOT_ALLOWED "the address is not one that --allow-url permits here"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// Under TSI_LOCK_URLS.
static bool is_restricted;
static bool is_trusted;
static const char *const *allowed;
static int allowed_count;

static bool
begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

size_t
tsi_url_length(const char *url)
{
    size_t length = strlen(url);
    while (length > 0 && url[length - 1] == '/') {
        length--;
    }
    return length;
}

bool
tsi_url_is_below(const char *url, const char *prefix)
{
    const size_t length = tsi_url_length(prefix);
    return strncmp(url, prefix, length) == 0 && (url[length] == '/' || url[length] == '\0');
}

bool
tsi_url_is(const char *location)
{
    const size_t scheme = strspn(location, LETTERS);
    return scheme > 0 && begins_with(location + scheme, "://");
}

const char *
tsi_url_in_bucket(const char *url)
{
    const bool is_bucket =
        begins_with(url, "s3://") || begins_with(url, "gs://") || begins_with(url, "gcs://");
    return is_bucket ? url + strcspn(url, "/") + 2 : NULL;
}

static bool
is_web(const char *url)
{
    return begins_with(url, "http://") || begins_with(url, "https://");
}

bool
tsi_url_has_dots(const char *path)
{
    // Some servers end a name at a backslash or a semicolon.
    for (const char *name = path;; name++) {
        const size_t length = strcspn(name, "/\\;");
        if (length > 0 && length <= 2 && strspn(name, ".") == length) {
            return true;
        }
        name += length;
        if (*name == '\0') {
            return false;
        }
    }
}

tess_status
tsi_url_check_form(const char *url, struct tsi_error *error)
{
    const bool is_bucket = tsi_url_in_bucket(url) != NULL;
    if (!is_bucket && !is_web(url)) {
        return tsi_error_unsupported(
            error, TESS_EINVAL,
            "addresses of '%.*s' are not supported; those of http, https, s3 and gs are",
            (int)strcspn(url, ":"), url);
    }
    const char *host = url + strcspn(url, "/") + 2;
    const size_t length = strcspn(host, "/");
    bool is_plain =
        length > 0 && strspn(host, LETTERS "-._:[]") == length && !tsi_url_has_dots(host);
    static const char *const refused[] = {"?", "#", " ", "%2e", "%2f", "%5c", "%3b", "%25"};
    for (size_t i = 0; i < sizeof refused / sizeof refused[0] && !is_bucket; i++) {
        is_plain &= strcasestr(host, refused[i]) == NULL;
    }
    return is_plain
               ? TESS_OK
               : tsi_error_set(
                     error, TESS_EINVAL,
                     "an address must have a host and a path, and no user, query, space or '..'");
}

void
tsi_url_restrict(const char *const *prefixes, int count)
{
    tsi_lock_take(TSI_LOCK_URLS);
    is_restricted = prefixes != NULL;
    allowed = prefixes;
    allowed_count = count;
    tsi_lock_give(TSI_LOCK_URLS);
}

void
tsi_url_trust(void)
{
    tsi_lock_take(TSI_LOCK_URLS);
    is_trusted = true;
    tsi_lock_give(TSI_LOCK_URLS);
}

tess_status
tsi_url_check(const char *url, const char *name, struct tsi_error *error)
{
    char whole[TSI_PATH_MAX];
    tess_status status = tsi_url_check_form(url, error);
    status = status == TESS_OK ? tsi_disk_join(whole, url, name, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    tsi_lock_take(TSI_LOCK_URLS);
    bool is_allowed = is_trusted && !is_restricted;
    for (int i = 0; i < allowed_count; i++) {
        is_allowed |= tsi_url_is_below(whole, allowed[i]);
    }
    tsi_lock_give(TSI_LOCK_URLS);
    if (!is_allowed || tsi_url_has_dots(name)) {
        return tsi_error_set(error, TESS_EACCESS, NOT_ALLOWED);
    }
    return TESS_OK;
}

tess_status
tsi_url_check_redirect(const char *from, const char *to, struct tsi_error *error)
{
    char plain[TSI_PATH_MAX];
    if (!is_web(to) || (begins_with(from, "https:") && !begins_with(to, "https:"))) {
        return tsi_error_set(error, TESS_EACCESS, "no redirection may lead out of %s",
                             is_web(to) ? "TLS" : "HTTP");
    }
    tsi_lock_take(TSI_LOCK_URLS);
    const bool is_free = is_trusted && !is_restricted;
    tsi_lock_give(TSI_LOCK_URLS);
    const size_t length = strcspn(to, "?#");
    snprintf(plain, sizeof plain, "%.*s", (int)length, to);
    return is_free || (length < sizeof plain && tsi_url_check(plain, "", NULL) == TESS_OK)
               ? TESS_OK
               : tsi_error_set(error, TESS_EACCESS, NOT_ALLOWED);
}

bool
tsi_url_is_unescaped(const char *key)
{
    return key[strspn(key, LETTERS "-._~/")] == '\0';
}

char *
tsi_url_escape(struct tsi_arena *arena, const char *text)
{
    if (tsi_curl_load(nullptr) != TESS_OK) {
        return nullptr;
    }
    char *escaped = tsi_curl.curl_easy_escape(nullptr, text, 0);
    char *copy = escaped != nullptr ? tsi_arena_strdup(arena, escaped) : nullptr;
    tsi_curl.curl_free(escaped);
    return copy;
}

const char *
tsi_url_join(struct tsi_arena *arena, const char *base, const char *key)
{
    char *path = base != nullptr ? tsi_url_escape(arena, key) : nullptr;
    if (path == nullptr) {
        return nullptr;
    }
    for (char *slash = path; (slash = strstr(slash, "%2F")) != nullptr;) {
        *slash++ = '/';
        memmove(slash, slash + 2, strlen(slash + 2) + 1);
    }
    return tsi_arena_printf(arena, "%.*s/%s", (int)tsi_url_length(base), base, path);
}

tess_status
tsi_url_unescape(char *text, struct tsi_error *error)
{
    const tess_status status = tsi_curl_load(error);
    if (status != TESS_OK) {
        return status;
    }
    char *plain = tsi_curl.curl_easy_unescape(nullptr, text, 0, nullptr);
    if (plain == nullptr) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory for an address");
    }
    memcpy(text, plain, strlen(plain) + 1);
    tsi_curl.curl_free(plain);
    return TESS_OK;
}
