// SPDX-License-Identifier: Apache-2.0
//
// A format is told by the first bytes of a file, never by its name. Directories and servers hold
// Zarr.

#include "engine/storage/dataset.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/storage/backend/url.h"
#include "engine/storage/backend/zip.h"
#include "engine/storage/hdf5/hdf5.h"
#include "engine/storage/netcdf/netcdf3.h"
#include "engine/storage/npy/npy_file.h"

#define FILE_SCHEME "file://"

tess_status
tsi_dataset_name(char out[TSI_PATH_MAX], const char *name, struct tsi_error *error)
{
    size_t length = 0;
    out[0] = '\0';
    name = name != NULL ? name : "";
    if (strlen(name) >= TSI_PATH_MAX || tsi_url_has_dots(name)) {
        return tsi_error_set(error, TESS_EINVAL, "'%.200s' is no name in a store", name);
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
    while (realpath(length > 0 ? head : text[0] == '/' ? "/" : ".", resolved) == NULL) {
        if (length == 0) {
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
tsi_dataset_locate(struct tsi_location *location, char path[TSI_PATH_MAX], const char *text,
                   const tess_server_options *server, const tess_s3_options *s3,
                   const char *s3_profile, struct tsi_error *error)
{
    *location = (struct tsi_location){.path = path,
                                      .is_anonymous = server->anonymous,
                                      .forbidden_is_missing = server->forbidden_is_missing,
                                      .attempts = server->attempts,
                                      .timeout_ms = server->timeout_ms};
    if (text == NULL || text[0] == '\0') {
        return tsi_error_set(error, TESS_EINVAL, "the location is empty");
    }
    if (server->attempts < 0 || server->attempts > TSI_OBJECTS_ATTEMPTS_MAX ||
        server->timeout_ms < 0) {
        return tsi_error_set(error, TESS_EINVAL, "%d attempts with a timeout of %d ms cannot be",
                             server->attempts, server->timeout_ms);
    }
    text += strstr(text, FILE_SCHEME "/") == text ? strlen(FILE_SCHEME) : 0;
    tess_status status = tsi_bucket_choose(text, s3, s3_profile, &location->choice, error);
    if (status != TESS_OK) {
        return status;
    }
    // A chain such as "simplecache::s3://bucket" is an address that is refused, not a local path.
    const char *slash = strchr(text, '/');
    if (slash == NULL || slash == text || strncmp(slash - 1, "://", 3) != 0) {
        return make_absolute(path, text, error);
    }
    location->backend = tsi_backend_for_url(text);
    status = tsi_backend_of(location)->accept(text, error);
    status = status == TESS_OK ? tsi_disk_join(path, text, "", error) : status;
    while (status == TESS_OK && path[strlen(path) - 1] == '/') {
        path[strlen(path) - 1] = '\0';
    }
    return status;
}

static bool
has_at(const struct tsi_disk_file *file, int64_t offset, const char *magic)
{
    char bytes[8];
    return tsi_disk_read(file, offset, strlen(magic), bytes, NULL) == TESS_OK &&
           memcmp(bytes, magic, strlen(magic)) == 0;
}

// Its signature may follow a block of the user's, of 512 bytes or twice as many, and so on.
static bool
is_hdf5(const struct tsi_disk_file *file)
{
    for (uint64_t next = 512, offset = 0; offset < (uint64_t)file->info.st_size;
         offset = next, next *= 2) {
        if (has_at(file, (int64_t)offset, "\x89HDF\r\n\x1a\n")) {
            return true;
        }
    }
    return false;
}

static tess_status
recognize_zip(struct tess_dataset *dataset, const struct tsi_disk_file *file,
              struct tsi_error *error)
{
    struct tsi_zip *zip = NULL;
    const tess_status status = tsi_zip_acquire(file, &zip, error);
    const char *dot =
        zip != NULL && zip->members.count > 0 ? strrchr(zip->members.items[0].name, '.') : ".npy";
    dataset->location.backend = TSI_BACKEND_ZIP;
    dataset->describe = dot != NULL && strcmp(dot, ".npy") == 0 ? tsi_entry_of_npz : NULL;
    if (zip != NULL && dataset->describe == NULL) {
        tsi_zip_folder(zip, dataset->folder);
    }
    tsi_zip_release(zip);
    return status;
}

// What people often have in place of a store.
static const char *
guess_other(const struct tsi_disk_file *file)
{
    static const char *const others[][2] = {
        {"\x1f\x8b", ": it is compressed by gzip, and has to be unpacked"},
        {"BZh", ": it is compressed by bzip2, and has to be unpacked"},
        {"\x0e\x03\x13\x01", ": it is one of HDF4"},
        {"\x89HDF", ": it was one of HDF5 before it was copied as text"},
        {"GRIB", ": it is one of GRIB"},
        {"version ", ": it looks like a pointer of Git LFS"},
        {"<", ": it looks like a web page, as a download that fails leaves one"},
        {"{", ": it looks like JSON; Zarr is opened by its directory"},
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (has_at(file, 0, others[i][0])) {
            return others[i][1];
        }
    }
    return file->info.st_size == 0 ? ": it is empty" : "";
}

// A path may go on inside of a file, as in "climate.nc/temperature".
static void
split_at_file(struct tess_dataset *dataset)
{
    char head[TSI_PATH_MAX];
    struct stat info;
    memcpy(head, dataset->path, sizeof head);
    for (char *slash;
         stat(head, &info) != 0 && errno == ENOTDIR && (slash = strrchr(head, '/')) != NULL;) {
        *slash = '\0';
    }
    char *end = dataset->path + strlen(head);
    if (*end != '\0') {
        memcpy(dataset->inner, end + 1, strlen(end));
        *end = '\0';
    }
}

// HDF5 finds other files from the name that the user gave, which may be a link into a cache.
static void
keep_given_name(struct tess_dataset *dataset, const char *text)
{
    char here[TSI_PATH_MAX] = "";
    char resolved[TSI_PATH_MAX];
    char *given = dataset->given;
    const size_t inner = dataset->inner[0] != '\0' ? strlen(dataset->inner) + 1 : 0;
    bool is_same = (text[0] == '/' || getcwd(here, sizeof here) != NULL) &&
                   tsi_disk_join(given, here, text, NULL) == TESS_OK && strlen(given) > inner;
    if (is_same) {
        given[strlen(given) - inner] = '\0';
        is_same = realpath(given, resolved) != NULL && strcmp(resolved, dataset->path) == 0;
    }
    if (!is_same) {
        memcpy(given, dataset->path, sizeof dataset->path);
    }
}

static tess_status
recognize_file(struct tess_dataset *dataset, const struct tsi_disk_file *file,
               struct tsi_error *error)
{
    dataset->location.backend = TSI_BACKEND_FILE;
    dataset->location.state = tsi_disk_state(file);
    if (has_at(file, 0, "PK")) {
        return recognize_zip(dataset, file, error);
    }
    if (has_at(file, 0, "\x93NUMPY")) {
        dataset->describe = tsi_entry_of_npy;
        return TESS_OK;
    }
    if (has_at(file, 0, "CDF")) {
        const tess_status status = tsi_netcdf3_new(file, &dataset->netcdf3, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", dataset->path);
        }
        return status;
    }
    if (!is_hdf5(file)) {
        return tsi_error_set(error, TESS_EFORMAT, "%s is no file of HDF5, NetCDF, NPY or zip%s",
                             file->name, guess_other(file));
    }
    dataset->hdf5 = tsi_hdf5_catalog_new();
    return dataset->hdf5 != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

tess_status
tsi_dataset_open(struct tess_dataset *dataset, const char *location,
                 const tess_open_options *options, struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &dataset->location, .prefix = ""};
    dataset->decodes_cf = options->decode_cf;
    dataset->missing_is_error = options->missing_is_error;
    tess_status status =
        tsi_dataset_locate(&dataset->location, dataset->path, location, &options->server,
                           options->s3, options->s3_profile, error);
    if (status == TESS_OK && !tsi_backend_of(&dataset->location)->is_remote) {
        split_at_file(dataset);
    }
    status = status == TESS_OK ? tsi_objects_open(&objects, error) : status;
    if (status == TESS_OK && tsi_backend_of(&dataset->location)->is_remote) {
        status = tsi_zarr_fetch(&objects, "", &dataset->root, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", dataset->path);
        }
    } else if (status == TESS_OK && !S_ISDIR(objects.root.info.st_mode)) {
        keep_given_name(dataset, location);
        status = recognize_file(dataset, &objects.root, error);
    }
    tsi_objects_close(&objects);
    return status;
}

void
tess_dataset_close(tess_dataset *dataset)
{
    if (dataset != NULL) {
        tsi_zarr_node_fini(&dataset->root);
        tsi_netcdf3_free(dataset->netcdf3);
        tsi_hdf5_catalog_free(dataset->hdf5);
        tsi_free(dataset);
    }
}

// The folder of a zip file may be left out of a name.
static tess_status
describe_zarr(const struct tess_dataset *dataset, const struct tsi_objects *objects,
              const char *name, struct tsi_entry *entry, struct tsi_error *error)
{
    char inside[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(inside, dataset->folder, name, error);
    status = status == TESS_OK ? tsi_zarr_describe(objects, &dataset->root, inside, entry, error)
                               : status;
    return status == TESS_EINVAL && dataset->folder[0] != '\0'
               ? tsi_zarr_describe(objects, &dataset->root, name, entry, error)
               : status;
}

static tess_status
describe_in(const struct tess_dataset *dataset, struct tsi_objects *objects, const char *name,
            struct tsi_entry *entry, struct tsi_error *error)
{
    if (dataset->hdf5 != NULL) {
        objects->root.name = dataset->given;
        return tsi_hdf5_describe(dataset->hdf5, objects, name, entry, error);
    }
    if (dataset->netcdf3 != NULL) {
        return tsi_netcdf3_describe(dataset->netcdf3, &objects->root, name, entry, error);
    }
    return dataset->describe != NULL ? dataset->describe(objects, name, entry, error)
                                     : describe_zarr(dataset, objects, name, entry, error);
}

tess_status
tsi_dataset_describe(const struct tess_dataset *dataset, const char *name, struct tsi_entry **entry,
                     struct tsi_error *error)
{
    struct tsi_objects objects = {.location = &dataset->location, .prefix = ""};
    char plain[TSI_PATH_MAX];
    *entry = tsi_entry_new();
    if (*entry == NULL) {
        return tsi_entry_no_memory(error);
    }
    char whole[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(whole, dataset->inner, name != NULL ? name : "", error);
    status = status == TESS_OK ? tsi_dataset_name(plain, whole, error) : status;
    status = status == TESS_OK ? tsi_objects_open(&objects, error) : status;
    if (status == TESS_OK) {
        status = describe_in(dataset, &objects, plain, *entry, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", dataset->path);
        }
    }
    tsi_objects_close(&objects);
    (*entry)->layout.missing_is_error = dataset->missing_is_error;
    return status == TESS_OK ? tsi_entry_finish(*entry, error) : status;
}
