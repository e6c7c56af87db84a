// SPDX-License-Identifier: Apache-2.0
//
// A large object goes to a bucket by S3's multipart upload, so that a failure repeats only a part.
// The parts are ranges of the caller's memory, or of another object. An upload that is not
// completed is aborted, since the server would keep its parts and charge for them.
//
// A request whose response was lost may have taken effect, so that its repetition is refused. The
// stored object then decides whether the write has succeeded.

#include "engine/storage/backend/upload.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/text.h"
#include "engine/storage/backend/transfer.h"
#include "engine/storage/backend/xml.h"

#define THRESHOLD_BYTES ((uint64_t)32 << 20)
#define PART_BYTES ((uint64_t)8 << 20)
#define COPIED_PART_BYTES ((uint64_t)256 << 20)
// The limits of S3. That of a request applies to a part too.
#define PARTS_MAX 10000
#define REQUEST_BYTES_MAX ((uint64_t)5 << 30)
// An abort follows a failure or a cancellation, so it must not take long.
#define ABORT_ATTEMPTS 3
#define ABORT_TIMEOUT_MS 2000
#define STARTS_MAX 5

enum { NOT_FOUND = 404, METHOD_NOT_ALLOWED = 405, CONFLICT = 409, NOT_IMPLEMENTED = 501 };

struct upload {
    const struct tsi_objects *objects;
    const char *key;
    struct tsi_span content; // of a copy, only its size
    const char *source;      // of a copy, or NULL
    const char *tag;         // of the condition, or NULL
    size_t part_bytes;
    struct tsi_arena arena;
    const char *id;       // as the parameter of a query, once the server has given it
    struct tsi_text list; // of the parts that were uploaded
    bool has_conflict;    // with another write, after which S3 wants a new upload
    struct tsi_error *error;
};

static tess_status
no_memory(const struct upload *upload)
{
    return tsi_error_set(upload->error, TESS_ENOMEM, "no memory to upload %s", upload->key);
}

static bool
is_stored(const struct upload *upload)
{
    struct tsi_get get = {.key = upload->key, .bytes = upload->content.bytes};
    struct tsi_request request = {.key = upload->key,
                                  .answer = {.get = &get, .expected = upload->content.data}};
    return tsi_transfer_run(upload->objects, &request, 1, NULL) == TESS_OK && !get.is_missing &&
           get.bytes == upload->content.bytes;
}

// Runs the request that makes the object appear.
static tess_status
publish(const struct upload *upload, struct tsi_request *request)
{
    const tess_status status = tsi_transfer_run(upload->objects, request, 1, upload->error);
    const bool is_refused =
        status == TESS_RUNNING || (status == TESS_EIO && request->answer.code == NOT_FOUND);
    const bool is_repeated = request->retry.failures > 0 || request->is_resent;
    return is_refused && is_repeated && upload->source == NULL && is_stored(upload) ? TESS_OK
                                                                                    : status;
}

static tess_status
put_whole(const struct upload *upload)
{
    struct tsi_request request = {
        .key = upload->key, .content = upload->content, .tag = upload->tag};
    return upload->content.data != NULL
               ? publish(upload, &request)
               : tsi_transfer_run(upload->objects, &request, 1, upload->error);
}

static tess_status
note_id(void *context, const char *path, const char *text)
{
    struct upload *upload = context;
    if (text == nullptr || text[0] == '\0' || strcmp(strrchr(path, '/'), "/UploadId") != 0) {
        return TESS_OK;
    }
    const char *escaped = tsi_url_escape(&upload->arena, text);
    upload->id = escaped != NULL ? tsi_arena_printf(&upload->arena, "uploadId=%s", escaped) : NULL;
    return upload->id != NULL ? TESS_OK : TESS_ENOMEM;
}

// Leaves the id NULL if the server has no multipart uploads.
static tess_status
create(struct upload *upload)
{
    struct tsi_request request = {.key = upload->key,
                                  .query = "uploads=",
                                  .content = {(const unsigned char *)"", 0},
                                  .answer.result = "UploadId"};
    const tess_status status = tsi_transfer_run(upload->objects, &request, 1, upload->error);
    if (status != TESS_OK) {
        const int code = request.answer.code;
        return code == METHOD_NOT_ALLOWED || code == NOT_IMPLEMENTED ? TESS_OK : status;
    }
    const struct tsi_span document = {request.answer.document, request.answer.document_bytes};
    if (tsi_xml_parse(document, note_id, upload, nullptr) == TESS_ENOMEM) {
        return no_memory(upload);
    }
    return upload->id != NULL
               ? TESS_OK
               : tsi_error_set(upload->error, TESS_EIO, "%s: the server sent an invalid UploadId",
                               upload->key);
}

