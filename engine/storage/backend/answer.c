// SPDX-License-Identifier: Apache-2.0
//
// A range counts only if the server says that it is the one that was asked for, and sends all of
// it. A server that knows no ranges sends the whole object, of which the range is taken.

#include "engine/storage/backend/answer.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/base/checksum.h"

enum {
    WHOLE = 200,
    PARTIAL = 206,
    UNAUTHORIZED = 401,
    FORBIDDEN = 403,
    NOT_FOUND = 404,
    TOO_SLOW = 408,
    BEYOND_THE_END = 416,
    TOO_MANY = 429,
    SERVER_FAILED = 500,
    NOT_IMPLEMENTED = 501,
};

// A body that nobody wants is read so far, to keep the connection.
#define UNWANTED_BYTES_MAX 65536

// An object is read so far to find its end, which bounds the time that an endless body takes.
#define COUNTED_BYTES_MAX ((uint64_t)2 << 30)

#define NOT_DECODED "its Content-Encoding cannot be decoded"
#define TOO_SHORT "damaged: it has too few bytes"

static void
refuse(struct tsi_answer *answer, tess_status status, const char *reason)
{
    answer->refusal = status;
    answer->reason = reason;
}

static bool
brings_object(const struct tsi_answer *answer)
{
    return answer->get != NULL && (answer->code == WHOLE || answer->code == PARTIAL);
}

// `range` is "bytes 5-9/20", or "bytes 5-9/*".
static void
check_range(struct tsi_answer *answer, const char *range)
{
    struct tsi_get *get = answer->get;
    if (!tsi_answer_asks_range(answer) || range == NULL || strncmp(range, "bytes ", 6) != 0) {
        refuse(answer, TESS_RUNNING, "the server sent the wrong range");
        return;
    }
    char *rest = NULL;
    const uint64_t first = strtoull(range + 6, &rest, 10);
    const uint64_t end = *rest == '-' ? strtoull(rest + 1, &rest, 10) + 1 : 0;
    const uint64_t size = *rest == '/' ? strtoull(rest + 1, NULL, 10) : 0;
    const bool is_placed =
        end > first && (get->offset < 0 ? end == size : first == (uint64_t)get->offset);
    get->object_bytes = size;
    if (is_placed && end == size && end - first < get->bytes && get->may_be_short) {
        get->bytes = end - first;
    } else if (is_placed && end == size && end - first < get->bytes &&
               (get->offset >= 0 || first == 0)) {
        refuse(answer, TESS_EFORMAT, TOO_SHORT);
    } else if (!is_placed || end - first != get->bytes) {
        refuse(answer, TESS_RUNNING, "the server sent the wrong range");
    }
}

bool
tsi_answer_asks_range(const struct tsi_answer *answer)
{
    return answer->get != NULL && answer->get->is_range && !answer->plan.omits_range;
}

bool
tsi_answer_is_decoded(const struct tsi_answer *answer)
{
    return answer->get != NULL && !tsi_answer_asks_range(answer) && !answer->plan.ignores_encoding;
}

static void
change_plan(struct tsi_answer *answer, bool *flag)
{
    *flag = true;
    answer->has_new_plan = true;
    refuse(answer, TESS_RUNNING, "the object has to be requested in another way");
}

// Uploaders leave all kinds of words in this header, such as "utf-8" and "aws-chunked".
static bool
names_compression(const char *encoding)
{
    static const char *const names[] = {"gzip", "x-gzip", "deflate", "br", "zstd"};
    bool does = false;
    for (const char *word = encoding; word != NULL && *word != '\0'; word += strspn(word, ", \t")) {
        const size_t length = strcspn(word, ", \t");
        for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
            does |= length == strlen(names[i]) && strncasecmp(word, names[i], length) == 0;
        }
        word += length;
    }
    return does;
}

// A region becomes a part of a host name, so nothing but a plain word is taken.
static void
note_region(struct tsi_answer *answer, const char *text, char end)
{
    const size_t length = text != NULL ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") : 0;
    if (length > 0 && length < sizeof answer->region && text[length] == end) {
        memcpy(answer->region, text, length);
        answer->region[length] = '\0';
    }
}

