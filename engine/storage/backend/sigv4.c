// SPDX-License-Identifier: Apache-2.0
//
// The path and the query are signed exactly as they are sent.

#include "engine/storage/backend/sigv4.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/check.h"
#include "engine/base/number.h"

#define ALGORITHM "AWS4-HMAC-SHA256"

enum { HEADERS_MAX = 16, DATE_LENGTH = 8 };

struct address {
    const char *host; // with its port, unless that is the default
    const char *path;
    const char *query;
};

// Returns "" for a part that the URL lacks, and NULL if memory runs out.
static const char *
part_of(struct tsi_arena *arena, CURLU *url, CURLUPart which)
{
    char *text = NULL;
    if (tsi_curl.curl_url_get(url, which, &text, CURLU_NO_DEFAULT_PORT) == CURLUE_OUT_OF_MEMORY) {
        return NULL;
    }
    const char *part = tsi_arena_strdup(arena, text != NULL ? text : "");
    tsi_curl.curl_free(text);
    return part;
}

// An invalid URL gets empty parts, since libcurl will report it when it sends the request.
static bool
parse_address(struct tsi_arena *arena, const char *text, struct address *address)
{
    *address = (struct address){0};
    CURLU *url = tsi_curl.curl_url();
    if (url != NULL && tsi_curl.curl_url_set(url, CURLUPART_URL, text, CURLU_GUESS_SCHEME) !=
                           CURLUE_OUT_OF_MEMORY) {
        const char *host = part_of(arena, url, CURLUPART_HOST);
        const char *port = part_of(arena, url, CURLUPART_PORT);
        if (host != NULL && port != NULL) {
            address->host = port[0] != '\0' ? tsi_arena_printf(arena, "%s:%s", host, port) : host;
        }
        address->path = part_of(arena, url, CURLUPART_PATH);
        address->query = part_of(arena, url, CURLUPART_QUERY);
    }
    tsi_curl.curl_url_cleanup(url);
    return address->host != NULL && address->path != NULL && address->query != NULL;
}

// Compares the names, of which one may be the beginning of the other.
static int
compare_lines(const void *a, const void *b)
{
    const char *first = *(const char *const *)a;
    const char *second = *(const char *const *)b;
    const size_t first_length = strcspn(first, ":");
    const size_t second_length = strcspn(second, ":");
    const int order = memcmp(first, second, tsi_number_smaller_u64(first_length, second_length));
    return order != 0 ? order : (first_length > second_length) - (first_length < second_length);
}

// Returns the sorted headers as "name:value" lines, and their names with semicolons between them.
static const char *
list_headers(struct tsi_arena *arena, const struct curl_slist *headers, const char **names)
{
    const char *sorted[HEADERS_MAX];
    size_t count = 0;
    for (; headers != NULL; headers = headers->next) {
        TSI_CHECK(count < HEADERS_MAX);
        sorted[count++] = headers->data;
    }
    qsort(sorted, count, sizeof *sorted, compare_lines);
    const char *lines = "";
    *names = "";
    for (size_t i = 0; i < count && lines != NULL && *names != NULL; i++) {
        const int length = (int)strcspn(sorted[i], ":");
        const char *value = sorted[i] + length + strlen(": ");
        lines = tsi_arena_printf(arena, "%s%.*s:%s\n", lines, length, sorted[i], value);
        *names = tsi_arena_printf(arena, "%s%s%.*s", *names, i > 0 ? ";" : "", length, sorted[i]);
    }
    return *names != NULL ? lines : NULL;
}

// Returns the value of the header "authorization", or NULL.
static const char *
authorize(struct tsi_arena *arena, const struct tsi_sigv4_request *request,
          const struct address *address, const char *now, const struct curl_slist *headers)
{
    const char *names;
    const char *lines = list_headers(arena, headers, &names);
    if (lines == NULL) {
        return NULL;
    }
    const char *canonical =
        tsi_arena_printf(arena, "%s\n%s\n%s\n%s\n%s\n%s", request->method, address->path,
                         address->query, lines, names, request->content_hash);
    const char *date = tsi_arena_printf(arena, "%.*s", DATE_LENGTH, now);
    const char *scope =
        tsi_arena_printf(arena, "%.*s/%s/s3/aws4_request", DATE_LENGTH, now, request->region);
    const char *secret = tsi_arena_printf(arena, "AWS4%s", request->keys->secret);
    char hash[TSI_DIGEST_HEX_MAX];
    if (canonical == NULL || date == NULL || scope == NULL || secret == NULL ||
        !tsi_digest_hex(TSI_DIGEST_SHA256,
                        (struct tsi_span){(const void *)canonical, strlen(canonical)}, hash)) {
        return NULL;
    }
    const char *text = tsi_arena_printf(arena, ALGORITHM "\n%s\n%s\n%s", now, scope, hash);
    const char *const chain[] = {date, request->region, "s3", "aws4_request", text, NULL};
    char signature[TSI_DIGEST_HEX_MAX];
    if (text == NULL || !tsi_digest_hmac_chain(secret, chain, signature)) {
        return NULL;
    }
    return tsi_arena_printf(arena, ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=%s",
                            request->keys->key, scope, names, signature);
}

bool
tsi_sigv4_sign(struct tsi_arena *arena, const struct tsi_sigv4_request *request,
               struct curl_slist **headers)
{
    const time_t seconds = time(NULL);
    struct tm calendar;
    char now[sizeof "YYYYMMDDThhmmssZ"];
    strftime(now, sizeof now, "%Y%m%dT%H%M%SZ", gmtime_r(&seconds, &calendar));

    // The caller's arena lasts for many requests, so it gets only the headers.
    struct tsi_arena scratch = {0};
    struct address address;
    const char *token = request->keys->token;
    const bool has_headers =
        parse_address(&scratch, request->url, &address) &&
        tsi_curl_add_header(arena, headers, "host", address.host) &&
        tsi_curl_add_header(arena, headers, "x-amz-content-sha256", request->content_hash) &&
        tsi_curl_add_header(arena, headers, "x-amz-date", now) &&
        (token == NULL || tsi_curl_add_header(arena, headers, "x-amz-security-token", token));
    const char *value = has_headers ? authorize(&scratch, request, &address, now, *headers) : NULL;
    const bool is_signed =
        value != NULL && tsi_curl_add_header(arena, headers, "authorization", value);
    tsi_arena_fini(&scratch);
    return is_signed;
}
