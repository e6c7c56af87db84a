// SPDX-License-Identifier: Apache-2.0
//
// The backend for HTTP, S3 and Google Cloud Storage. Buckets are listed by
// ListObjectsV2, a page at a time; other servers cannot be listed.

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/backend/listing.h"
#include "engine/storage/backend/removal.h"
#include "engine/storage/backend/transfer.h"
#include "engine/storage/backend/upload.h"

enum { METHOD_NOT_ALLOWED = 405, NOT_IMPLEMENTED = 501 };

// A thousand keys of the greatest length, with every character escaped, are less than this.
#define PAGE_BYTES_MAX ((size_t)16 << 20)
// Pages in a row that may be empty before a listing is taken to be endless.
#define EMPTY_PAGES_MAX 1000

static tess_status
get_objects(const struct tsi_objects *objects, struct tsi_get *gets, int count,
            struct tsi_error *error)
{
    struct tsi_request requests[TSI_OBJECTS_GETS_MAX];
    for (int i = 0; i < count; i++) {
        requests[i] = (struct tsi_request){
            .key = gets[i].key, .answer = {.get = &gets[i], .grows = gets[i].into == NULL}};
    }
    return tsi_transfer_run(objects, requests, count, error);
}

static bool
is_bucket(const struct tsi_location *location)
{
    return tsi_url_in_bucket(location->path) != NULL;
}

struct lister {
    const struct tsi_objects *objects;
    bool is_deep;
    struct tsi_surveyor surveyor;
    char prefix[TSI_PATH_MAX + 1]; // in the bucket: empty, or ending in a slash
};

// The parameters are sorted and escaped as they are signed.
static tess_status
get_page(const struct lister *lister, const char *token, struct tsi_listing *page,
         struct tsi_error *error)
{
    struct tsi_arena *arena = page->names.arena;
    const char *prefix = tsi_url_escape(arena, lister->prefix);
    const char *from = tsi_url_escape(arena, token);
    struct tsi_get get = {.key = "listing", .bytes = PAGE_BYTES_MAX};
    struct tsi_request request = {.key = get.key,
                                  .is_to_bucket = true,
                                  .answer = {.get = &get, .grows = true, .is_listing = true}};
    if (prefix != NULL && from != NULL) {
        request.query = tsi_arena_printf(arena, "%s%s%s%sencoding-type=url&list-type=2&prefix=%s",
                                         from[0] != '\0' ? "continuation-token=" : "", from,
                                         from[0] != '\0' ? "&" : "",
                                         lister->is_deep ? "" : "delimiter=%2F&", prefix);
    }
    tess_status status = request.query != NULL
                             ? tsi_transfer_run(lister->objects, &request, 1, error)
                             : tsi_error_set(error, TESS_ENOMEM, "no memory for a listing");
    const int code = request.answer.code;
    if ((status == TESS_OK && get.is_missing) || code == METHOD_NOT_ALLOWED ||
        code == NOT_IMPLEMENTED) { // such as a proxy that serves only the objects
        status = tsi_error_set(error, TESS_EACCESS, "listing: the server answered %d", code);
    } else if (status == TESS_OK) {
        status =
            tsi_listing_parse(page, (struct tsi_span){get.into, get.bytes}, lister->prefix, error);
    }
    tsi_free(get.into);
    return status;
}

static tess_status
find_prefix(struct lister *lister, const char *folder, struct tsi_error *error)
{
    const char *bucket = tsi_url_in_bucket(lister->objects->location->path);
    const char *path = bucket + strcspn(bucket, "/");
    char above[TSI_PATH_MAX];
    tess_status status =
        tsi_disk_join(above, path + (path[0] == '/'), lister->objects->prefix, error);
    status = status == TESS_OK ? tsi_disk_join(lister->prefix, above, folder, error) : status;
    if (status == TESS_OK && lister->prefix[0] != '\0') {
        memcpy(lister->prefix + tsi_url_length(lister->prefix), "/", sizeof "/");
    }
    return status;
}

