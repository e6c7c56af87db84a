// SPDX-License-Identifier: Apache-2.0
//
// The first write with If-Match and the first with If-None-Match test a server, at the cost of one
// more request each. That request is the same write with a condition that is false. It leaves
// nothing behind: a good server refuses it, and any other stores what it was to store anyway.

#include "engine/storage/backend/conditions.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/log.h"

#define FALSE_TAG "\"00000000000000000000000000000000\""
#define REMEMBERED 256

// Marks of servers and conditions that this process has tested. A collision only repeats a test.
static _Atomic uint64_t tested[REMEMBERED];

// The length of the scheme and the host or bucket.
static size_t
origin_length(const char *url)
{
    const size_t scheme = strcspn(url, "/") + 2;
    return scheme + strcspn(url + scheme, "/");
}

static uint64_t
mark_of(const struct tsi_location *location, bool is_creation)
{
    struct tsi_arena arena = {0};
    struct tsi_bucket_server server = {0};
    (void)tsi_bucket_resolve(&arena, location->path, location->choice, true, &server, NULL);
    const uint64_t words[] = {tsi_checksum(location->path, origin_length(location->path)),
                              server.mark, is_creation};
    tsi_arena_fini(&arena);
    return tsi_checksum(words, sizeof words);
}

static void
warn(const struct tsi_location *location)
{
    char text[TSI_ERROR_TEXT_MAX];
    snprintf(text, sizeof text,
             "the server of %.*s does not honour If-Match and If-None-Match; processes that write "
             "to one chunk, array or group at the same time may lose each other's changes",
             (int)origin_length(location->path), location->path);
    tsi_log_for_user(text);
}

// The condition is false for an object that exists: before the write, or after its creation.
static tess_status
put_and_test(const struct tsi_objects *objects, const char *key, struct tsi_span content,
             const char *tag, bool *is_ignored, struct tsi_error *error)
{
    if (strcmp(tag, "*") == 0) {
        const tess_status status = tsi_objects_put(objects, key, content, tag, error);
        *is_ignored =
            status == TESS_OK && tsi_objects_put(objects, key, content, tag, NULL) == TESS_OK;
        return status;
    }
    const tess_status status = tsi_objects_put(objects, key, content, FALSE_TAG, error);
    *is_ignored = status == TESS_OK;
    return status == TESS_RUNNING ? tsi_objects_put(objects, key, content, tag, error) : status;
}

tess_status
tsi_conditions_put(const struct tsi_objects *objects, const char *key, struct tsi_span content,
                   const char *tag, struct tsi_error *error)
{
    const uint64_t mark = mark_of(objects->location, strcmp(tag, "*") == 0);
    _Atomic uint64_t *known = &tested[mark % REMEMBERED];
    bool is_ignored = tag[0] == '\0';
    tess_status status = TESS_OK;
    if (is_ignored || atomic_load(known) == mark) {
        status = tsi_objects_put(objects, key, content, tag, error);
    } else if ((status = put_and_test(objects, key, content, tag, &is_ignored, error)) == TESS_OK) {
        atomic_store(known, mark);
    }
    if (status == TESS_OK && is_ignored) {
        warn(objects->location);
    }
    return status;
}
