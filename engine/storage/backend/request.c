// SPDX-License-Identifier: Apache-2.0
//
// libcurl follows no redirection by itself, since each one has to be checked first. Requests are
// signed only while they go to the endpoint that the keys are meant for.

#include "engine/storage/backend/request.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "engine/storage/backend/signing.h"
#include "engine/storage/backend/sigv4.h"
#include "engine/storage/backend/trust.h"
#include "tessera/version.h"

#define REDIRECTS_MAX 10
#define PLAIN_BUCKETS_MAX 64
#define GOOGLE_HOST "https://storage.googleapis.com"
#define MD5_OF_NOTHING "1B2M2Y8AsgTpgAmY7PhCfg=="

enum {
    MOVED = 301,
    FOUND = 302,
    SEE_OTHER = 303,
    TEMPORARY = 307,
    PERMANENT = 308,
    BAD_REQUEST = 400,
    NOT_IMPLEMENTED = 501
};

static const char *
header_of(const struct tsi_request *request, const char *name)
{
    struct curl_header *header = NULL;
    return tsi_curl.curl_easy_header(request->easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK
               ? header->value
               : NULL;
}

void
tsi_request_read_head(struct tsi_request *request)
{
    long code = 0;
    curl_off_t length = -1;
    if (request->answer.code == 0) {
        tsi_curl.curl_easy_getinfo(request->easy, CURLINFO_RESPONSE_CODE, &code);
        tsi_curl.curl_easy_getinfo(request->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &length);
        const char *stored = header_of(request, "x-goog-stored-content-encoding");
        // Whatever the status of HeadBucket is, it only says where the request belongs.
        const struct tsi_answer_head head = {.code = request->asks_region ? MOVED : (int)code,
                                             .length = length,
                                             .range = header_of(request, "Content-Range"),
                                             .tag = header_of(request, "ETag"),
                                             .date = header_of(request, "Last-Modified"),
                                             .encoding = header_of(request, "Content-Encoding"),
                                             .stored_encoding = stored,
                                             .region = header_of(request, "x-amz-bucket-region")};
        tsi_answer_begin(&request->answer, &head);
    }
}

// Google lists its checksums, as in "crc32c=AAAAAA==,md5=...", in one header or in several.
static const char *
google_checksum(const struct tsi_request *request)
{
    const char *stored = header_of(request, "x-goog-stored-content-encoding");
    struct curl_header *header = NULL;
    for (size_t i = 0; (stored == NULL || strcmp(stored, "identity") == 0) &&
                       tsi_curl.curl_easy_header(request->easy, "x-goog-hash", i, CURLH_HEADER, -1,
                                                 &header) == CURLHE_OK;
         i++) {
        const char *found = strstr(header->value, "crc32c=");
        if (found != NULL) {
            return found + strlen("crc32c=");
        }
    }
    return NULL;
}

// The checksum of an object that was uploaded in parts may be one of their checksums. It then ends
// with their number, as in "-3", and cannot be compared.
bool
tsi_request_is_corrupt(const struct tsi_request *request, const struct tsi_route *route)
{
    static const char *const names[TSI_DIGEST_COUNT] = {
        [TSI_DIGEST_CRC32C] = "x-amz-checksum-crc32c",
        [TSI_DIGEST_CRC32] = "x-amz-checksum-crc32",
        [TSI_DIGEST_CRC64NVME] = "x-amz-checksum-crc64nvme",
        [TSI_DIGEST_SHA1] = "x-amz-checksum-sha1",
        [TSI_DIGEST_SHA256] = "x-amz-checksum-sha256",
        [TSI_DIGEST_MD5] = "Content-MD5"};
    const struct tsi_answer *answer = &request->answer;
    if (!tsi_answer_is_whole(answer) || route->server.transfer.skips_validation) {
        return false;
    }
    const char *type = header_of(request, "x-amz-checksum-type");
    if (type != NULL && strcmp(type, "COMPOSITE") == 0) {
        return false;
    }
    const struct tsi_span object = {answer->get->into, answer->kept_bytes};
    for (enum tsi_digest_kind kind = 0; kind < TSI_DIGEST_COUNT; kind++) {
        char own[TSI_DIGEST_TEXT_MAX];
        const char *told = header_of(request, names[kind]);
        told = told == NULL && kind == TSI_DIGEST_CRC32C ? google_checksum(request) : told;
        // Some servers send MD5 in hexadecimal, which has another length. Others report that
        // of the empty request which started a multipart upload.
        if (told != NULL && strcmp(told, MD5_OF_NOTHING) != 0 && strchr(told, '-') == NULL &&
            tsi_digest_text(kind, object, own) && strcspn(told, ", ") == strlen(own)) {
            return strncmp(told, own, strlen(own)) != 0;
        }
    }
    return false;
}

// Holds the mark of the bucket if its server rejects x-amz-checksum-mode.
static _Atomic uint64_t *
plain_bucket(const struct tsi_route *route)
{
    static _Atomic uint64_t marks[PLAIN_BUCKETS_MAX];
    return &marks[(route->server.mark >> 1) % PLAIN_BUCKETS_MAX];
}

// Servers name the cause in different ways, so only a success without the header proves it.
bool
tsi_request_drop_checksum(struct tsi_request *request, const struct tsi_route *route,
                          tess_status verdict)
{
    const int code = request->answer.code;
    if (verdict == TESS_OK && request->omits_checksum) {
        *plain_bucket(route) = route->server.mark;
    }
    const bool is_rejected = verdict == TESS_EIO && request->asks_checksum &&
                             (code == BAD_REQUEST || code == NOT_IMPLEMENTED);
    request->omits_checksum |= is_rejected;
    return is_rejected;
}

uint64_t
tsi_request_asked_pause_ns(const struct tsi_request *request)
{
    curl_off_t seconds = 0;
    tsi_curl.curl_easy_getinfo(request->easy, CURLINFO_RETRY_AFTER, &seconds);
    if (seconds > 0) {
        return tsi_saturate_multiply((uint64_t)seconds, TSI_SECOND);
    }
    const char *text = header_of(request, "x-amz-retry-after");
    const long long milliseconds = text != NULL ? strtoll(text, NULL, 10) : 0;
    return milliseconds > 0 ? tsi_saturate_multiply((uint64_t)milliseconds, TSI_MILLISECOND) : 0;
}

static int64_t
date_of(const struct tsi_request *request, const char *name)
{
    const char *text = header_of(request, name);
    return text != NULL ? (int64_t)tsi_curl.curl_getdate(text, NULL) : -1;
}

void
tsi_request_note_dates(const struct tsi_request *request, struct tsi_witness_dates *dates)
{
    const bool is_there = request->answer.get != NULL && !request->answer.get->is_missing;
    const int64_t given = is_there ? date_of(request, "Last-Modified") : -1;
    const int64_t modified = given > 0 ? given : INT64_MAX;
    dates->modified = modified > dates->modified ? modified : dates->modified;
    dates->answered = date_of(request, "Date");
}

static size_t
take_body(char *data, size_t size, size_t count, void *user)
{
    struct tsi_request *request = user;
    tsi_request_read_head(request);
    const struct tsi_span body = {(unsigned char *)data, size * count};
    return tsi_answer_take(&request->answer, body) ? body.bytes : 0;
}

// The signature is that of curl_prereq_callback.
static int
// NOLINTNEXTLINE(readability-non-const-parameter)
note_sending(void *user, char *remote_ip, char *local_ip, int remote_port, int local_port)
{
    struct tsi_request *request = user;
    (void)remote_ip, (void)local_ip, (void)remote_port, (void)local_port;
    request->is_resent = request->is_resent || request->is_sent;
    request->is_sent = true;
    return CURL_PREREQFUNC_OK;
}

static bool
set_text(CURL *easy, CURLoption option, const char *text)
{
    return text != NULL && tsi_curl.curl_easy_setopt(easy, option, text) == CURLE_OK;
}

static const char *
method_of(const struct tsi_request *request)
{
    if (request->asks_region) {
        return "HEAD";
    }
    if (request->answer.get != NULL) {
        return "GET";
    }
    if (request->answer.result != NULL && request->source == NULL) {
        return "POST";
    }
    return request->content.data != NULL ? "PUT" : "DELETE";
}

static bool
set_method(const struct tsi_request *request)
{
    const struct tsi_get *get = request->answer.get;
    char range[TSI_ANSWER_RANGE_MAX];
    if (request->asks_region) {
        return tsi_curl.curl_easy_setopt(request->easy, CURLOPT_NOBODY, 1L) == CURLE_OK;
    }
    if (get == NULL && request->content.data != NULL) {
        tsi_curl.curl_easy_setopt(request->easy, CURLOPT_POSTFIELDSIZE_LARGE,
                                  (curl_off_t)request->content.bytes);
        tsi_curl.curl_easy_setopt(request->easy, CURLOPT_POSTFIELDS, request->content.data);
    }
    if (get == NULL) {
        return set_text(request->easy, CURLOPT_CUSTOMREQUEST, method_of(request));
    }
    if (tsi_answer_asks_range(&request->answer)) {
        return set_text(request->easy, CURLOPT_RANGE, tsi_answer_range(&request->answer, range));
    }
    // No encoding is asked for, but libcurl then decodes one that the object is stored with.
    return !tsi_answer_is_decoded(&request->answer) ||
           set_text(request->easy, CURLOPT_ACCEPT_ENCODING, "identity");
}

static bool
sign(const struct tsi_request *request, struct tsi_route *route, struct curl_slist **headers)
{
    const struct tsi_bucket_server *server = &route->server;
    const struct tsi_provider_keys *keys = &server->credentials.keys;
    if (server->region == NULL) {
        const char *bearer = tsi_arena_printf(&route->arena, "Bearer %s", keys->token);
        return bearer != NULL &&
               tsi_curl_add_header(&route->arena, headers, "authorization", bearer) &&
               (keys->project == NULL ||
                tsi_curl_add_header(&route->arena, headers, "x-goog-user-project", keys->project));
    }
    char hash[TSI_DIGEST_HEX_MAX] = "UNSIGNED-PAYLOAD";
    const struct tsi_sigv4_request what = {method_of(request), request->url, hash, server->region,
                                           keys};
    const struct tsi_span content = request->asks_region ? (struct tsi_span){} : request->content;
    return (!server->transfer.signs_content || tsi_digest_hex(TSI_DIGEST_SHA256, content, hash)) &&
           tsi_sigv4_sign(&route->arena, &what, headers);
}

// Content-MD5 is the one checksum that all servers of S3's protocol verify. S3 reports the checksum
// of an object only on request.
static bool
add_checksums(struct tsi_request *request, struct tsi_route *route, struct curl_slist **headers)
{
    const struct tsi_answer *answer = &request->answer;
    if (request->md5[0] != '\0') {
        return tsi_curl_add_header(&route->arena, headers, "content-md5", request->md5);
    }
    request->asks_checksum = answer->get != NULL && !answer->is_listing &&
                             !tsi_answer_asks_range(answer) && route->server.region != NULL &&
                             !request->is_elsewhere && !route->server.transfer.skips_validation &&
                             !request->omits_checksum && *plain_bucket(route) != route->server.mark;
    return !request->asks_checksum ||
           tsi_curl_add_header(&route->arena, headers, "x-amz-checksum-mode", "ENABLED");
}

static bool
add_if_given(struct tsi_route *route, struct curl_slist **headers, const char *name,
             const char *value)
{
    return value == NULL || tsi_curl_add_header(&route->arena, headers, name, value);
}

static bool
add_headers(struct tsi_request *request, struct tsi_route *route, struct curl_slist **headers)
{
    const char *tag = request->tag;
    const char *type = request->content.data != NULL ? "application/octet-stream" : NULL;
    return add_if_given(route, headers, tag != NULL && tag[0] == '*' ? "if-none-match" : "if-match",
                        tag) &&
           add_if_given(route, headers, "content-type", type) &&
           add_if_given(route, headers, "x-amz-copy-source", request->source) &&
           add_if_given(route, headers, "x-amz-copy-source-range", request->source_range) &&
           add_checksums(request, route, headers);
}

static bool
set_headers(struct tsi_request *request, struct tsi_route *route)
{
    struct curl_slist *headers = NULL;
    return (request->asks_region || add_headers(request, route, &headers)) &&
           (!request->is_signed || sign(request, route, &headers)) &&
           tsi_curl.curl_easy_setopt(request->easy, CURLOPT_HTTPHEADER, headers) == CURLE_OK;
}

const char *
tsi_request_bucket_path(struct tsi_arena *arena, const struct tsi_objects *objects, const char *key)
{
    const char *path = tsi_url_in_bucket(objects->location->path);
    return tsi_arena_printf(arena, "%.*s/%s%s%s", (int)tsi_url_length(path), path, objects->prefix,
                            objects->prefix[0] != '\0' ? "/" : "", key);
}

// These three return NULL when memory is out.
static const char *
bucket_url(struct tsi_route *route)
{
    const char *bucket = tsi_url_in_bucket(route->objects->location->path);
    const char *endpoint = route->server.endpoint;
    return tsi_arena_printf(&route->arena, "%.*s/%.*s", (int)tsi_url_length(endpoint), endpoint,
                            route->server.is_virtual ? 0 : (int)strcspn(bucket, "/"), bucket);
}

// Google caches a public object by its URL, whatever the headers of a request say.
static const char *
bypass_cache(struct tsi_route *route, const char *url)
{
    const struct tsi_bucket_server *server = &route->server;
    const bool is_google = server->endpoint != NULL ? server->region == NULL
                                                    : tsi_url_is_below(server->base, GOOGLE_HOST);
    if (url == NULL || !is_google) {
        return url;
    }
    uint64_t words[] = {tsi_clock_ns(), 0};
    (void)!getrandom(&words[1], sizeof words[1], 0);
    return tsi_arena_printf(&route->arena, "%s?tessera=%016" PRIx64, url,
                            tsi_checksum(words, sizeof words));
}

static const char *
first_url(const struct tsi_request *request, struct tsi_route *route)
{
    struct tsi_arena *arena = &route->arena;
    const char *prefix = route->objects->prefix;
    const char *url = route->server.base; // if the location is a file
    if (request->asks_region) {
        return bucket_url(route);
    }
    if (request->is_to_bucket) {
        url = bucket_url(route);
    } else if (request->key[0] != '\0' || prefix[0] != '\0') {
        url = tsi_url_join(arena, tsi_url_join(arena, url, prefix), request->key);
    }
    if (url != NULL && request->query != NULL) {
        return tsi_arena_printf(arena, "%s?%s", url, request->query);
    }
    return request->answer.get != NULL ? bypass_cache(route, url) : url;
}

tess_status
tsi_request_resolve(struct tsi_route *route, struct tsi_error *error)
{
    const struct tsi_location *location = route->objects->location;
    const tess_status status = tsi_bucket_resolve(&route->arena, location->path, location->choice,
                                                  location->is_anonymous, &route->server, error);
    return status == TESS_OK ? tsi_signing_begin(route, error) : status;
}

// libcurl would read the variables that the process has by now.
static bool
set_proxy(const struct tsi_request *request, const struct tsi_route *route)
{
    const tsi_environment environment = route->server.environment;
    const bool is_direct = request->url == NULL || route->objects->location->bypasses_proxy;
    return set_text(request->easy, CURLOPT_PROXY,
                    is_direct ? "" : tsi_environment_proxy(environment, request->url)) &&
           set_text(request->easy, CURLOPT_NOPROXY, tsi_environment_no_proxy(environment));
}

// Whether a redirection has led to an address that no longer ends in the key, such as that of an
// error page. A bucket that has moved says "NoSuchKey" itself, so any redirection of one counts.
// Documents are exempt, since a reader asks for those of both formats on trial.
static bool
is_astray(const struct tsi_request *request, const struct tsi_route *route)
{
    const char *slash = strrchr(request->key, '/');
    const char *name = slash != NULL ? slash + 1 : request->key;
    if (request->redirects == 0 || request->url == NULL || name[0] == '.' ||
        strcmp(name, "zarr.json") == 0) {
        return false;
    }
    const size_t end = strcspn(request->url, "?#");
    const size_t length = strlen(request->key);
    return length > 0 && (route->server.endpoint != NULL || end <= length ||
                          request->url[end - length - 1] != '/' ||
                          memcmp(request->url + end - length, request->key, length) != 0);
}

bool
tsi_request_prepare(struct tsi_request *request, struct tsi_route *route)
{
    CURL *easy = request->easy;
    request->answer = (struct tsi_answer){
        .get = request->answer.get,
        .grows = request->answer.grows,
        .is_listing = request->answer.is_listing,
        .expected = request->answer.expected,
        .result = request->answer.result,
        .is_copy = request->source != NULL,
        .forbidden_is_missing =
            route->objects->location->forbidden_is_missing && request->query == NULL,
        .astray_status = is_astray(request, route) ? tsi_objects_doubt(route->objects) : TESS_OK,
        .plan = request->answer.plan};
    request->url = request->url != NULL ? request->url : first_url(request, route);
    request->region = route->server.region;
    request->is_sent = false;
    request->version = route->server.credentials.version;
    request->is_signed =
        tsi_signing_applies(request, route) && tsi_credentials_can_sign(&route->server.credentials);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_PREREQDATA, request);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, note_sending);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_PRIVATE, request);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, request->trouble);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_WRITEDATA, request);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_body);
    tsi_curl.curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    return set_text(easy, CURLOPT_PROTOCOLS_STR, "http,https") &&
           tsi_trust_set(easy, &route->server, &request->omits_directory) &&
           set_proxy(request, route) &&
           set_text(easy, CURLOPT_USERAGENT, "tessera/" TESS_VERSION_TEXT) &&
           set_text(easy, CURLOPT_URL, request->url) && set_headers(request, route) &&
           set_method(request);
}

