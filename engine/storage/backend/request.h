// SPDX-License-Identifier: Apache-2.0
//
// One request to a server: what libcurl is told of it, and where a redirection sends it.

#ifndef TSI_STORAGE_BACKEND_REQUEST_H
#define TSI_STORAGE_BACKEND_REQUEST_H

#include "engine/storage/backend/answer.h"
#include "engine/storage/backend/curl.h"
#include "engine/storage/backend/digest.h"
#include "engine/storage/backend/traffic.h"

// Set the fields before the answer as needed, and those of the answer up to `result`; zero the
// rest. A request is a GET if its answer has a `get`, a PUT if it has a `source`, a POST if its
// answer has a `result`, a PUT if it has content, and otherwise a DELETE.
struct tsi_request {
    const char *key;          // of a request to the bucket, it only names that in messages
    const char *query;        // sorted and escaped, or NULL
    struct tsi_span content;  // of a change
    const char *tag;          // of its condition, or NULL
    const char *source;       // of a copy: the bucket and the key, escaped; or NULL
    const char *source_range; // of the copy of a part, as in "bytes=0-9"; or NULL
    bool is_to_bucket;        // and not to an object
    bool is_cleanup;          // it is sent in spite of a cancellation
    struct tsi_answer answer;
    CURL *easy;         // while it runs
    const char *url;    // NULL: that of the key
    const char *region; // for which it was sent
    bool is_elsewhere;  // it was redirected away from the endpoint, and is not signed any more
    bool asks_region;   // this attempt is a HeadBucket in its place
    bool has_asked_region;
    bool omits_directory; // of certificates (trust.h)
    bool is_signed;
    uint64_t version; // of the credentials with which it was sent
    int renewals;     // of those, after refusals
    bool asks_checksum;
    bool omits_checksum; // the server has rejected it while it asked for one
    bool is_done;
    int redirects;
    bool is_sent;   // in this attempt
    bool is_resent; // libcurl has repeated an attempt, as it does when a kept connection closes
    struct tsi_retry retry;
    char md5[TSI_DIGEST_TEXT_MAX]; // of the content, or ""
    uint64_t since_ns;             // of its last progress; while it waits, the end of its pause
    uint64_t waited_ns;            // the longest time without progress in this attempt
    curl_off_t moved_bytes;
    struct tsi_traffic_slot slot; // while it runs
    bool was_turned_away;
    char trouble[CURL_ERROR_SIZE];
};

// Where the requests of one call go.
struct tsi_route {
    const struct tsi_objects *objects;
    struct tsi_arena arena; // of the server's texts, and those of the requests
    struct tsi_bucket_server server;
    bool (*is_cancelled)(void *user); // ends a wait for credentials
    void *user;
};

// Fills in the server. Fails as tsi_bucket_resolve() and tsi_signing_begin().
tess_status tsi_request_resolve(struct tsi_route *route, struct tsi_error *error);

// The bucket and the key of an object, with a slash between them; NULL when memory is out.
const char *tsi_request_bucket_path(struct tsi_arena *arena, const struct tsi_objects *objects,
                                    const char *key);

// Sets the options of a new `easy`, and clears the answer. False when memory is out.
bool tsi_request_prepare(struct tsi_request *request, struct tsi_route *route);

// Gives the answer its head, unless it has it.
void tsi_request_read_head(struct tsi_request *request);

// Whether the object of an answer that was accepted differs from a checksum in its headers.
bool tsi_request_is_corrupt(const struct tsi_request *request, const struct tsi_route *route);

// Called with the verdict on each answer. Returns true if the request is to be sent again without
// asking for a checksum, which some servers reject.
bool tsi_request_drop_checksum(struct tsi_request *request, const struct tsi_route *route,
                               tess_status verdict);

// The pause that the server asks for, or 0.
uint64_t tsi_request_asked_pause_ns(const struct tsi_request *request);

// Adds the dates of an answer that was accepted.
void tsi_request_note_dates(const struct tsi_request *request, struct tsi_witness_dates *dates);

// Called after tsi_answer_end(). Returns TESS_RUNNING if the request has a new address, and TESS_OK
// if the answer is no redirection. Fails if it must not be followed.
tess_status tsi_request_redirect(struct tsi_request *request, struct tsi_route *route,
                                 struct tsi_error *error);

// Forgets the redirections, whose addresses may expire.
void tsi_request_rewind(struct tsi_request *request);

#endif
