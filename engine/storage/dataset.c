// SPDX-License-Identifier: Apache-2.0
//
// From what a user calls a store to its location, and from a name in it to an entry.

#include "engine/storage/dataset.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/file_name.h"
#include "engine/base/origin.h"
#include "engine/storage/backend/file_record.h"
#include "engine/storage/backend/url.h"
#include "engine/storage/hdf5/hdf5_catalog.h"
#include "engine/storage/netcdf/netcdf3.h"
#include "engine/storage/netcdf/packing.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/recognize.h"
#include "engine/storage/table/references.h"

#define FILE_SCHEME "file://"

tess_status
tsi_dataset_name(char out[TSI_PATH_MAX], const char *name, struct tsi_error *error)
{
    size_t length = 0;
    out[0] = '\0';
    name = name != NULL ? name : "";
    if (strlen(name) >= TSI_PATH_MAX || tsi_url_has_dots(name)) {
        return tsi_error_set(error, TESS_EINVAL, "'%.200s' is not a valid name in a store", name);
    }
    for (; *name != '\0'; name++) {
        if (*name != '/' || (length > 0 && name[1] != '/' && name[1] != '\0')) {
            out[length++] = *name;
        }
    }
    out[length] = '\0';
    return TESS_OK;
}

// Resolves as much of the path `text` as is there.
static tess_status
make_absolute(char path[TSI_PATH_MAX], const char *text, struct tsi_error *error)
{
    char head[TSI_PATH_MAX];
    char resolved[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(head, text, "", error);
    size_t length = strlen(head);
    while (!tsi_origin_resolve(length > 0 ? head : text[0] == '/' ? "/" : ".", resolved)) {
        if (length == 0 || errno == ENOMEM) {
            return tsi_npy_file_failed(error, "find", text);
        }
        const char *slash = strrchr(head, '/');
        length = slash != NULL ? (size_t)(slash - head) : 0;
        head[length] = '\0';
    }
    status = status == TESS_OK ? tsi_dataset_name(head, text + length, error) : status;
    return status == TESS_OK ? tsi_disk_join(path, resolved, head, error) : status;
}

tess_status
tsi_dataset_set_server(struct tsi_location *location, const char *url,
                       struct tsi_dataset_server server, struct tsi_error *error)
{
    const tess_server_options *options = &server.options;
    if (options->attempts < 0 || options->attempts > TSI_OBJECTS_ATTEMPTS_MAX ||
        options->timeout_ms < 0) {
        return tsi_error_set(error, TESS_EINVAL,
                             "%d attempts with a timeout of %d ms are not valid", options->attempts,
                             options->timeout_ms);
    }
    if (server.requests_max < 0) {
        return tsi_error_set(error, TESS_EINVAL, "`requests_max` must not be negative");
    }
    location->is_anonymous = options->anonymous;
    location->forbidden_is_missing = options->forbidden_is_missing;
    location->attempts = options->attempts;
    location->timeout_ms = options->timeout_ms;
    location->requests_max = server.requests_max;
    location->bypasses_proxy = tsi_environment_forbids_proxies(server.given.environment);
    return tsi_bucket_choose(url, server.given, &location->choice, error);
}

tess_status
tsi_dataset_locate(struct tsi_location *location, char path[TSI_PATH_MAX], const char *text,
                   struct tsi_dataset_server server, struct tsi_error *error)
{
    *location = (struct tsi_location){.path = path};
    if (text == NULL || text[0] == '\0') {
        return tsi_error_set(error, TESS_EINVAL, "the location is empty");
    }
    text += strstr(text, FILE_SCHEME "/") == text ? strlen(FILE_SCHEME) : 0;
    tess_status status = tsi_dataset_set_server(location, text, server, error);
    if (status != TESS_OK) {
        return status;
    }
    // A chain such as "simplecache::s3://bucket" is an address that is refused, not a local path.
    const char *slash = strchr(text, '/');
    if (slash == NULL || slash == text || strncmp(slash - 1, "://", 3) != 0) {
        char expanded[TSI_PATH_MAX];
        return make_absolute(path, tsi_file_name_expand(text, expanded), error);
    }
    location->backend = tsi_backend_for_url(text);
    status = tsi_backend_of(location)->accept(text, error);
    status = status == TESS_OK ? tsi_disk_join(path, text, "", error) : status;
    while (status == TESS_OK && path[strlen(path) - 1] == '/') {
        path[strlen(path) - 1] = '\0';
    }
    return status;
}

tess_status
tsi_dataset_open(struct tess_dataset *dataset, const char *location,
                 const tess_open_options *options, struct tsi_error *error)
{
    dataset->opened = tsi_shared_fs_now();
    dataset->decodes_cf = options->decode_cf;
    dataset->missing_is_error = options->missing_is_error;
    dataset->salvages = options->salvage;
    struct tsi_location *found = &dataset->location;
    // References that are not in a bucket may still name some.
    const bool is_bucket = location != NULL && tsi_url_in_bucket(location) != NULL;
    const bool is_for_rows = !is_bucket && location != NULL && strstr(location, ".json") != NULL;
    struct tsi_dataset_server server = TSI_DATASET_SERVER(options);
    if (is_for_rows) {
        server.given = (struct tsi_bucket_options){.environment = options->environment};
    }
    tess_status status = tsi_dataset_locate(found, dataset->path, location, server, error);
    found->has_given_metadata = options->metadata != NULL;
    if (status == TESS_OK && found->has_given_metadata) {
        status = tsi_zarr_node_of_text(options->metadata, &dataset->root, error);
    }
    if (status == TESS_OK && !(found->has_given_metadata && tsi_backend_of(found)->is_remote)) {
        status = tsi_recognize(dataset, location, error);
    }
    if (status == TESS_OK && is_for_rows) {
        status = tsi_dataset_set_server(found, dataset->references != NULL ? "s3://" : location,
                                        TSI_DATASET_SERVER(options), error);
    }
    return status;
}

bool
tsi_dataset_is_netcdf(const struct tess_dataset *dataset)
{
    return dataset->netcdf3 != NULL || dataset->hdf5 != NULL;
}

void
tess_dataset_close(tess_dataset *dataset)
{
    if (dataset != NULL) {
        tsi_zarr_node_fini(&dataset->root);
        tsi_netcdf3_free(dataset->netcdf3);
        tsi_hdf5_catalog_free(dataset->hdf5);
        tsi_references_free(dataset->references);
        tsi_free(dataset);
    }
}

// The folder of a zip file may be left out of a name.
static tess_status
describe_zarr(const struct tess_dataset *dataset, const struct tsi_objects *objects,
              const char *name, struct tsi_entry *entry, struct tsi_error *error)
{
    if (dataset->location.has_given_metadata) {
        return tsi_zarr_describe_given(objects, &dataset->root, name, entry, error);
    }
    char inside[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(inside, dataset->folder, name, error);
    status = status == TESS_OK ? tsi_zarr_describe(objects, &dataset->root, inside, entry, error)
                               : status;
    return status == TESS_EINVAL && dataset->folder[0] != '\0'
               ? tsi_zarr_describe(objects, &dataset->root, name, entry, error)
               : status;
}

// The name that the user gave may be a link that has been pointed elsewhere since.
static const char *
name_of_hdf5(const struct tess_dataset *dataset, const struct tsi_disk_file *file)
{
    struct stat info;
    const bool is_same = stat(dataset->given, &info) == 0 && info.st_dev == file->info.st_dev &&
                         info.st_ino == file->info.st_ino;
    return is_same ? dataset->given : dataset->path;
}

static tess_status
describe_hdf5(const struct tess_dataset *dataset, struct tsi_ranges *ranges, const char *name,
              struct tsi_entry **entry, struct tsi_error *error)
{
    ranges->file.name = ranges->is_remote ? dataset->path : name_of_hdf5(dataset, &ranges->file);
    return tsi_hdf5_catalog_describe(dataset->hdf5, ranges, name, entry, error);
}

static tess_status
describe_in(const struct tess_dataset *dataset, const struct tsi_objects *objects, const char *name,
            struct tsi_entry **entry, struct tsi_error *error)
{
    if (!tsi_dataset_is_netcdf(dataset)) {
        return dataset->describe != NULL ? dataset->describe(objects, name, *entry, error)
                                         : describe_zarr(dataset, objects, name, *entry, error);
    }
    struct tsi_ranges ranges = tsi_ranges_of(objects);
    const tess_status status =
        dataset->hdf5 != NULL
            ? describe_hdf5(dataset, &ranges, name, entry, error)
            : tsi_netcdf3_describe(dataset->netcdf3, &ranges, name, *entry, error);
    tsi_ranges_fini(&ranges);
    return status;
}

// A file changes when it is repaired, and must then be opened again. Its variables can therefore be
// refused here, and not only by the tasks that read them.
static tess_status
check_file_record(const struct tess_dataset *dataset, const char *name, struct tsi_entry *entry,
                  struct tsi_error *error)
{
    struct tsi_error doubt;
    if (dataset->path[0] != '/' ||
        tsi_file_record_check(dataset->path, entry->told.is_group ? NULL : name, &doubt) ==
            TESS_OK) {
        return TESS_OK;
    }
    if (!entry->told.is_group && !dataset->salvages) {
        entry->refusal = doubt;
    }
    entry->unfinished = tsi_arena_strdup(&entry->arena, doubt.text);
    return entry->unfinished != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

enum purpose { TO_LOCATE, TO_READ, TO_INSPECT };

static tess_status
describe(const struct tess_dataset *dataset, const char *name, enum purpose purpose,
         struct tsi_entry **entry, struct tsi_error *error)
{
    // A directory may have got members since it was opened, whereas a file must be as it was.
    const bool has_files = tsi_backend_of(&dataset->location)->has_files;
    struct tsi_objects objects = {.location = &dataset->location,
                                  .prefix = "",
                                  .access.since =
                                      has_files ? tsi_shared_fs_now() : dataset->opened};
    char plain[TSI_PATH_MAX];
    *entry = tsi_entry_new();
    if (*entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    (*entry)->wants_details = purpose == TO_INSPECT;
    (*entry)->is_only_located = purpose == TO_LOCATE;
    (*entry)->layout.missing_is_error = dataset->missing_is_error; // for the details
    char whole[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(whole, dataset->inner, name != NULL ? name : "", error);
    status = status == TESS_OK ? tsi_dataset_name(plain, whole, error) : status;
    status = status == TESS_OK ? tsi_objects_open(&objects, error) : status;
    if (status == TESS_OK) {
        status = describe_in(dataset, &objects, plain, entry, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", dataset->path);
        }
    }
    tsi_objects_close(&objects);
    if (status == TESS_OK && purpose != TO_LOCATE) {
        status = check_file_record(dataset, plain, *entry, error);
    }
    (*entry)->is_decoded = dataset->decodes_cf;
    (*entry)->layout.missing_is_error = dataset->missing_is_error;
    if (status == TESS_OK && dataset->decodes_cf) {
        status = tsi_packing_remove(*entry, error);
    }
    return status == TESS_OK ? tsi_entry_finish(*entry, error) : status;
}

tess_status
tsi_dataset_describe(const struct tess_dataset *dataset, const char *name, struct tsi_entry **entry,
                     struct tsi_error *error)
{
    return describe(dataset, name, TO_READ, entry, error);
}

tess_status
tsi_dataset_inspect(const struct tess_dataset *dataset, const char *name, struct tsi_entry **entry,
                    struct tsi_error *error)
{
    return describe(dataset, name, TO_INSPECT, entry, error);
}

tess_status
tsi_dataset_find_elements(const struct tess_dataset *dataset, const char *name,
                          struct tsi_entry **entry, struct tsi_error *error)
{
    return describe(dataset, name, TO_LOCATE, entry, error);
}