// A server whose tokens go round in a circle is noticed when it comes back to the token that was
// noted last, which happens after 1, 2, 4, ... pages.
static tess_status
visit_pages(struct lister *lister, const char *folder, tsi_backend_visit *visit, void *context,
            struct tsi_error *error)
{
    struct tsi_arena arenas[2] = {{0}, {0}}; // of a page, and of the one before with its token
    tess_status status = find_prefix(lister, folder, error);
    const char *token = "";
    uint64_t noted = 0;
    for (uint64_t number = 1, empty_count = 0; status == TESS_OK && token != NULL; number++) {
        struct tsi_listing page = {.names = {.arena = &arenas[number % 2]},
                                   .surveyor = lister->surveyor};
        tsi_arena_reset(page.names.arena);
        status = get_page(lister, token, &page, error);
        status = status == TESS_OK && visit != NULL ? visit(context, &page.names, error) : status;
        token = page.token;
        empty_count = page.names.list.count == 0 ? empty_count + 1 : 0;
        const uint64_t mark = token != NULL ? tsi_checksum(token, strlen(token)) | 1 : 0;
        if (status == TESS_OK && token != NULL &&
            (mark == noted || empty_count > EMPTY_PAGES_MAX)) {
            status = tsi_error_set(error, TESS_EIO, "listing: the server's pages do not end");
        }
        noted = (number & (number - 1)) == 0 ? mark : noted;
        tsi_vec_fini(&page.names.list);
    }
    tsi_arena_fini(&arenas[0]);
    tsi_arena_fini(&arenas[1]);
    return status;
}

// As in a directory, temporary names are left out.
static tess_status
add_members(void *names, const struct tsi_names *keys, struct tsi_error *error)
{
    const size_t end = strlen(TSI_DISK_TEMPORARY_END);
    tess_status status = TESS_OK;
    for (size_t i = 0; i < keys->list.count && status == TESS_OK; i++) {
        const char *key = keys->list.items[i];
        const size_t length = strcspn(key, "/");
        if (length < end || strncmp(key + length - end, TSI_DISK_TEMPORARY_END, end) != 0) {
            status = tsi_names_add(names, key, length, error);
        }
    }
    return status;
}

static tess_status
list_bucket(const struct tsi_objects *objects, const char *folder, struct tsi_names *names,
            struct tsi_error *error)
{
    struct lister lister = {.objects = objects};
    return visit_pages(&lister, folder, add_members, names, error);
}

static tess_status
walk_bucket(const struct tsi_objects *objects, const char *folder, tsi_backend_visit *visit,
            void *context, struct tsi_error *error)
{
    struct lister lister = {.objects = objects, .is_deep = true};
    return visit_pages(&lister, folder, visit, context, error);
}

static tess_status
survey_bucket(const struct tsi_objects *objects, const char *folder, struct tsi_surveyor surveyor,
              struct tsi_error *error)
{
    struct lister lister = {.objects = objects, .is_deep = true, .surveyor = surveyor};
    return visit_pages(&lister, folder, NULL, NULL, error);
}

static tess_status
accept_url(const char *url, struct tsi_error *error)
{
    tsi_url_trust();
    return tsi_url_check_form(url, error);
}

static tess_status
open_url(struct tsi_objects *objects, struct tsi_error *error)
{
    const tess_status status = tsi_url_check(objects->location->path, objects->prefix, error);
    return status == TESS_OK ? tsi_curl_load(error) : status;
}

// The path in a URL of HTTP is escaped; that of a bucket is not.
static tess_status
descend(const struct tsi_objects *objects, const char *name, struct tsi_location *location,
        struct tsi_arena *arena, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    const tess_status status = tsi_disk_join(path, objects->location->path, name, error);
    const bool is_escaped = strncmp(path, "http", strlen("http")) == 0 && name[0] != '\0';
    location->path =
        is_escaped ? tsi_url_join(arena, location->path, name) : tsi_arena_strdup(arena, path);
    return status;
}

const struct tsi_backend tsi_backend_http = {
    .is_remote = true,
    .batch_bytes = TSI_BACKEND_REMOTE_BATCH_BYTES,
    .gap_bytes = TSI_BACKEND_REMOTE_GAP_BYTES,
    .request_bytes = TSI_BACKEND_REMOTE_REQUEST_BYTES,
    .schemes = "http\0https\0s3\0gs\0gcs\0",
    .accept = accept_url,
    .open = open_url,
    .descend = descend,
    .get = get_objects,
    .list = list_bucket,
    .can_list = is_bucket,
    .walk = walk_bucket,
    .survey = survey_bucket,
    .put = tsi_upload_put,
    .remove = tsi_removal_run,
};
