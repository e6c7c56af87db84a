// SPDX-License-Identifier: Apache-2.0
//
// The time is linear for any bytes. A search goes on after a secret and within its URL, which may
// have two.

#include "engine/base/secrets.h"

#include <string.h>
#include <strings.h>

struct scan {
    const unsigned char *bytes;
    size_t count;
    size_t url_end; // of the URL that the search is in
};

static bool
is_quote(unsigned char byte)
{
    return byte == '\'' || byte == '"';
}

// The end of the URL or of its part that continues at `at`: the first of `stops`, if there is one.
static size_t
end_of_part(struct scan scan, size_t at, const char *stops)
{
    for (; at < scan.count; at++) {
        const unsigned char byte = scan.bytes[at];
        if (byte <= ' ' || byte > '~' || is_quote(byte) || byte == '<' || byte == '>' ||
            strchr(stops, byte) != nullptr) {
            break;
        }
    }
    return at;
}

static bool
ends_with(struct scan scan, size_t end, const char *word)
{
    const size_t count = strlen(word);
    return end >= count && strncasecmp((const char *)scan.bytes + end - count, word, count) == 0;
}

static struct tsi_secret
unless_hidden(struct scan scan, size_t start, size_t end)
{
    size_t at = start;
    while (at < end && scan.bytes[at] == TSI_SECRET_HIDDEN[0]) {
        at++;
    }
    return (struct tsi_secret){start, at < end ? end - start : 0};
}

// `colon` is that of "://", and the host ends at `end`.
static struct tsi_secret
password_of(struct scan scan, size_t colon, size_t end)
{
    const unsigned char *user = scan.bytes + colon + strlen("://");
    const unsigned char *host = memrchr(user, '@', (size_t)(scan.bytes + end - user));
    const unsigned char *sign =
        host != nullptr ? memchr(user, ':', (size_t)(host - user)) : nullptr;
    const bool is_web = ends_with(scan, colon, "http") || ends_with(scan, colon, "https");
    if (host == nullptr || (sign == nullptr && !is_web)) {
        return (struct tsi_secret){};
    }
    const unsigned char *start = sign != nullptr ? sign + 1 : user;
    return unless_hidden(scan, (size_t)(start - scan.bytes), (size_t)(host - scan.bytes));
}

// The query ends at `end`, apart from the punctuation of a sentence around it.
static struct tsi_secret
query_of(struct scan scan, size_t start, size_t end)
{
    if (memchr(scan.bytes + start, '=', end - start) == nullptr) {
        return (struct tsi_secret){};
    }
    while (strchr(".,:;)]", scan.bytes[end - 1]) != nullptr) {
        end--;
    }
    return (struct tsi_secret){start, end - start};
}

static bool
is_secret_name(struct scan scan, size_t end)
{
    static const char *const endings[] = {
        "secret",      "password",          "authorization", "cookie", "_token",
        "-token",      "api_key",           "api-key",       "apikey", "access_key",
        "account_key", "connection_string", "'sig",          "\3sig",  "-signature",
    };
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        if (ends_with(scan, end, endings[i])) {
            return true;
        }
    }
    return false;
}

// The value of name='value' or 'name': 'value', if the sign is at `sign`. A text that was cut may
// lack the closing quote.
static struct tsi_secret
value_of(struct scan scan, size_t sign)
{
    const bool is_item = scan.bytes[sign] == ':';
    size_t quote = sign + 1;
    quote += quote < scan.count && scan.bytes[quote] == ' ';
    if (quote >= scan.count || !is_quote(scan.bytes[quote]) ||
        (is_item && (sign == 0 || !is_quote(scan.bytes[sign - 1]))) ||
        !is_secret_name(scan, sign - is_item)) {
        return (struct tsi_secret){};
    }
    const unsigned char *value = scan.bytes + quote + 1;
    const unsigned char *end = memchr(value, scan.bytes[quote], scan.count - quote - 1);
    return unless_hidden(scan, quote + 1, end != nullptr ? (size_t)(end - scan.bytes) : scan.count);
}

// In a pickle, a short text is the opcode SHORT_TEXT, its length and its bytes, and MEMOIZE
// follows.
enum { PICKLE_SHORT_TEXT = 0x8C, PICKLE_TEXT = 'X', PICKLE_MEMOIZE = 0x94 };

// The start of the text that follows a name in a pickle, if that name ends at `end`.
static struct tsi_secret
pickled_value_of(struct scan scan, size_t end)
{
    const bool has_text = scan.count - end > 3 && (scan.bytes[end + 1] == PICKLE_SHORT_TEXT ||
                                                   scan.bytes[end + 1] == PICKLE_TEXT);
    return (struct tsi_secret){end + 1, has_text && is_secret_name(scan, end)};
}

// The first secret whose sign is at `at` or later.
static struct tsi_secret
find_next(struct scan *scan, size_t at)
{
    struct tsi_secret found = {};
    for (; at < scan->count && found.count == 0; at++) {
        const unsigned char byte = scan->bytes[at];
        if (byte == ':' && scan->count - at > 2 && memcmp(scan->bytes + at, "://", 3) == 0) {
            scan->url_end = at < scan->url_end ? scan->url_end : end_of_part(*scan, at, "");
            found = password_of(*scan, at, end_of_part(*scan, at + 3, "/?"));
        } else if (byte == '?' && at < scan->url_end) {
            found = query_of(*scan, at + 1, scan->url_end);
            at = scan->url_end - 1;
        } else if (byte == ':' || byte == '=') {
            found = value_of(*scan, at);
        } else if (byte == PICKLE_MEMOIZE) {
            found = pickled_value_of(*scan, at);
        }
    }
    return found;
}

struct tsi_secret
tsi_secrets_find(const void *bytes, size_t count)
{
    return find_next(&(struct scan){.bytes = bytes, .count = count}, 0);
}

// The text is first marked and then shortened, because a search looks back at names.
void
tsi_secrets_hide(char *text)
{
    struct scan scan = {.bytes = (const unsigned char *)text, .count = strlen(text)};
    struct tsi_secret secret = find_next(&scan, 0);
    if (secret.count == 0) {
        return;
    }
    for (; secret.count > 0; secret = find_next(&scan, secret.start + secret.count)) {
        memset(text + secret.start, '\0', secret.count);
        memcpy(text + secret.start, TSI_SECRET_HIDDEN, strnlen(TSI_SECRET_HIDDEN, secret.count));
    }
    size_t kept = 0;
    for (size_t at = 0; at < scan.count; at++) {
        text[kept] = text[at];
        kept += text[at] != '\0';
    }
    text[kept] = '\0';
}