// Finds where the range begins in a whole object of `length` bytes, or of an unknown length.
static void
place_range(struct tsi_answer *answer, int64_t length)
{
    const struct tsi_get *get = answer->get;
    const uint64_t bytes = length >= 0 ? (uint64_t)length : answer->plan.object_bytes;
    if (length >= 0 && get->offset > length) {
        refuse(answer, TESS_EFORMAT, TOO_SHORT);
    } else if (get->offset >= 0) {
        answer->skip_bytes = (uint64_t)get->offset;
    } else if (length < 0 && bytes == 0) {
        answer->is_counting = true;
    } else if (bytes > get->bytes) {
        answer->skip_bytes = bytes - get->bytes;
    }
}

void
tsi_answer_begin(struct tsi_answer *answer, const struct tsi_answer_head *head)
{
    struct tsi_get *get = answer->get;
    const char *tag = head->tag;
    answer->code = head->code;
    answer->is_encoded = names_compression(head->encoding);
    note_region(answer, head->region, '\0');
    // A range beyond the end may be inside of the decoded object.
    if (tsi_answer_asks_range(answer) &&
        (head->code == BEYOND_THE_END || (brings_object(answer) && answer->is_encoded))) {
        change_plan(answer, &answer->plan.omits_range);
        return;
    }
    if (!brings_object(answer)) {
        return;
    }
    get->version = tag != NULL ? tsi_checksum(tag, strlen(tag)) : 0;
    get->date = head->date != NULL ? tsi_checksum(head->date, strlen(head->date)) : 0;
    get->is_whole = head->code == WHOLE;
    get->object_bytes = head->length > 0 && !answer->is_encoded ? (uint64_t)head->length : 0;
    if (get->tag != NULL && tag != NULL && strlen(tag) < TSI_OBJECTS_TAG_MAX &&
        strncmp(tag, "W/", 2) != 0) {
        memcpy(get->tag, tag, strlen(tag) + 1);
    }
    if (answer->is_encoded && answer->plan.ignores_encoding) {
        refuse(answer, TESS_EFORMAT, NOT_DECODED);
    } else if (head->code == PARTIAL) {
        check_range(answer, head->range);
    } else if (get->is_range) {
        place_range(answer, answer->is_encoded ? -1 : head->length);
    }
}

void
tsi_answer_fail_decoding(struct tsi_answer *answer)
{
    if (answer->plan.ignores_encoding || (answer->is_encoded && brings_object(answer))) {
        refuse(answer, TESS_EFORMAT, NOT_DECODED);
    } else {
        change_plan(answer, &answer->plan.ignores_encoding);
    }
}

static void
keep(struct tsi_answer *answer, const unsigned char *data, size_t bytes)
{
    struct tsi_get *get = answer->get;
    if (answer->grows && answer->kept_bytes + bytes > answer->room_bytes) {
        unsigned char *more = tsi_realloc(get->into, 2, answer->kept_bytes + bytes);
        if (more == NULL) {
            refuse(answer, TESS_ENOMEM, "no memory for it");
            return;
        }
        get->into = more;
        answer->room_bytes = 2 * (answer->kept_bytes + bytes);
    }
    if (bytes > 0) {
        memcpy(get->into + answer->kept_bytes, data, bytes);
        answer->kept_bytes += bytes;
    }
}

bool
tsi_answer_take(struct tsi_answer *answer, struct tsi_span body)
{
    const uint64_t before = answer->seen_bytes;
    answer->seen_bytes += body.bytes;
    if (!brings_object(answer)) {
        for (size_t i = 0; i < body.bytes && before + i < sizeof answer->complaint - 1; i++) {
            answer->complaint[before + i] = (char)body.data[i];
        }
        answer->is_enough = answer->seen_bytes > UNWANTED_BYTES_MAX;
    } else if (answer->is_counting) {
        if (answer->seen_bytes > COUNTED_BYTES_MAX) {
            refuse(answer, TESS_EFORMAT, "it is too large to be read without ranges");
        }
    } else if (answer->refusal == TESS_OK && answer->seen_bytes > answer->skip_bytes) {
        const size_t skipped = answer->skip_bytes > before ? answer->skip_bytes - before : 0;
        const size_t wanted = answer->get->bytes - answer->kept_bytes;
        answer->is_enough = body.bytes - skipped > wanted;
        keep(answer, body.data + skipped, answer->is_enough ? wanted : body.bytes - skipped);
        if (answer->is_enough && answer->code == PARTIAL) {
            refuse(answer, TESS_RUNNING, "the server sent more than the range");
        } else if (answer->is_enough && !answer->get->is_range) {
            refuse(answer, TESS_EFORMAT, "damaged: it has too many bytes");
        }
    }
    return answer->refusal == TESS_OK && !answer->is_enough;
}

