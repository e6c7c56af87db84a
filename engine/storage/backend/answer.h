// SPDX-License-Identifier: Apache-2.0
//
// What a server's answer means for a request, whatever the server says. No sockets.

#ifndef TSI_STORAGE_BACKEND_ANSWER_H
#define TSI_STORAGE_BACKEND_ANSWER_H

#include "engine/storage/backend/objects.h"
#include "engine/storage/backend/retry.h"

// How an object is requested, after what earlier answers have shown. It begins as all zero.
struct tsi_answer_plan {
    // A range is taken from the whole object: ranges of one with a Content-Encoding would count
    // encoded bytes.
    bool omits_range;
    bool ignores_encoding; // its Content-Encoding is no compression
    uint64_t object_bytes; // as counted in an earlier answer without a length; 0: not known
    // A range whose place an earlier answer has shown is requested by its offsets. What has arrived
    // of it is kept, as long as the object stays the same.
    struct tsi_answer_progress {
        bool is_placed;
        uint64_t offset;
        size_t kept_bytes;
        uint64_t object_mark; // of its size, and its ETag or date
    } progress;
};

// The status and the headers of an answer. A header that is not there is NULL.
struct tsi_answer_head {
    int code;
    int64_t length; // Content-Length, or −1
    const char *range;
    const char *tag;
    const char *date; // Last-Modified
    const char *encoding;
    const char *stored_encoding; // of an object that Google has decoded for the answer
    const char *region;          // x-amz-bucket-region
};

// Begin each attempt with the fields up to `plan`, and zeros.
struct tsi_answer {
    struct tsi_get *get; // NULL for the answer to a change
    bool grows;          // the request has no memory of its own
    bool is_listing;
    const unsigned char
        *expected;      // NULL, or what the object is compared with instead of being kept
    const char *result; // NULL, or an element that the answer to a change must have
    bool is_copy;
    bool forbidden_is_missing;
    // Not TESS_OK if the request was redirected to something else than its object. An answer that
    // this is missing then fails so.
    tess_status astray_status;
    struct tsi_answer_plan plan;
    bool has_new_plan; // the request is to be sent again, which does not count as an attempt
    bool is_counting;  // the body is only measured
    bool is_encoded;
    bool has_bad_credentials;           // the server says that they have expired or are unknown
    char region[TSI_BUCKET_REGION_MAX]; // that the server names for the bucket, or ""
    int code;
    uint64_t skip_bytes; // of the body, before those that are wanted
    uint64_t seen_bytes;
    size_t kept_bytes;
    size_t room_bytes;
    size_t told_bytes;   // that are kept after all of a partial answer
    bool is_enough;      // the rest of the body does not matter
    tess_status refusal; // of what has come so far
    const char *reason;
    enum tsi_retry_kind kind;      // of a failure that may pass
    char tag[TSI_OBJECTS_TAG_MAX]; // the ETag of a change, or ""
    // The beginning of a body that is no object, without the blanks between its elements.
    unsigned char document[2048];
    size_t document_bytes;
    // Whether the document has the elements Error and `result`, and the word in its element Code.
    bool has_error;
    size_t error_letters; // of a tag <Error>, with which the body ends so far
    bool has_result;
    char cause[64];
};

// Whether the request has a Range header, and whether its body is to be decoded before it is given
// to tsi_answer_take().
bool tsi_answer_asks_range(const struct tsi_answer *answer);
bool tsi_answer_is_decoded(const struct tsi_answer *answer);

// The value of the Range header, after "bytes=".
#define TSI_ANSWER_RANGE_MAX 48
const char *tsi_answer_range(const struct tsi_answer *answer, char text[TSI_ANSWER_RANGE_MAX]);

void tsi_answer_begin(struct tsi_answer *answer, const struct tsi_answer_head *head);

// The body could not be decoded.
void tsi_answer_fail_decoding(struct tsi_answer *answer);

// More of the body; false if no more is wanted.
bool tsi_answer_take(struct tsi_answer *answer, struct tsi_span body);

// Whether all of an object has been kept, as the server has it.
bool tsi_answer_is_whole(const struct tsi_answer *answer);

// The verdict; `trouble` is why the transfer did not end well, or NULL. TESS_RUNNING, with a
// message, is a failure that may pass.
tess_status tsi_answer_end(struct tsi_answer *answer, const char *trouble, struct tsi_error *error);

#endif