void
tsi_request_rewind(struct tsi_request *request)
{
    request->url = NULL;
    request->is_elsewhere = false;
    request->redirects = 0;
}

static bool
is_in_other_region(const struct tsi_request *request)
{
    const struct tsi_answer *answer = &request->answer;
    return (answer->code == MOVED || answer->code == TEMPORARY || answer->code == BAD_REQUEST) &&
           request->region != NULL && !request->is_elsewhere && answer->region[0] != '\0' &&
           strcmp(answer->region, request->region) != 0;
}

// Whether the answer says that the bucket is in another region, but not in which.
static bool
hides_region(const struct tsi_request *request)
{
    const struct tsi_answer *answer = &request->answer;
    const bool is_misplaced = answer->code == MOVED ||
                              strcmp(answer->cause, "IllegalLocationConstraintException") == 0 ||
                              strcmp(answer->cause, "AuthorizationHeaderMalformed") == 0;
    return is_misplaced && request->region != NULL && !request->is_elsewhere &&
           answer->region[0] == '\0' && !request->has_asked_region;
}

// The absolute address to follow, or NULL. Only two codes ask for a change to be repeated
// elsewhere.
static const char *
location_of(const struct tsi_request *request, struct tsi_arena *arena)
{
    const int code = request->answer.code;
    const bool is_followed =
        code == TEMPORARY || code == PERMANENT ||
        (request->answer.get != NULL && (code == MOVED || code == FOUND || code == SEE_OTHER));
    const char *given = is_followed ? header_of(request, "Location") : NULL;
    CURLU *url = given != NULL ? tsi_curl.curl_url() : NULL;
    char *text = NULL;
    if (url == NULL) {
        return NULL;
    }
    // Some servers do not escape spaces. Any other address may be signed, and is left as it is.
    const unsigned flags = strchr(given, ' ') != NULL ? CURLU_ALLOW_SPACE | CURLU_URLENCODE : 0;
    const bool is_valid = tsi_curl.curl_url_set(url, CURLUPART_URL, request->url, 0) == CURLUE_OK &&
                          tsi_curl.curl_url_set(url, CURLUPART_URL, given, flags) == CURLUE_OK &&
                          tsi_curl.curl_url_get(url, CURLUPART_URL, &text, 0) == CURLUE_OK;
    const char *location = is_valid ? tsi_arena_strdup(arena, text) : NULL;
    tsi_curl.curl_free(text);
    tsi_curl.curl_url_cleanup(url);
    return location;
}