// `index` counts from 0. False when memory is out.
static bool
make_part(const struct upload *upload, size_t index, struct tsi_arena *arena,
          struct tsi_request *request)
{
    const size_t at = index * upload->part_bytes;
    const size_t bytes = tsi_number_smaller_u64(upload->part_bytes, upload->content.bytes - at);
    *request = (struct tsi_request){
        .key = upload->key,
        .query = tsi_arena_printf(arena, "partNumber=%zu&%s", index + 1, upload->id)};
    if (upload->source == NULL) {
        request->content = (struct tsi_span){upload->content.data + at, bytes};
        return request->query != NULL;
    }
    request->content = (struct tsi_span){(const unsigned char *)"", 0};
    request->source = upload->source;
    request->source_range = tsi_arena_printf(arena, "bytes=%zu-%zu", at, at + bytes - 1);
    request->answer.result = "CopyPartResult";
    return request->query != NULL && request->source_range != NULL;
}

// Uploads some parts at once. `*done` counts the parts.
static tess_status
put_parts(struct upload *upload, size_t *done)
{
    struct tsi_request requests[TSI_OBJECTS_PARTS_MAX];
    struct tsi_arena arena = {0};
    tess_status status = TESS_OK;
    int count = 0;
    for (size_t at = *done * upload->part_bytes;
         at < upload->content.bytes && count < TSI_OBJECTS_PARTS_MAX;
         at += upload->part_bytes, count++) {
        status = make_part(upload, *done + (size_t)count, &arena, &requests[count])
                     ? status
                     : no_memory(upload);
    }
    status = status == TESS_OK ? tsi_transfer_run(upload->objects, requests, count, upload->error)
                               : status;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        const char *tag = requests[i].answer.tag;
        tsi_text_add(&upload->list, "<Part><PartNumber>%zu</PartNumber><ETag>%s</ETag></Part>",
                     ++*done, tag);
        if (tag[0] == '\0' || strpbrk(tag, "<>&") != NULL) {
            status =
                tsi_error_set(upload->error, TESS_EIO,
                              "%s: the server sent no valid ETag for part %zu", upload->key, *done);
        }
    }
    tsi_arena_fini(&arena);
    return status;
}

static tess_status
complete(struct upload *upload)
{
    tsi_text_add(&upload->list, "</CompleteMultipartUpload>");
    const char *text = tsi_text_chars(&upload->list);
    struct tsi_request request = {.key = upload->key,
                                  .query = upload->id,
                                  .content = {(const unsigned char *)text, strlen(text)},
                                  .tag = upload->tag,
                                  .answer.result = "CompleteMultipartUploadResult"};
    const tess_status status = upload->list.failed ? no_memory(upload) : publish(upload, &request);
    upload->has_conflict = status == TESS_EIO && request.answer.code == CONFLICT;
    return status;
}

static void
abort_upload(const struct upload *upload)
{
    struct tsi_location location = *upload->objects->location;
    struct tsi_objects objects = *upload->objects;
    struct tsi_request request = {.key = upload->key, .query = upload->id, .is_cleanup = true};
    location.attempts = ABORT_ATTEMPTS;
    location.timeout_ms = ABORT_TIMEOUT_MS;
    objects.location = &location;
    if (tsi_transfer_run(&objects, &request, 1, NULL) != TESS_OK) {
        tsi_error_prefix(upload->error, "the parts of an upload could not be removed (%.200s)",
                         upload->id);
    }
}

static tess_status
try_in_parts(struct upload *upload)
{
    tess_status status = create(upload);
    if (status == TESS_OK && upload->id == NULL && upload->source != NULL) {
        return tsi_error_set(upload->error, TESS_EIO, "%s: the server cannot copy in parts",
                             upload->key);
    }
    if (upload->id == NULL) {
        return status == TESS_OK ? put_whole(upload) : status;
    }
    tsi_text_add(&upload->list,
                 "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (size_t done = 0; status == TESS_OK && done * upload->part_bytes < upload->content.bytes;) {
        status = put_parts(upload, &done);
    }
    status = status == TESS_OK ? complete(upload) : status;
    if (status != TESS_OK) {
        abort_upload(upload);
    }
    return status;
}