// Whether S3's name for a failure, which ends at a '<', is one that its own clients retry.
static bool
is_transient(const char *cause)
{
    static const char *const names[] = {"RequestTimeout<",
                                        "RequestTimeoutException<",
                                        "SlowDown<",
                                        "InternalError<",
                                        "Throttling<",
                                        "ThrottlingException<",
                                        "RequestThrottled<",
                                        "RequestLimitExceeded<",
                                        "BandwidthLimitExceeded<",
                                        "PriorRequestNotComplete<",
                                        "OperationAborted<",
                                        "IncompleteBody<",
                                        "ConditionalRequestConflict<"};
    bool is = false;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        is |= strncmp(cause, names[i], strlen(names[i])) == 0;
    }
    return is;
}

// Of an answer without an object. S3 names the cause, by which a key that is not there is told from
// a bucket that is not, and from credentials that have expired.
static tess_status
judge_code(const struct tsi_answer *answer, struct tsi_error *error)
{
    const int code = answer->code;
    const char *cause = strstr(answer->complaint, "<Code>");
    cause = cause != NULL ? cause + strlen("<Code>") : "";
    const int length = (int)strspn(cause, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ");
    const bool is_hidden = code == FORBIDDEN && answer->forbidden_is_missing &&
                           (length == 0 || strstr(cause, "AccessDenied<") == cause);
    if (answer->get != NULL &&
        (is_hidden || (code == NOT_FOUND && strstr(cause, "NoSuchBucket<") != cause))) {
        answer->get->is_missing = true;
        return TESS_OK;
    }
    if (answer->get == NULL && code / 100 == WHOLE / 100) {
        return TESS_OK;
    }
    if (code == BEYOND_THE_END) {
        return tsi_error_set(error, TESS_EFORMAT, TOO_SHORT);
    }
    const bool may_pass = code == TOO_SLOW || code == TOO_MANY || is_transient(cause) ||
                          (code >= SERVER_FAILED && code != NOT_IMPLEMENTED);
    const bool is_denied = code == UNAUTHORIZED || code == FORBIDDEN;
    return tsi_error_set(error,
                         may_pass    ? TESS_RUNNING
                         : is_denied ? TESS_EACCESS
                                     : TESS_EIO,
                         "the server answered %d%s%.*s", code, length > 0 ? " " : "", length,
                         cause);
}

tess_status
tsi_answer_end(struct tsi_answer *answer, const char *trouble, struct tsi_error *error)
{
    struct tsi_get *get = answer->get;
    if (answer->refusal != TESS_OK) {
        return tsi_error_set(error, answer->refusal, "%s", answer->reason);
    }
    if (trouble != NULL && !answer->is_enough) {
        return tsi_error_set(error, TESS_RUNNING, "%s", trouble);
    }
    if (!brings_object(answer)) {
        const char *region =
            answer->region[0] == '\0' ? strstr(answer->complaint, "<Region>") : NULL;
        note_region(answer, region != NULL ? region + strlen("<Region>") : NULL, '<');
        return judge_code(answer, error);
    }
    if (answer->is_counting && answer->seen_bytes > 0) {
        answer->plan.object_bytes = answer->seen_bytes;
        answer->has_new_plan = true;
        return tsi_error_set(error, TESS_RUNNING, "the server reports neither ranges nor sizes");
    }
    if (answer->code == WHOLE && answer->plan.object_bytes != 0 &&
        answer->plan.object_bytes != answer->seen_bytes) {
        answer->plan.object_bytes = 0;
        return tsi_error_set(error, TESS_RUNNING, "its size has changed");
    }
    if (get->is_range && answer->kept_bytes < get->bytes && !(get->may_be_short && get->is_whole)) {
        return answer->code == PARTIAL
                   ? tsi_error_set(error, TESS_RUNNING, "the server sent less than the range")
                   : tsi_error_set(error, TESS_EFORMAT, TOO_SHORT);
    }
    get->bytes = answer->kept_bytes;
    get->is_missing = false;
    return TESS_OK;
}
