// SPDX-License-Identifier: Apache-2.0
//
// A format is told by the first bytes of a file, never by its name. Directories hold Zarr. On a
// server the name only decides what is asked for first.

#include "engine/storage/recognize.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/storage/backend/url.h"
#include "engine/storage/backend/zip.h"
#include "engine/storage/hdf5/hdf5_catalog.h"
#include "engine/storage/hdf5/hdf5_check.h"
#include "engine/storage/netcdf/netcdf3.h"
#include "engine/storage/table/references.h"
#include "engine/storage/tiff/tiff.h"

static bool
begins_with(struct tsi_ranges *ranges, const char *magic)
{
    char bytes[8];
    return tsi_ranges_read(ranges, 0, strlen(magic), bytes, NULL) == TESS_OK &&
           memcmp(bytes, magic, strlen(magic)) == 0;
}

// Its signature may follow a block of the user's, of 512 bytes or twice as many, and so on.
static tess_status
find_hdf5(struct tsi_ranges *ranges, bool *is_found, struct tsi_error *error)
{
    char bytes[8];
    tess_status status = TESS_OK;
    for (uint64_t next = 512, offset = 0;
         status == TESS_OK && !*is_found &&
         offset + sizeof bytes <= (uint64_t)ranges->file.info.st_size;
         offset = next, next *= 2) {
        status = tsi_ranges_read(ranges, offset, sizeof bytes, bytes, error);
        *is_found = status == TESS_OK && memcmp(bytes, TSI_HDF5_SIGNATURE, sizeof bytes) == 0;
    }
    return status;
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
guess_other(struct tsi_ranges *ranges)
{
    static const char *const others[][2] = {
        {"\x1f\x8b", ": it is compressed by gzip, and has to be unpacked"},
        {"BZh", ": it is compressed by bzip2, and has to be unpacked"},
        {"\x0e\x03\x13\x01", ": it is an HDF4 file"},
        {"\x89HDF", ": it is an HDF5 file that was damaged by being copied as text"},
        {"GRIB", ": it is a GRIB file"},
        {"version ", ": it looks like a Git LFS pointer"},
        {"<", ": it looks like a web page, perhaps from a failed download"},
        {"\x28\xb5\x2f\xfd", ": it is compressed by zstd, and has to be unpacked"},
    };
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        if (begins_with(ranges, others[i][0])) {
            return others[i][1];
        }
    }
    return ranges->file.info.st_size == 0 ? ": it is empty" : "";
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
    char expanded[TSI_PATH_MAX];
    text = tsi_file_name_expand(text, expanded);
    const size_t inner = dataset->inner[0] != '\0' ? strlen(dataset->inner) + 1 : 0;
    bool is_same = (text[0] == '/' || tsi_file_name_absolute(".", here)) &&
                   tsi_disk_join(given, here, text, NULL) == TESS_OK && strlen(given) > inner;
    if (is_same) {
        given[strlen(given) - inner] = '\0';
        is_same = realpath(given, resolved) != NULL && strcmp(resolved, dataset->path) == 0;
    }
    if (!is_same) {
        memcpy(given, dataset->path, sizeof dataset->path);
    }
}

// Finds the formats that can be read by ranges. It sets none if the file has another.
static tess_status
recognize_ranged(struct tess_dataset *dataset, struct tsi_ranges *ranges, struct tsi_error *error)
{
    if (tsi_tiff_has_signature(ranges)) {
        dataset->describe = tsi_tiff_describe;
        return TESS_OK;
    }
    bool is_hdf5 = false;
    tess_status status = begins_with(ranges, "CDF")
                             ? tsi_netcdf3_new(ranges, &dataset->netcdf3, error)
                             : find_hdf5(ranges, &is_hdf5, error);
    if (is_hdf5) {
        dataset->hdf5 = tsi_hdf5_catalog_new(ranges);
        status = dataset->hdf5 != NULL ? TESS_OK : tsi_entry_no_memory(error);
    }
    return status;
}

static tess_status
recognize_references(struct tess_dataset *dataset, struct tsi_ranges *ranges,
                     struct tsi_error *error)
{
    struct tsi_references *references = NULL;
    const tess_status status = tsi_references_new(ranges, &references, error);
    if (status != TESS_OK) {
        tsi_references_free(references);
        return status;
    }
    dataset->location.backend = TSI_BACKEND_REFERENCES;
    dataset->location.contents = dataset->references = references;
    return TESS_OK;
}

// Whether a single file of a known format has been found.
static bool
is_recognized(const struct tess_dataset *dataset)
{
    return tsi_dataset_is_netcdf(dataset) || dataset->references != NULL ||
           dataset->describe != NULL;
}

static tess_status
recognize_file(struct tess_dataset *dataset, const struct tsi_objects *objects,
               struct tsi_error *error)
{
    struct tsi_ranges ranges = tsi_ranges_of(objects);
    dataset->location.backend = TSI_BACKEND_FILE;
    dataset->location.state = tsi_disk_state(&objects->root);
    if (begins_with(&ranges, "PK")) {
        return recognize_zip(dataset, &objects->root, error);
    }
    if (begins_with(&ranges, "\x93NUMPY")) {
        dataset->describe = tsi_entry_of_npy;
        return TESS_OK;
    }
    tess_status status = recognize_ranged(dataset, &ranges, error);
    if (status == TESS_OK && !is_recognized(dataset) && tsi_references_may_be(&ranges)) {
        status = recognize_references(dataset, &ranges, error);
    }
    if (status != TESS_OK) {
        tsi_error_prefix(error, "%s", dataset->path);
    }
    return status != TESS_OK || is_recognized(dataset)
               ? status
               : tsi_error_set(error, TESS_EFORMAT,
                               "%s is not an HDF5, NetCDF, TIFF, NPY or zip file%s",
                               ranges.file.name, guess_other(&ranges));
}