static tess_status
put_in_parts(struct upload *upload)
{
    tess_status status = try_in_parts(upload);
    for (int start = 1; start < STARTS_MAX && upload->has_conflict; start++) {
        upload->has_conflict = false;
        upload->id = NULL;
        tsi_text_fini(&upload->list);
        status = try_in_parts(upload);
    }
    return status;
}

// Returns the size nearest to `wanted` that S3 allows for the parts of an object of `bytes`.
static size_t
fit_part(uint64_t wanted, uint64_t bytes)
{
    const uint64_t least =
        tsi_number_larger_u64(TSI_OBJECTS_PART_BYTES_MIN, (bytes + PARTS_MAX - 1) / PARTS_MAX);
    return tsi_number_smaller_u64(tsi_number_larger_u64(wanted, least), REQUEST_BYTES_MAX);
}

// Leaves the size of parts 0 for an object that takes one request. Not all servers that honour the
// condition of a request do so for a multipart upload, so such a write is split only if it must be.
static tess_status
choose_parts(struct upload *upload)
{
    const struct tsi_location *location = upload->objects->location;
    const uint64_t bytes = upload->content.bytes;
    struct tsi_bucket_server server;
    if (bytes <= TSI_OBJECTS_PART_BYTES_MIN || tsi_url_in_bucket(location->path) == NULL) {
        return TESS_OK;
    }
    const tess_status status = tsi_bucket_resolve(&upload->arena, location->path, location->choice,
                                                  true, &server, upload->error);
    const struct tsi_aws_transfer *given = &server.transfer;
    const uint64_t threshold =
        given->threshold_bytes > 0 ? given->threshold_bytes : THRESHOLD_BYTES;
    const bool may_split = upload->tag == NULL || upload->objects->may_ignore_condition;
    if (status == TESS_OK && (bytes > REQUEST_BYTES_MAX || (may_split && bytes >= threshold))) {
        upload->part_bytes =
            fit_part(given->part_bytes > 0 ? given->part_bytes : PART_BYTES, bytes);
    }
    return status;
}

tess_status
tsi_upload_put(const struct tsi_objects *objects, const char *key, struct tsi_span content,
               const char *tag, struct tsi_error *error)
{
    struct upload upload = {.objects = objects,
                            .key = key,
                            .content = content,
                            .tag = tag[0] != '\0' ? tag : NULL,
                            .error = error};
    tess_status status = choose_parts(&upload);
    if (status == TESS_OK) {
        status = upload.part_bytes > 0 ? put_in_parts(&upload) : put_whole(&upload);
    }
    tsi_text_fini(&upload.list);
    tsi_arena_fini(&upload.arena);
    return status;
}

tess_status
tsi_upload_copy_threshold(const struct tsi_location *location, uint64_t *bytes,
                          struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    struct tsi_bucket_server server;
    const tess_status status =
        tsi_bucket_resolve(&arena, location->path, location->choice, true, &server, error);
    const uint64_t given = server.transfer.threshold_bytes;
    *bytes = given > 0 && given <= REQUEST_BYTES_MAX ? given : REQUEST_BYTES_MAX + 1;
    tsi_arena_fini(&arena);
    return status;
}

tess_status
tsi_upload_copy(const struct tsi_objects *objects, const char *key, const char *source,
                uint64_t bytes, struct tsi_error *error)
{
    const uint64_t even_bytes = (bytes + TSI_OBJECTS_PARTS_MAX - 1) / TSI_OBJECTS_PARTS_MAX;
    struct upload upload = {
        .objects = objects,
        .key = key,
        .content.bytes = bytes,
        .source = source,
        .part_bytes = fit_part(tsi_number_smaller_u64(even_bytes, COPIED_PART_BYTES), bytes),
        .error = error};
    const tess_status status = put_in_parts(&upload);
    tsi_text_fini(&upload.list);
    tsi_arena_fini(&upload.arena);
    return status;
}
