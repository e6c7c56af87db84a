// SPDX-License-Identifier: Apache-2.0
//
// A range counts only if the server says that it is the one that was asked for, or its beginning.
// The rest is then requested. A server that knows no ranges sends the whole object, of which the
// range is taken. Some know only ranges with a start, which the size of the object provides.

#include "engine/storage/backend/answer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/base/checksum.h"
#include "engine/storage/backend/xml.h"

enum {
    WHOLE = 200,
    WHOLE_FROM_PROXY = 203,
    PARTIAL = 206,
    UNAUTHORIZED = 401,
    FORBIDDEN = 403,
    NOT_FOUND = 404,
    BEYOND_THE_END = 416,
};

// A body that nobody wants is read so far, to keep the connection.
#define UNWANTED_BYTES_MAX 65536

// A result may list a thousand keys, and an error after them.
#define RESULT_BYTES_MAX ((uint64_t)16 << 20)

// To skip more than this takes longer than to request the range on a new connection.
#define SKIPPED_BYTES_MAX ((uint64_t)256 << 10)

// An object is read so far to find its end, which bounds the time that an endless body takes.
#define COUNTED_BYTES_MAX ((uint64_t)2 << 30)

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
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

#define WRONG_RANGE "the server sent the wrong range"

static uint64_t
mark_of(const struct tsi_get *get)
{
    const uint64_t words[] = {get->object_bytes, get->version != 0 ? get->version : get->date};
    return tsi_checksum(words, sizeof words);
}

// Has the range requested again by its offsets, except for what is kept.
static void
continue_range(struct tsi_answer *answer)
{
    const struct tsi_get *get = answer->get;
    answer->plan.progress = (struct tsi_answer_progress){
        .is_placed = true,
        .offset = get->offset < 0 ? get->object_bytes - get->bytes : (uint64_t)get->offset,
        .kept_bytes = answer->kept_bytes,
        .object_mark = mark_of(get)};
    answer->has_new_plan = true;
    refuse(answer, TESS_RUNNING, "the rest of the range has to be requested");
}

// The server sends the bytes from `first` up to `end`.
static void
check_piece(struct tsi_answer *answer, uint64_t first, uint64_t end)
{
    struct tsi_get *get = answer->get;
    const struct tsi_answer_progress *progress = &answer->plan.progress;
    const uint64_t size = get->object_bytes;
    const uint64_t suffix_offset = size > get->bytes ? size - get->bytes : 0;
    const uint64_t offset = get->offset < 0 ? suffix_offset : (uint64_t)get->offset;
    if (first != offset + progress->kept_bytes || end - offset > get->bytes) {
        if (get->offset < 0 && size >= get->bytes && !progress->is_placed) {
            continue_range(answer);
        } else {
            refuse(answer, TESS_RUNNING, WRONG_RANGE);
        }
        return;
    }
    answer->kept_bytes = progress->kept_bytes;
    answer->told_bytes = end - offset;
    if (size != 0 && size - offset < get->bytes && get->may_be_short) {
        get->bytes = size - offset;
    } else if (size != 0 && size - offset < get->bytes) {
        refuse(answer, TESS_EFORMAT, TOO_SHORT);
    }
}

// `range` is "bytes 5-9/20", or "bytes 5-9/*".
static void
check_range(struct tsi_answer *answer, const char *range)
{
    struct tsi_get *get = answer->get;
    struct tsi_answer_progress *progress = &answer->plan.progress;
    if (!tsi_answer_asks_range(answer) || range == NULL || strncmp(range, "bytes ", 6) != 0) {
        refuse(answer, TESS_RUNNING, WRONG_RANGE);
        return;
    }
    char *rest = NULL;
    const uint64_t first = strtoull(range + 6, &rest, 10);
    const uint64_t end = *rest == '-' ? strtoull(rest + 1, &rest, 10) + 1 : 0;
    const uint64_t size = *rest == '/' ? strtoull(rest + 1, NULL, 10) : 0;
    get->object_bytes = size;
    if (end <= first || (end > size && (size != 0 || get->offset < 0))) {
        refuse(answer, TESS_RUNNING, WRONG_RANGE);
    } else if (progress->is_placed && progress->object_mark != mark_of(get)) {
        *progress = (struct tsi_answer_progress){};
        refuse(answer, TESS_RUNNING, "it has changed between the parts of a range");
    } else {
        check_piece(answer, first, end);
    }
}

