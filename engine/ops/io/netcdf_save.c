// SPDX-License-Identifier: Apache-2.0
//
// Saving creates a file without elements under a temporary name, fills it, and publishes it.

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/ops/io/netcdf.h"
#include "engine/storage/backend/publish.h"
#include "engine/storage/dataset.h"
#include "engine/storage/npy/npy_file.h"

#define CALL "netcdf_save"

static tess_status
compute(const tess_netcdf *file, tess_filling *filling)
{
    const size_t count = file->arrays.count;
    tess_array **arrays = tsi_calloc(count, sizeof(tess_array *));
    tess_sink **sinks = tsi_calloc(count, sizeof(tess_sink *));
    void **outs = tsi_calloc(count, sizeof *outs);
    size_t *bytes = tsi_calloc(count, sizeof *bytes);
    struct tsi_error error;
    tess_status status = TESS_OK;
    if (arrays == NULL || sinks == NULL || outs == NULL || bytes == NULL) {
        status = tsi_store_report(file->session, CALL, tsi_entry_no_memory(&error), &error);
    } else {
        for (size_t i = 0; i < count; i++) {
            const struct tsi_netcdf_array *array = &file->arrays.items[i];
            arrays[i] = tess_filling_add(filling, array->path, array->x, &sinks[i]);
        }
        tess_future *future = tess_submit_into(arrays, outs, bytes, sinks, (int)count);
        status = tess_future_wait(future, -1);
        tess_future_free(future);
        for (size_t i = 0; i < count; i++) {
            tess_array_free(arrays[i]);
        }
    }
    tsi_free(arrays);
    tsi_free(sinks);
    tsi_free(outs);
    tsi_free(bytes);
    return status;
}

static tess_status
fill(const tess_netcdf *file, const char *path)
{
    tess_filling *filling = NULL;
    tess_status status = tsi_netcdf_open_filling(file->session, path, &filling);
    status = status == TESS_OK ? compute(file, filling) : status;
    status = status == TESS_OK ? tess_filling_commit(file->session, filling) : status;
    tess_filling_free(filling);
    return status == TESS_OK ? tsi_netcdf_check_ranges(file, path) : status;
}

static tess_status
resolve_target(const tess_netcdf *file, char path[TSI_PATH_MAX], struct tsi_error *error)
{
    if (path[0] != '/') {
        return tsi_error_set(error, TESS_EINVAL, "NetCDF is written to local files only");
    }
    tsi_publish_resolve(path);
    if (!tsi_file_name_is_free(AT_FDCWD, path)) {
        return tsi_error_set(error, TESS_EIO, "cannot replace %s: it is not a regular file", path);
    }
    if (access(path, F_OK) == 0 && access(path, W_OK) != 0) {
        return tsi_npy_file_failed(error, "replace", path);
    }
    for (size_t i = 0; i < file->arrays.count; i++) {
        if (tess_store_is_source(&file->arrays.items[i].x, 1, path)) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "the variable '%s' is computed from %s; write to another path",
                                 file->arrays.items[i].path, path);
        }
    }
    return TESS_OK;
}

// The successor of an existing file is private until it is published. That file may be writable
// although its directory is not, for example if it is mounted into a container.
static tess_status
create_temporary(const char *path, char temporary[TSI_PATH_MAX], struct tsi_error *error)
{
    const bool replaces = access(path, F_OK) == 0;
    const tess_status status = tsi_disk_temporary(temporary, path, error);
    if (status != TESS_OK) {
        return status;
    }
    int descriptor =
        open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, replaces ? 0600 : 0666);
    if (descriptor < 0 && replaces && (errno == EACCES || errno == EROFS)) {
        const char *directory = getenv("TMPDIR");
        snprintf(temporary, TSI_PATH_MAX, "%s/tessera-XXXXXX",
                 directory != NULL && directory[0] == '/' ? directory : "/var/tmp");
        descriptor = mkostemp(temporary, O_CLOEXEC);
    }
    if (descriptor < 0) {
        return tsi_npy_file_failed(error, "create", path);
    }
    close(descriptor);
    return TESS_OK;
}

tess_status(tess_netcdf_save)(tess_netcdf *file, const char *path)
{
    tess_status status = tsi_netcdf_status(file);
    if (status != TESS_OK) {
        return status;
    }
    char whole[TSI_PATH_MAX];
    char temporary[TSI_PATH_MAX];
    struct tsi_location location;
    struct tsi_error error;
    status = tsi_dataset_locate(&location, whole, path, (struct tsi_dataset_server){0}, &error);
    status = status == TESS_OK ? resolve_target(file, whole, &error) : status;
    status = status == TESS_OK ? create_temporary(whole, temporary, &error) : status;
    if (status != TESS_OK) {
        return tsi_store_report(file->session, CALL, status, &error);
    }
    status = tsi_store_report(file->session, CALL,
                              tsi_netcdf4_create(&file->schema, temporary, &error), &error);
    status = status == TESS_OK && file->arrays.count > 0 ? fill(file, temporary) : status;
    if (status == TESS_OK) {
        const struct tsi_publication publication = {AT_FDCWD, temporary, .name = whole};
        status = tsi_store_report(file->session, CALL, tsi_publish(&publication, &error), &error);
    }
    if (status != TESS_OK) {
        unlink(temporary);
    }
    return status;
}
