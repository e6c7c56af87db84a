// SPDX-License-Identifier: Apache-2.0
//
// S3's DeleteObjects removes a thousand objects with one request. If it fails, for a single key or
// because the server lacks it, each object gets its own request, whose error names the key.
// Google's XML API and plain web servers get those at once.

#include "engine/storage/backend/removal.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/text.h"
#include "engine/storage/backend/transfer.h"

// The single requests that follow a failure have all their attempts.
#define BATCH_ATTEMPTS 2

static tess_status
remove_singly(const struct tsi_objects *objects, const char *const *keys, int count,
              struct tsi_error *error)
{
    struct tsi_request requests[TSI_OBJECTS_GETS_MAX];
    tess_status status = TESS_OK;
    for (int first = 0; first < count && status == TESS_OK; first += TSI_OBJECTS_GETS_MAX) {
        const int some = (int)tsi_number_smaller(count - first, TSI_OBJECTS_GETS_MAX);
        for (int i = 0; i < some; i++) {
            requests[i] = (struct tsi_request){.key = keys[first + i]};
        }
        status = tsi_transfer_run(objects, requests, some, error);
    }
    return status;
}

// A parser would change line ends, and may trim blanks.
static void
add_escaped(struct tsi_text *text, const char *key)
{
    for (; *key != '\0'; key++) {
        if (strchr("<>&\"' \t\r\n", *key) != NULL) {
            tsi_text_add(text, "&#%d;", *key);
        } else {
            tsi_text_append(text, key, 1);
        }
    }
}

static void
write_list(struct tsi_text *text, const struct tsi_objects *objects, const char *const *keys,
           int count)
{
    struct tsi_arena arena = {0};
    const char *folder = tsi_request_bucket_path(&arena, objects, "");
    text->failed = folder == NULL;
    tsi_text_add(text,
                 "<Delete xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Quiet>true</Quiet>");
    for (int i = 0; i < count && folder != NULL; i++) {
        tsi_text_add(text, "<Object><Key>");
        add_escaped(text, strchr(folder, '/') + 1);
        add_escaped(text, keys[i]);
        tsi_text_add(text, "</Key></Object>");
    }
    tsi_text_add(text, "</Delete>");
    tsi_arena_fini(&arena);
}

static tess_status
remove_together(const struct tsi_objects *objects, const char *const *keys, int count,
                struct tsi_error *error)
{
    struct tsi_location location = *objects->location;
    struct tsi_objects hasty = *objects;
    struct tsi_text list = {0};
    location.attempts = location.attempts == 1 ? 1 : BATCH_ATTEMPTS;
    hasty.location = &location;
    write_list(&list, objects, keys, count);
    struct tsi_request request = {.key = "deletion",
                                  .query = "delete=",
                                  .content = {(const unsigned char *)list.chars, list.count},
                                  .is_to_bucket = true,
                                  .answer.result = "DeleteResult"};
    const tess_status status = list.failed
                                   ? tsi_error_set(error, TESS_ENOMEM, "no memory for a deletion")
                                   : tsi_transfer_run(&hasty, &request, 1, error);
    tsi_text_fini(&list);
    return status == TESS_EIO || status == TESS_EACCESS ? remove_singly(objects, keys, count, error)
                                                        : status;
}

tess_status
tsi_removal_run(const struct tsi_objects *objects, const char *const *keys, int count,
                struct tsi_error *error)
{
    if (count < 2 || !tsi_bucket_is_s3(objects->location->path)) {
        return remove_singly(objects, keys, count, error);
    }
    tess_status status = TESS_OK;
    for (int first = 0; first < count && status == TESS_OK; first += TSI_OBJECTS_REMOVALS_MAX) {
        const int some = (int)tsi_number_smaller(count - first, TSI_OBJECTS_REMOVALS_MAX);
        status = remove_together(objects, keys + first, some, error);
    }
    return status;
}