const char *
tsi_answer_range(const struct tsi_answer *answer, char text[TSI_ANSWER_RANGE_MAX])
{
    const struct tsi_get *get = answer->get;
    const struct tsi_answer_progress *progress = &answer->plan.progress;
    const uint64_t offset = progress->is_placed ? progress->offset : (uint64_t)get->offset;
    if (get->offset < 0 && !progress->is_placed) {
        snprintf(text, TSI_ANSWER_RANGE_MAX, "-%zu", get->bytes);
    } else {
        snprintf(text, TSI_ANSWER_RANGE_MAX, "%" PRIu64 "-%" PRIu64, offset + progress->kept_bytes,
                 offset + get->bytes - 1);
    }
    return text;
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
note_region(struct tsi_answer *answer, const char *text)
{
    const size_t length = text != NULL ? strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") : 0;
    if (length > 0 && length < sizeof answer->region && text[length] == '\0') {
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
    answer->plan.progress.kept_bytes = 0;
    if (length >= 0 && get->offset > length) {
        refuse(answer, TESS_EFORMAT, TOO_SHORT);
    } else if (get->offset >= 0) {
        answer->skip_bytes = (uint64_t)get->offset;
    } else if (length < 0 && bytes == 0) {
        answer->is_counting = true;
    } else if (length >= 0 && bytes > get->bytes + SKIPPED_BYTES_MAX &&
               !answer->plan.progress.is_placed) {
        answer->plan.omits_range = false;
        continue_range(answer);
    } else if (bytes > get->bytes) {
        answer->skip_bytes = bytes - get->bytes;
    }
}

void
tsi_answer_begin(struct tsi_answer *answer, const struct tsi_answer_head *head)
{
    struct tsi_get *get = answer->get;
    const char *tag = head->tag;
    answer->code = head->code == WHOLE_FROM_PROXY ? WHOLE : head->code;
    answer->is_encoded = names_compression(head->encoding);
    note_region(answer, head->region);
    // A range beyond the end may be inside of the decoded object.
    if (tsi_answer_asks_range(answer) &&
        (head->code == BEYOND_THE_END || (brings_object(answer) && answer->is_encoded))) {
        change_plan(answer, &answer->plan.omits_range);
        return;
    }
    if (get == NULL && tag != NULL && strlen(tag) < sizeof answer->tag) {
        memcpy(answer->tag, tag, strlen(tag) + 1);
    }
    if (!brings_object(answer)) {
        return;
    }
    get->version = tag != NULL ? tsi_checksum(tag, strlen(tag)) : 0;
    get->date = head->date != NULL ? tsi_checksum(head->date, strlen(head->date)) : 0;
    get->is_whole = answer->code == WHOLE;
    get->was_encoded = answer->is_encoded || names_compression(head->stored_encoding);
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
    if (answer->expected != NULL) {
        if (memcmp(answer->expected + answer->kept_bytes, data, bytes) != 0) {
            refuse(answer, TESS_EFORMAT, "it has other content");
        }
        answer->kept_bytes += bytes;
        return;
    }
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

// While S3 completes an upload, it sends blanks to keep the connection.
static void
keep_document(struct tsi_answer *answer, struct tsi_span body)
{
    size_t *count = &answer->document_bytes;
    for (size_t i = 0; i < body.bytes && *count < sizeof answer->document; i++) {
        if (body.data[i] > ' ' || (*count > 0 && answer->document[*count - 1] != '>')) {
            answer->document[(*count)++] = body.data[i];
        }
    }
}

// The result of a deletion may have an error beyond what is kept of the document.
static void
look_for_error(struct tsi_answer *answer, struct tsi_span body)
{
    static const char tag[] = "<Error>";
    size_t *count = &answer->error_letters;
    for (size_t i = 0; i < body.bytes && !answer->has_error; i++) {
        *count = body.data[i] == (unsigned char)tag[*count] ? *count + 1 : body.data[i] == '<';
        answer->has_error = *count == strlen(tag);
    }
}

bool
tsi_answer_take(struct tsi_answer *answer, struct tsi_span body)
{
    const uint64_t before = answer->seen_bytes;
    answer->seen_bytes += body.bytes;
    if (!brings_object(answer) || answer->is_listing) {
        keep_document(answer, body);
    }
    if (answer->result != NULL) {
        look_for_error(answer, body);
        answer->is_enough = answer->seen_bytes > RESULT_BYTES_MAX;
    } else if (!brings_object(answer)) {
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

static tess_status
note_element(void *context, const char *path, const char *text)
{
    struct tsi_answer *answer = context;
    const char *name = strrchr(path, '/') + 1;
    answer->has_error |= strcmp(name, "Error") == 0;
    answer->has_result |= answer->result != nullptr && strcmp(name, answer->result) == 0;
    if (text != nullptr && strcmp(name, "Code") == 0 && answer->cause[0] == '\0') {
        snprintf(answer->cause, sizeof answer->cause, "%.*s", (int)strspn(text, LETTERS), text);
    } else if (strcmp(name, "Region") == 0 && answer->region[0] == '\0') {
        note_region(answer, text);
    } else if (answer->is_copy && text != nullptr && strcmp(name, "ETag") == 0 &&
               strlen(text) < sizeof answer->tag) {
        memcpy(answer->tag, text, strlen(text) + 1);
    }
    return TESS_OK;
}

// The document may be cut off, or be no XML at all. What precedes the first mistake counts.
static tess_status
read_document(struct tsi_answer *answer, struct tsi_error *error)
{
    const struct tsi_span document = {answer->document, answer->document_bytes};
    struct tsi_error reason = {};
    const tess_status status =
        document.bytes > 0 ? tsi_xml_parse(document, note_element, answer, &reason) : TESS_OK;
    return status == TESS_OK || status == TESS_EFORMAT ? TESS_OK : tsi_error_copy(error, &reason);
}

bool
tsi_answer_is_whole(const struct tsi_answer *answer)
{
    return answer->get != NULL && answer->code == WHOLE && answer->expected == NULL &&
           !answer->is_encoded && !answer->is_enough && answer->kept_bytes == answer->seen_bytes;
}

// S3 sends the status 200 before it knows the outcome of a slow request.
static bool
hides_failure(const struct tsi_answer *answer)
{
    return answer->has_error || (answer->result != NULL && !answer->has_result);
}

static bool
is_cause(const struct tsi_answer *answer, const char *name)
{
    return strcmp(answer->cause, name) == 0;
}

static bool
is_about_credentials(const struct tsi_answer *answer)
{
    return is_cause(answer, "ExpiredToken") || is_cause(answer, "InvalidToken") ||
           is_cause(answer, "InvalidTokenId") || is_cause(answer, "TokenRefreshRequired") ||
           is_cause(answer, "InvalidAccessKeyId");
}

// A server that does not know copies stores the empty request. An upload whose completion has met a
// conflict must start again.
static enum tsi_retry_kind
classify(const struct tsi_answer *answer, bool is_cut_short)
{
    if (is_cut_short) {
        return answer->is_copy && answer->seen_bytes == 0 ? TSI_RETRY_PERMANENT
                                                          : TSI_RETRY_TRANSIENT;
    }
    return answer->result != NULL && is_cause(answer, "ConditionalRequestConflict")
               ? TSI_RETRY_PERMANENT
               : tsi_retry_classify(answer->code, answer->cause, strlen(answer->cause));
}

// Of an answer without an object. S3 names the cause, by which a key that is not there is told from
// a bucket that is not, and from credentials that have expired.
static tess_status
judge_code(struct tsi_answer *answer, struct tsi_error *error)
{
    const int code = answer->code;
    const bool is_success = code / 100 == WHOLE / 100;
    const char *cause = answer->cause;
    const size_t length = strlen(cause);
    const bool is_access_denied = is_cause(answer, "AccessDenied");
    const bool is_hidden =
        code == FORBIDDEN && answer->forbidden_is_missing && (length == 0 || is_access_denied);
    if (answer->get != NULL &&
        (is_hidden || (code == NOT_FOUND && !is_cause(answer, "NoSuchBucket")))) {
        if (answer->astray_status != TESS_OK && !is_cause(answer, "NoSuchKey")) {
            return tsi_error_set(error, answer->astray_status,
                                 "the server redirects to another page, which answered %d", code);
        }
        answer->get->is_missing = true;
        return TESS_OK;
    }
    if (answer->get == NULL && is_success && !hides_failure(answer)) {
        return TESS_OK;
    }
    if (code == BEYOND_THE_END) {
        return tsi_error_set(error, TESS_EFORMAT, TOO_SHORT);
    }
    const bool is_cut_short = is_success && length == 0 && hides_failure(answer);
    answer->kind = classify(answer, is_cut_short);
    answer->has_bad_credentials = code == UNAUTHORIZED || is_about_credentials(answer);
    const bool is_denied = code == FORBIDDEN || is_access_denied || answer->has_bad_credentials;
    return tsi_error_set(error,
                         answer->kind != TSI_RETRY_PERMANENT ? TESS_RUNNING
                         : is_denied                         ? TESS_EACCESS
                                                             : TESS_EIO,
                         "the server answered %d%s%.*s", code,
                         is_cut_short ? " without a result"
                         : length > 0 ? " "
                                      : "",
                         (int)length, cause);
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
    const tess_status status = read_document(answer, error);
    if (status != TESS_OK) {
        return status;
    }
    if (!brings_object(answer) || hides_failure(answer)) {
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
    if (answer->code == PARTIAL && answer->kept_bytes != answer->told_bytes) {
        return tsi_error_set(error, TESS_RUNNING, "the server sent %s than the range",
                             answer->kept_bytes < answer->told_bytes ? "less" : "more");
    }
    if (answer->code == PARTIAL && answer->kept_bytes < get->bytes) {
        continue_range(answer);
        return tsi_error_set(error, answer->refusal, "%s", answer->reason);
    }
    if (get->is_range && answer->kept_bytes < get->bytes && !(get->may_be_short && get->is_whole)) {
        return tsi_error_set(error, TESS_EFORMAT, TOO_SHORT);
    }
    get->bytes = answer->kept_bytes;
    get->is_missing = false;
    return TESS_OK;
}
