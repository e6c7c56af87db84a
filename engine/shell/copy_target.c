// SPDX-License-Identifier: Apache-2.0
//
// What a copy finds in its target. All of the source is held against the target before anything is
// written, so a copy that is refused leaves the target as it was.

#include <string.h>

#include "engine/shell/shell.h"
#include "engine/storage/dataset.h"

#define OVERWRITE_HINT "; to replace it, pass --overwrite"

static bool
ends_with(const char *path, const char *ending)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && strcasecmp(dot, ending) == 0;
}

bool
tsi_shell_writes_npy(const struct tsi_shell *shell)
{
    return ends_with(shell->target, ".npy");
}

// NULL if there is none.
static tess_dataset *
open_target(struct tsi_shell *shell)
{
    const tess_open_options options = {.struct_bytes = sizeof options,
                                       .decode_cf = shell->reading.decode_cf};
    tess_dataset *target = NULL;
    return (tess_dataset_open)(shell->session, shell->target, &options, &target) == TESS_OK ? target
                                                                                            : NULL;
}

// NULL if there is none.
static struct tsi_entry *
describe(struct tsi_shell *shell, const tess_dataset *dataset, const char *name)
{
    tess_entry *entry = NULL;
    return dataset != NULL &&
                   (tess_dataset_describe)(shell->session, dataset, name, &entry) == TESS_OK
               ? (struct tsi_entry *)entry
               : NULL;
}

struct tsi_entry *
tsi_shell_describe_target(struct tsi_shell *shell, const char *name)
{
    tess_dataset *target = open_target(shell);
    struct tsi_entry *entry = describe(shell, target, name);
    tess_dataset_close(target);
    return entry;
}

bool
tsi_shell_has_same_strings(struct tsi_shell *shell, const char *name)
{
    tess_dataset *target = open_target(shell);
    tess_strings *old = NULL;
    tess_strings *now = NULL;
    const bool has = (tess_dataset_strings)(shell->session, target, name, &old) == TESS_OK &&
                     (tess_dataset_strings)(shell->session, shell->source, name, &now) == TESS_OK &&
                     tess_strings_equal(old, now);
    tess_strings_free(now);
    tess_strings_free(old);
    tess_dataset_close(target);
    return has;
}

// Zarr under the name of another format would mislead.
static tess_status
check_name(struct tsi_shell *shell, const tess_entry *entry)
{
    static const char *const others[] = {".h5", ".hdf5", ".npz"};
    const char *source = shell->source->path;
    struct tsi_location location;
    char path[TSI_PATH_MAX];
    struct stat info;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (ends_with(shell->target, others[i])) {
            return tsi_error_set(&shell->error, TESS_EINVAL,
                                 "Zarr, NetCDF and NPY are written, not %s", others[i]);
        }
    }
    if (!tsi_shell_writes_npy(shell) && shell->netcdf == NULL) {
        const tess_status status = tsi_dataset_locate(
            &location, path, shell->target, (struct tsi_dataset_server){0}, &shell->error);
        return status == TESS_OK && strstr(path, source) == path && path[strlen(source)] == '/'
                   ? tsi_error_set(&shell->error, TESS_EINVAL, "%s is inside of the source", path)
                   : status;
    }
    if (shell->writing.resume) {
        return tsi_error_set(&shell->error, TESS_EINVAL, "--resume is only for copies to Zarr");
    }
    const char *codec = shell->writing.codecs != NULL ? shell->writing.codecs : "zlib";
    if (shell->netcdf != NULL && (shell->shards != NULL || shell->writing.format != 3 ||
                                  (strcmp(codec, "zlib") != 0 && strcmp(codec, "none") != 0))) {
        return tsi_error_set(&shell->error, TESS_EINVAL,
                             "NetCDF takes --codec zlib or none, and no --shards or --format");
    }
    const int level_max = strcmp(codec, "zlib") == 0 ? 9 : 0;
    if (shell->netcdf != NULL && (shell->writing.level < 0 || shell->writing.level > level_max)) {
        return tsi_error_set(&shell->error, TESS_EINVAL,
                             "NetCDF takes a --level from 0 to 9, and only for zlib");
    }
    if (entry->is_group && shell->netcdf == NULL) {
        return tsi_error_set(&shell->error, TESS_EINVAL,
                             "an NPY file takes one array: name it as STORE/NAME");
    }
    if (tess_entry_has_strings(entry) && shell->netcdf == NULL) {
        return tsi_error_set(&shell->error, TESS_EDTYPE,
                             "text is written to Zarr and NetCDF, not to NPY");
    }
    return shell->writing.mode == TESS_STORE_CREATE && lstat(shell->target, &info) == 0
               ? tsi_error_set(&shell->error, TESS_EINVAL, "%s already exists" OVERWRITE_HINT,
                               shell->target)
               : TESS_OK;
}