// A server may answer anything for a folder, so only a known format shows that there is a file.
static bool
is_other_file(struct tsi_ranges *ranges)
{
    return begins_with(ranges, "PK\3\4") || begins_with(ranges, "\x93NUMPY") ||
           guess_other(ranges)[0] != '\0';
}

// Leaves the dataset as it was if there is no file.
static tess_status
recognize_remote_file(struct tess_dataset *dataset, struct tsi_error *error)
{
    struct tsi_location location = dataset->location;
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    tess_status status = tsi_objects_open(&objects, error);
    status = status == TESS_OK ? tsi_ranges_discover(&objects, &location, error) : status;
    if (status == TESS_OK && location.file_bytes > 0) {
        struct tsi_ranges ranges = tsi_ranges_of(&objects);
        status = recognize_ranged(dataset, &ranges, error);
        if (status == TESS_OK && is_recognized(dataset)) {
            dataset->location = location;
        } else if (status == TESS_OK && strstr(dataset->path, ".json") != NULL &&
                   tsi_references_may_be(&ranges)) {
            status = recognize_references(dataset, &ranges, error);
        } else if (status == TESS_OK && is_other_file(&ranges)) {
            status = tsi_error_unsupported(
                error, TESS_EFORMAT,
                "files other than HDF5, NetCDF and TIFF are not supported on a server%s",
                guess_other(&ranges));
        }
        tsi_ranges_fini(&ranges);
    }
    tsi_objects_close(&objects);
    return status;
}

// Where the last name in the path of `url` ends that looks like that of a file; else NULL.
static char *
end_of_file_name(char *url)
{
    static const char *const endings[] = {".nc",   ".nc3", ".nc4", ".cdf",  ".h5",  ".he5",
                                          ".hdf5", ".hdf", ".mat", ".json", ".tif", ".tiff"};
    char *path = strchr(strstr(url, "://") + strlen("://"), '/');
    char *found = NULL;
    for (char *dot = path; dot != NULL && (dot = strchr(dot + 1, '.')) != NULL;) {
        const size_t length = strcspn(dot, "/");
        for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
            if (length == strlen(endings[i]) && strncasecmp(dot, endings[i], length) == 0) {
                found = dot + length;
            }
        }
    }
    return found;
}

// An address may go on inside of a file, as a path may.
static tess_status
recognize_named_file(struct tess_dataset *dataset, char *end, struct tsi_error *error)
{
    const char next = *end;
    *end = '\0';
    const tess_status status = recognize_remote_file(dataset, error);
    if (!is_recognized(dataset)) {
        *end = next;
    } else if (next != '\0') {
        memcpy(dataset->inner, end + 1, strlen(end + 1) + 1);
        if (strncmp(dataset->path, "http", strlen("http")) == 0) {
            return status == TESS_OK ? tsi_url_unescape(dataset->inner, error) : status;
        }
    }
    return status;
}

// Servers forbid what is not there, and answer for folders in all ways, so of two attempts the
// failure of the first is told, unless it found nothing.
static tess_status
recognize_remote(struct tess_dataset *dataset, const struct tsi_objects *objects,
                 struct tsi_error *error)
{
    struct tsi_error second;
    char *end = end_of_file_name(dataset->path);
    tess_status status = end != NULL ? recognize_named_file(dataset, end, error) : TESS_OK;
    if (is_recognized(dataset) || status == TESS_ENOMEM) {
        return status;
    }
    const tess_status of_zarr =
        tsi_zarr_fetch(objects, "", &dataset->root, status == TESS_OK ? error : &second);
    status = status == TESS_OK || dataset->root.format != 0 ? of_zarr : status;
    if (dataset->root.format != 0 || (end != NULL && *end == '\0') ||
        (status != TESS_OK && status != TESS_EACCESS)) {
        return status;
    }
    const tess_status of_file = recognize_remote_file(dataset, &second);
    if (!is_recognized(dataset) && of_file != TESS_EFORMAT) {
        return status;
    }
    return of_file == TESS_OK ? TESS_OK : tsi_error_copy(error, &second);
}

tess_status
tsi_recognize(struct tess_dataset *dataset, const char *location, struct tsi_error *error)
{
    struct tsi_objects objects = {
        .location = &dataset->location, .prefix = "", .access.since = dataset->opened};
    if (!tsi_backend_of(&dataset->location)->is_remote) {
        split_at_file(dataset);
    }
    tess_status status = tsi_objects_open(&objects, error);
    if (status == TESS_OK && tsi_backend_of(&dataset->location)->is_remote) {
        status = recognize_remote(dataset, &objects, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", dataset->path);
        }
    } else if (status == TESS_OK && !S_ISDIR(objects.root.info.st_mode)) {
        keep_given_name(dataset, location);
        status = recognize_file(dataset, &objects, error);
    }
    tsi_objects_close(&objects);
    return status;
}
