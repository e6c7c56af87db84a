// SPDX-License-Identifier: Apache-2.0
//
// A large object goes to a bucket by S3's multipart upload, so that a failure repeats only a part.
// The parts are ranges of the caller's memory. An upload that is not completed is aborted, since
// the server would keep its parts and charge for them.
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
// The limits of S3. That of a request applies to a part too.
#define PARTS_MAX 10000
#define REQUEST_BYTES_MAX ((uint64_t)5 << 30)
// An abort follows a failure or a cancellation, so it must not take long.
#define ABORT_ATTEMPTS 3
#define ABORT_TIMEOUT_MS 2000

enum { NOT_FOUND = 404, METHOD_NOT_ALLOWED = 405, NOT_IMPLEMENTED = 501 };

struct upload {
    const struct tsi_objects *objects;
    const char *key;
    struct tsi_span content;
    const char *tag; // of the condition, or NULL
    size_t part_bytes;
    struct tsi_arena arena;
    const char *id;       // as the parameter of a query, once the server has given it
    struct tsi_text list; // of the parts that were uploaded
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
    return is_refused && is_repeated && is_stored(upload) ? TESS_OK : status;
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
        const size_t bytes = tsi_number_smaller_u64(upload->part_bytes, upload->content.bytes - at);
        requests[count] =
            (struct tsi_request){.key = upload->key,
                                 .query = tsi_arena_printf(&arena, "partNumber=%zu&%s",
                                                           *done + (size_t)count + 1, upload->id),
                                 .content = {upload->content.data + at, bytes}};
        status = requests[count].query != NULL ? status : no_memory(upload);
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
    return upload->list.failed ? no_memory(upload) : publish(upload, &request);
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
put_in_parts(struct upload *upload)
{
    tess_status status = create(upload);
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
        const uint64_t least =
            tsi_number_larger_u64(TSI_OBJECTS_PART_BYTES_MIN, (bytes + PARTS_MAX - 1) / PARTS_MAX);
        upload->part_bytes = tsi_number_smaller_u64(
            tsi_number_larger_u64(given->part_bytes > 0 ? given->part_bytes : PART_BYTES, least),
            REQUEST_BYTES_MAX);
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