// Whether `url` is on the bucket's endpoint, and is allowed there as an address of a bucket.
static bool
is_at_endpoint(struct tsi_route *route, const char *url)
{
    const char *endpoint = route->server.endpoint;
    const char *path = route->objects->location->path;
    if (endpoint == NULL || !tsi_url_is_below(url, endpoint) ||
        tsi_url_check_form(url, NULL) != TESS_OK) {
        return false;
    }
    const char *bucket = tsi_url_in_bucket(path);
    const char *end = route->server.is_virtual ? bucket + strcspn(bucket, "/") : bucket - 1;
    char *address = tsi_arena_printf(&route->arena, "%.*s%s", (int)(end - path), path,
                                     url + tsi_url_length(endpoint));
    return address != NULL && tsi_url_unescape(address, NULL) == TESS_OK &&
           tsi_url_check(address, "", NULL) == TESS_OK;
}

tess_status
tsi_request_redirect(struct tsi_request *request, struct tsi_route *route, struct tsi_error *error)
{
    const bool changes_region = is_in_other_region(request);
    const bool was_asking = request->asks_region;
    const char *location =
        changes_region || was_asking ? NULL : location_of(request, &route->arena);
    request->asks_region = location == NULL && hides_region(request);
    request->has_asked_region |= request->asks_region;
    if (request->asks_region || (was_asking && !changes_region)) {
        request->url = NULL;
        return TESS_RUNNING;
    }
    if (!changes_region && location == NULL) {
        return TESS_OK;
    }
    if (++request->redirects > REDIRECTS_MAX) {
        return tsi_error_set(error, TESS_EIO, "the server redirects more than %d times",
                             REDIRECTS_MAX);
    }
    tess_status status = TESS_OK;
    if (changes_region) {
        tsi_bucket_set_region(&route->server, request->answer.region);
        request->url = NULL;
        status = tsi_request_resolve(route, error);
        return status == TESS_OK ? TESS_RUNNING : status;
    }
    request->is_elsewhere = request->is_elsewhere || !is_at_endpoint(route, location);
    status =
        request->is_elsewhere ? tsi_url_check_redirect(request->url, location, error) : TESS_OK;
    if (status != TESS_OK) {
        tsi_error_prefix(error, "the server answered %d", request->answer.code);
        return status;
    }
    request->url = location;
    return TESS_RUNNING;
}