// Whether xarray takes the array `member` for a coordinate of `entry`.
static bool
has_coordinate(const struct tsi_entry *entry, const char *member)
{
    const char *words = tsi_json_text(entry->attributes, "coordinates");
    bool has = false;
    for (int a = 0; a < entry->told.shape.ndim; a++) {
        has |= entry->told.dimensions[a] != NULL && strcmp(entry->told.dimensions[a], member) == 0;
    }
    for (words += strspn(words, " "); *words != '\0'; words += strspn(words, " ")) {
        const size_t length = strcspn(words, " ");
        has |= length == strlen(member) && memcmp(words, member, length) == 0;
        words += length;
    }
    return has;
}

static bool
is_copied(const struct tsi_entry *entry)
{
    return entry != NULL && entry->told.time_type == NULL &&
           (entry->told.refusal == NULL || tess_entry_has_strings(&entry->told));
}

// Whether the copy gives the array `name` of the target other values or units.
static bool
is_changed(struct tsi_shell *shell, const tess_dataset *target, const char *name,
           const struct tsi_entry *now, const struct tsi_entry *old)
{
    if (now->string_type.is_text) {
        return !tsi_shell_has_same_strings(shell, name);
    }
    const tess_shape *shape = &now->told.shape;
    if (shape->ndim != old->told.shape.ndim ||
        memcmp(shape->size, old->told.shape.size, (size_t)shape->ndim * sizeof(int64_t)) != 0 ||
        strcmp(tsi_json_text(now->attributes, "units"), tsi_json_text(old->attributes, "units")) !=
            0) {
        return true;
    }
    tess_array *x = (tess_dataset_array)(shell->session, shell->source, name, (tess_chunks){0});
    tess_array *y = (tess_dataset_array)(shell->session, target, name, (tess_chunks){0});
    tess_array *is_same = tess_logical_or(
        tess_equal(x, y), tess_logical_and(tess_not_equal(x, x), tess_not_equal(y, y)));
    bool are_same = false;
    return (tess_compute)(tess_all(is_same, TESS_AXES_ALL), &are_same, sizeof are_same) !=
               TESS_OK ||
           !are_same;
}

// Refuses to change a coordinate of `kept`, an array of the group `name` that stays in the target.
static tess_status
check_coordinates(struct tsi_shell *shell, const tess_dataset *target, const char *name,
                  const tess_entry *group, const char *kept_name, const struct tsi_entry *kept)
{
    tess_status status = TESS_OK;
    for (int64_t i = 0; i < group->member_count && status == TESS_OK; i++) {
        char path[TSI_PATH_MAX];
        if (!has_coordinate(kept, group->members[i]) ||
            tsi_disk_join(path, name, group->members[i], NULL) != TESS_OK) {
            continue;
        }
        struct tsi_entry *now = describe(shell, shell->source, path);
        struct tsi_entry *old = describe(shell, target, path);
        if (is_copied(now) && old != NULL && is_changed(shell, target, path, now, old)) {
            status = tsi_error_set(&shell->error, TESS_EINVAL,
                                   "'%s' would stay in the target under another coordinate '%s'; "
                                   "remove it, or copy to a new store",
                                   kept_name, path);
        }
        tess_entry_free((tess_entry *)now);
        tess_entry_free((tess_entry *)old);
    }
    return status;
}

static tess_status
check_kept(struct tsi_shell *shell, const tess_dataset *target, const char *name,
           const tess_entry *group, const tess_entry *old)
{
    tess_status status = TESS_OK;
    for (int64_t i = 0; i < old->member_count && status == TESS_OK; i++) {
        char path[TSI_PATH_MAX];
        status = tsi_disk_join(path, name, old->members[i], &shell->error);
        struct tsi_entry *now = status == TESS_OK ? describe(shell, shell->source, path) : NULL;
        struct tsi_entry *kept = status == TESS_OK ? describe(shell, target, path) : NULL;
        if (!is_copied(now) && kept != NULL) {
            status = check_coordinates(shell, target, name, group, path, kept);
        }
        tess_entry_free((tess_entry *)now);
        tess_entry_free((tess_entry *)kept);
    }
    return status;
}

tess_status
tsi_shell_validate(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    tess_status status = name[0] == '\0' ? check_name(shell, entry) : TESS_OK;
    if (status != TESS_OK || tsi_shell_writes_npy(shell) || shell->netcdf != NULL ||
        !is_copied((const struct tsi_entry *)entry)) {
        return status;
    }
    const bool replaces = shell->writing.mode == TESS_STORE_REPLACE;
    tess_dataset *target = open_target(shell);
    tess_entry *old = (tess_entry *)describe(shell, target, name);
    // A resumed copy finds the arrays that it has finished. The write tells them from others.
    const bool may_exist = replaces || shell->writing.resume;
    if (old != NULL && (old->is_group != entry->is_group || (!old->is_group && !may_exist))) {
        status = tsi_error_set(&shell->error, TESS_EINVAL, "%s: %s '/%s' already exists%s",
                               shell->target, old->is_group ? "a group" : "an array", name,
                               old->is_group == entry->is_group ? OVERWRITE_HINT : "");
    } else if (old != NULL && replaces) {
        status = check_kept(shell, target, name, entry, old);
    }
    tess_entry_free(old);
    tess_dataset_close(target);
    return status;
}
