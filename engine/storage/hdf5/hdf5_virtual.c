// SPDX-License-Identifier: Apache-2.0
//
// HDF5 reads the fill value for a source of a virtual dataset that it cannot open, whatever the
// reason. A source that is missing, locked, damaged or too new is an error here.
// So are sources that lead in a circle, which the
// library follows until its stack overflows.

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/shared_fs.h"
#include "engine/storage/hdf5/hdf5.h"
#include "engine/storage/hdf5/hdf5_driver.h"

#define DEPTH_MAX 8

// HDF5 also looks in the directories of this variable, in which ${ORIGIN} is that of `home`.
static bool
find_by_prefix(const char *home, const char *name, char found[TSI_PATH_MAX])
{
    static const char origin[] = "${ORIGIN}";
    const char *slash = strrchr(home, '/');
    const char *list = getenv("HDF5_VDS_PREFIX");
    for (int length = 0; list != NULL && *list != '\0'; list += length + (list[length] == ':')) {
        const bool is_relative = slash != NULL && strncmp(list, origin, strlen(origin)) == 0;
        list += is_relative ? strlen(origin) : 0;
        length = (int)strcspn(list, ":");
        if (snprintf(found, TSI_PATH_MAX, "%.*s%.*s/%s", is_relative ? (int)(slash + 1 - home) : 0,
                     home, length, list, name) < TSI_PATH_MAX &&
            tsi_shared_fs_exists(AT_FDCWD, found)) {
            return true;
        }
    }
    return false;
}

// Looks for `name` where HDF5 does: as it is, beside the virtual file, and beside what that is a
// link to.
static bool
find_source(const char *home, const char *name, char found[TSI_PATH_MAX])
{
    char resolved[TSI_PATH_MAX];
    const char *homes[] = {name[0] == '/' ? name : home, home, "./", resolved};
    const size_t count = sizeof homes / sizeof *homes - (realpath(home, resolved) == NULL);
    const char *last = name[0] == '/' ? strrchr(name, '/') + 1 : name;
    for (size_t i = 0; i < count; i++) {
        const char *slash = strrchr(homes[i], '/');
        const int length = slash != NULL ? (int)(slash + 1 - homes[i]) : 0;
        if (snprintf(found, TSI_PATH_MAX, "%.*s%s", length, homes[i], last) < TSI_PATH_MAX &&
            tsi_shared_fs_exists(AT_FDCWD, found)) {
            return true;
        }
    }
    return find_by_prefix(home, last, found);
}

// Replaces "%%" by "%". Returns false for a name with "%b", which stands for as many sources as
// there are.
static bool
unescape(char *name)
{
    for (char *sign = name; (sign = strchr(sign, '%')) != NULL; sign++) {
        if (sign[1] != '%') {
            return false;
        }
        memmove(sign, sign + 1, strlen(sign));
    }
    return true;
}

static tess_status check_mappings(hid_t dataset, const char *home, const struct tsi_part *part,
                                  int depth, struct tsi_error *error);

// `file` is taken over, and is negative if `path` could not be opened.
static tess_status
check_source(hid_t file, const char *path, const char *name, int depth, struct tsi_error *error)
{
    const bool is_there = file < 0 || tsi_hdf5.H5Lexists(file, name, H5P_DEFAULT) > 0;
    const hid_t dataset = file >= 0 && is_there ? tsi_hdf5.H5Dopen2(file, name, H5P_DEFAULT) : -1;
    const tess_status status =
        !is_there     ? tsi_error_set(error, TESS_EFORMAT, "it has no dataset '%s'", name)
        : dataset < 0 ? tsi_hdf5_fail(error)
                      : check_mappings(dataset, path, NULL, depth + 1, error);
    if (status != TESS_OK && depth == 0) {
        tsi_error_prefix(error, "its source %s", path);
    }
    tsi_hdf5_drop(dataset);
    tsi_hdf5_drop(file);
    return status;
}

static bool
may_overlap(hid_t creation, size_t mapping, const struct tsi_part *part)
{
    hsize_t first[H5S_MAX_RANK] = {0};
    hsize_t last[H5S_MAX_RANK] = {0};
    const hid_t space = tsi_hdf5.H5Pget_virtual_vspace(creation, mapping);
    const bool is_bounded = tsi_hdf5.H5Sget_select_bounds(space, first, last) >= 0;
    bool overlaps = true;
    for (int a = 0; a < part->ndim && is_bounded; a++) {
        const int64_t end = part->start[a] + (part->size[a] - 1) * part->step[a];
        overlaps &= last[a] >= (hsize_t)part->start[a] && first[a] <= (hsize_t)end;
    }
    tsi_hdf5_drop(space);
    return overlaps;
}

// Of a dataset in the file `home`: those that `part` needs, or all if it is NULL.
static tess_status
check_mappings(hid_t dataset, const char *home, const struct tsi_part *part, int depth,
               struct tsi_error *error)
{
    if (depth > DEPTH_MAX) {
        return tsi_error_set(
            error, TESS_EFORMAT,
            "virtual datasets refer to each other in a circle, or more than %d deep", DEPTH_MAX);
    }
    const hid_t creation = tsi_hdf5.H5Dget_create_plist(dataset);
    tess_status status = TESS_OK;
    size_t count = 0;
    if (tsi_hdf5.H5Pget_layout(creation) == H5D_VIRTUAL &&
        tsi_hdf5.H5Pget_virtual_count(creation, &count) < 0) {
        status = tsi_hdf5_fail(error);
    }
    for (size_t i = 0; i < count && status == TESS_OK; i++) {
        char file[TSI_PATH_MAX] = "";
        char name[TSI_PATH_MAX] = "";
        char path[TSI_PATH_MAX];
        if (part != NULL && !may_overlap(creation, i, part)) {
            continue;
        }
        tsi_hdf5.H5Pget_virtual_filename(creation, i, file, sizeof file - 1);
        tsi_hdf5.H5Pget_virtual_dsetname(creation, i, name, sizeof name - 1);
        if (!unescape(file) || !unescape(name)) {
            continue;
        }
        if (strcmp(file, ".") == 0) {
            status = check_source(tsi_hdf5.H5Iget_file_id(dataset), home, name, depth, error);
        } else if (find_source(home, file, path)) {
            status = check_source(tsi_hdf5_driver_open_other(path), path, name, depth, error);
        } else {
            status = tsi_error_set(error, TESS_EIO, "its source %s is missing", file);
        }
    }
    tsi_hdf5_drop(creation);
    return status;
}

tess_status
tsi_hdf5_check_sources(struct tsi_hdf5_array *array, const struct tsi_part *part,
                       struct tsi_error *error)
{
    tess_status status = tsi_hdf5_enter(&array->input, error);
    if (status != TESS_OK) {
        return status;
    }
    status = tsi_hdf5_open(array, error);
    status = status != TESS_OK
                 ? status
                 : check_mappings(array->dataset, array->layout->location.path, part, 0, error);
    // A failure is told as above, with the name of its source.
    array->input.failure.status = TESS_OK;
    return tsi_hdf5_leave(status, error);
}
