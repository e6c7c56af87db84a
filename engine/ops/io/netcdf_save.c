// SPDX-License-Identifier: Apache-2.0
//
// Saving creates a file without elements under a temporary name, fills it, and renames it.

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/ops/io/netcdf.h"
#include "engine/storage/dataset.h"
#include "engine/storage/npy/npy_file.h"

#define CALL "netcdf_save"

// The arguments of the compute: first the variables, and then their checks for overflow.
struct targets {
    tess_array **arrays;
    void **outs;
    size_t *bytes;
    tess_sink **sinks;
    bool *overflows; // for each variable
};

static tess_status
compute(const tess_netcdf *file, tess_filling *filling, const struct targets *targets)
{
    const struct tsi_netcdf4_variable *variables = file->schema.variables.items;
    int count = (int)file->arrays.count;
    for (size_t i = 0; i < file->arrays.count; i++) {
        const struct tsi_netcdf_arrays *own = &file->arrays.items[i];
        targets->arrays[i] =
            tess_filling_add(filling, variables[i].object.path, own->stored, &targets->sinks[i]);
        if (own->overflows != NULL) {
            targets->arrays[count] = own->overflows;
            targets->outs[count] = &targets->overflows[i];
            targets->bytes[count++] = sizeof(bool);
        }
    }
    tess_future *future =
        tess_submit_into(targets->arrays, targets->outs, targets->bytes, targets->sinks, count);
    tess_status status = tess_future_wait(future, -1);
    tess_future_free(future);
    for (size_t i = 0; i < file->arrays.count; i++) {
        tess_array_free(targets->arrays[i]);
        if (status == TESS_OK && targets->overflows[i]) {
            struct tsi_error error;
            tsi_error_set(&error, TESS_EDTYPE, "the variable '%s' has values that do not fit %s",
                          variables[i].object.path, tess_dtype_name(variables[i].dtype));
            status = tsi_store_report(file->session, CALL, error.status, &error);
        }
    }
    return status;
}

static tess_status
fill(const tess_netcdf *file, const char *path)
{
    const size_t count = 2 * file->arrays.count;
    const struct targets targets = {
        tsi_calloc(count, sizeof(tess_array *)), tsi_calloc(count, sizeof(void *)),
        tsi_calloc(count, sizeof(size_t)), tsi_calloc(count, sizeof(tess_sink *)),
        tsi_calloc(count, sizeof(bool))};
    tess_filling *filling = NULL;
    struct tsi_error error;
    tess_status status = TESS_OK;
    if (targets.arrays == NULL || targets.outs == NULL || targets.bytes == NULL ||
        targets.sinks == NULL || targets.overflows == NULL) {
        status = tsi_store_report(file->session, CALL, tsi_entry_no_memory(&error), &error);
    } else {
        status = tess_filling_open(file->session, path, &filling);
        status = status == TESS_OK ? compute(file, filling, &targets) : status;
        status = status == TESS_OK ? tess_filling_commit(file->session, filling) : status;
    }
    tess_filling_free(filling);
    tsi_free(targets.arrays);
    tsi_free(targets.outs);
    tsi_free(targets.bytes);
    tsi_free(targets.sinks);
    tsi_free(targets.overflows);
    return status;
}

static tess_status
check_target(const tess_netcdf *file, const char *path, struct tsi_error *error)
{
    if (path[0] != '/') {
        return tsi_error_set(error, TESS_EINVAL, "NetCDF is written to local files only");
    }
    if (!tsi_file_name_is_free(AT_FDCWD, path)) {
        return tsi_error_set(error, TESS_EIO, "cannot replace %s: it is not a regular file", path);
    }
    if (access(path, F_OK) == 0 && access(path, W_OK) != 0) {
        return tsi_npy_file_failed(error, "replace", path);
    }
    for (size_t i = 0; i < file->arrays.count; i++) {
        if (tess_store_is_source(&file->arrays.items[i].stored, 1, path)) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "the variable '%s' is computed from %s; write to another path",
                                 file->schema.variables.items[i].object.path, path);
        }
    }
    return TESS_OK;
}

// The new file has the permissions of the old one from the start.
static tess_status
create_temporary(const char *path, const char *temporary, struct tsi_error *error)
{
    struct stat old;
    const bool replaces = stat(path, &old) == 0;
    const int descriptor =
        open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, replaces ? 0600 : 0666);
    if (descriptor < 0) {
        return tsi_npy_file_failed(error, "create", path);
    }
    if (replaces) {
        fchmod(descriptor, old.st_mode & 0777);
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
    status =
        tsi_dataset_locate(&location, whole, path, &(tess_server_options){0}, NULL, NULL, &error);
    status = status == TESS_OK ? check_target(file, whole, &error) : status;
    status = status == TESS_OK ? tsi_disk_temporary(temporary, whole, &error) : status;
    status = status == TESS_OK ? create_temporary(whole, temporary, &error) : status;
    if (status != TESS_OK) {
        return tsi_store_report(file->session, CALL, status, &error);
    }
    status = tsi_store_report(file->session, CALL,
                              tsi_netcdf4_create(&file->schema, temporary, &error), &error);
    status = status == TESS_OK && file->arrays.count > 0 ? fill(file, temporary) : status;
    if (status == TESS_OK && rename(temporary, whole) != 0) {
        status = tsi_store_report(file->session, CALL,
                                  tsi_npy_file_failed(&error, "replace", whole), &error);
    }
    if (status != TESS_OK) {
        unlink(temporary);
    }
    return status;
}
