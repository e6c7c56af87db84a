// SPDX-License-Identifier: Apache-2.0
//
// A bucket of S3 copies its objects by itself. Other servers, and buckets that refuse, have them
// downloaded and uploaded again. The first copy goes alone, because a server that does not know
// CopyObject may store an empty object, which must not arrive after the real one.

#include "engine/storage/backend/copying.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/transfer.h"
#include "engine/storage/backend/upload.h"

// That are in memory at once, unless a single object is larger.
#define RELAYED_BYTES_MAX ((uint64_t)64 << 20)

// NULL when memory is out.
static const char *
source_of(struct tsi_arena *arena, const struct tsi_copying *copying, const char *key)
{
    const char *path = tsi_request_bucket_path(arena, &copying->from, key);
    return path != NULL ? tsi_url_join(arena, "", path) : NULL;
}

static tess_status
copy_on_server(const struct tsi_copying *copying, const struct tsi_copy *copies, int count,
               struct tsi_error *error)
{
    struct tsi_request requests[TSI_OBJECTS_GETS_MAX];
    struct tsi_arena arena = {0};
    uint64_t threshold = 0;
    int whole_count = 0;
    tess_status status = tsi_upload_copy_threshold(copying->to.location, &threshold, error);
    for (const struct tsi_copy *copy = copies; copy < copies + count && status == TESS_OK; copy++) {
        const char *source = source_of(&arena, copying, copy->key);
        if (source == NULL) {
            status = tsi_error_set(error, TESS_ENOMEM, "no memory to copy %s", copy->key);
        } else if (copy->bytes >= threshold) {
            status = tsi_upload_copy(&copying->to, copy->key, source, copy->bytes, error);
        } else {
            requests[whole_count++] =
                (struct tsi_request){.key = copy->key,
                                     .content = {(const unsigned char *)"", 0},
                                     .source = source,
                                     .answer.result = "CopyObjectResult"};
        }
    }
    status =
        status == TESS_OK ? tsi_transfer_run(&copying->to, requests, whole_count, error) : status;
    tsi_arena_fini(&arena);
    return status;
}

// A request without content is a removal.
static tess_status
put_received(const struct tsi_copying *copying, const struct tsi_get *gets, int count,
             struct tsi_error *error)
{
    struct tsi_request requests[TSI_OBJECTS_GETS_MAX];
    tess_status status = TESS_OK;
    int small_count = 0;
    for (const struct tsi_get *get = gets; get < gets + count && status == TESS_OK; get++) {
        const struct tsi_span content =
            get->is_missing ? (struct tsi_span){0} : (struct tsi_span){get->into, get->bytes};
        if (get->is_missing && copying->is_listed) {
            status = tsi_error_set(error, TESS_EIO, "%s/%s was deleted before it was copied",
                                   copying->from.prefix, get->key);
        } else if (content.bytes > TSI_OBJECTS_PART_BYTES_MIN) {
            status = tsi_objects_put(&copying->to, get->key, content, "", error);
        } else {
            requests[small_count++] = (struct tsi_request){.key = get->key, .content = content};
        }
    }
    return status == TESS_OK ? tsi_transfer_run(&copying->to, requests, small_count, error)
                             : status;
}

static tess_status
relay(const struct tsi_copying *copying, const struct tsi_copy *copies, int count,
      struct tsi_error *error)
{
    struct tsi_get gets[TSI_OBJECTS_GETS_MAX];
    tess_status status = TESS_OK;
    for (int done = 0; done < count && status == TESS_OK;) {
        int some = 0;
        for (uint64_t bytes = 0; done < count; bytes += copies[done++].bytes) {
            if (some > 0 && bytes + copies[done].bytes > RELAYED_BYTES_MAX) {
                break;
            }
            gets[some++] = (struct tsi_get){.key = copies[done].key, .bytes = SIZE_MAX / 2};
        }
        status = tsi_objects_get(&copying->from, gets, some, error);
        status = status == TESS_OK ? put_received(copying, gets, some, error) : status;
        for (int i = 0; i < some; i++) {
            tsi_free(gets[i].into);
        }
    }
    return status;
}

tess_status
tsi_copying_run(struct tsi_copying *copying, const struct tsi_copy *copies, int count,
                struct tsi_error *error)
{
    if (count == 0 || copying->was_refused || !copying->is_listed ||
        !tsi_bucket_is_s3(copying->to.location->path)) {
        return relay(copying, copies, count, error);
    }
    const int some = copying->has_copied ? count : 1;
    const tess_status status = copy_on_server(copying, copies, some, error);
    copying->has_copied = status == TESS_OK;
    copying->was_refused = status == TESS_EIO || status == TESS_EACCESS;
    if (copying->was_refused) {
        return relay(copying, copies, count, error);
    }
    return status == TESS_OK ? tsi_copying_run(copying, copies + some, count - some, error)
                             : status;
}
