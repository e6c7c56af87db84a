// SPDX-License-Identifier: Apache-2.0
//
// A file has the portable form of its version, since several hosts may survey it. A file that
// replaces another has a new time of change in any case.

#include "engine/storage/backend/survey.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "engine/base/file_version.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/npy/npy_file.h"

// The keys of chunks have a directory for each axis. Links may make a ring of directories.
enum { DEPTH_MAX = TESS_NDIM_MAX + 8 };

struct walk {
    struct tsi_surveyor surveyor;
    char path[TSI_PATH_MAX];
    size_t skipped; // characters of the path that precede the key
    uint64_t begun;
    struct tsi_error *error;
};

static struct tsi_object_facts
facts_of(const char *key, const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    return (struct tsi_object_facts){key, (uint64_t)version.bytes, version.modified_ns,
                                     tsi_file_version_portable(version)};
}

bool
tsi_survey_file(int directory, const char *path, struct tsi_object_facts *facts)
{
    struct stat info;
    if (tsi_shared_fs_stat(directory, path, &info, 0) != 0 || !S_ISREG(info.st_mode)) {
        return false;
    }
    *facts = facts_of(path, &info);
    return true;
}

static tess_status walk_directory(struct walk *walk, int depth);

// A file that has disappeared since it was listed is left out.
static tess_status
walk_entry(struct walk *walk, int directory, const char *name, int depth)
{
    const size_t length = strlen(walk->path);
    struct stat info;
    if (length + strlen(name) + 2 > sizeof walk->path || depth > DEPTH_MAX) {
        return tsi_error_set(walk->error, TESS_ELIMIT, "%.200s is nested too deeply", walk->path);
    }
    walk->path[length] = '/';
    memcpy(walk->path + length + 1, name, strlen(name) + 1);
    tess_status status = TESS_OK;
    if (!tsi_shared_fs_stat_since(walk->begun, directory, name, &info)) {
        status = errno == ENOENT ? TESS_OK : tsi_npy_file_failed(walk->error, "read", walk->path);
    } else if (S_ISDIR(info.st_mode)) {
        status = walk_directory(walk, depth + 1);
    } else {
        const struct tsi_object_facts facts = facts_of(walk->path + walk->skipped, &info);
        walk->surveyor.visit(walk->surveyor.context, &facts);
    }
    walk->path[length] = '\0';
    return status;
}

static tess_status
walk_directory(struct walk *walk, int depth)
{
    tsi_shared_fs_refresh_since(walk->begun, AT_FDCWD, walk->path);
    DIR *directory = opendir(walk->path);
    if (directory == NULL) {
        return errno == ENOENT ? TESS_OK : tsi_npy_file_failed(walk->error, "list", walk->path);
    }
    tess_status status = TESS_OK;
    while (status == TESS_OK) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL) {
            status = errno == 0 ? TESS_OK : tsi_npy_file_failed(walk->error, "list", walk->path);
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            status = walk_entry(walk, dirfd(directory), entry->d_name, depth);
        }
    }
    closedir(directory);
    return status;
}

tess_status
tsi_survey_path(const struct tsi_objects *objects, const char *key, char path[TSI_PATH_MAX],
                struct tsi_error *error)
{
    char above[TSI_PATH_MAX];
    const tess_status status =
        tsi_disk_join(above, objects->location->path, objects->prefix, error);
    return status == TESS_OK ? tsi_disk_join(path, above, key, error) : status;
}

tess_status
tsi_survey_folder(const struct tsi_objects *objects, const char *folder,
                  struct tsi_surveyor surveyor, struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    if (!backend->has_files) {
        return backend->survey != NULL && tsi_objects_can_list(objects)
                   ? backend->survey(objects, folder, surveyor, error)
                   : tsi_error_set(error, TESS_EINVAL, "it is neither a directory nor a bucket");
    }
    struct walk walk = {.surveyor = surveyor, .begun = tsi_shared_fs_now(), .error = error};
    const tess_status status = tsi_survey_path(objects, folder, walk.path, error);
    walk.skipped = strlen(walk.path) + 1;
    return status == TESS_OK ? walk_directory(&walk, 0) : status;
}

static tess_status
remove_listed(void *inside, const struct tsi_names *keys, struct tsi_error *error)
{
    const struct tsi_objects *objects = inside;
    return tsi_backend_of(objects->location)
        ->remove(objects, keys->list.items, (int)keys->list.count, error);
}

tess_status
tsi_survey_remove(const struct tsi_objects *objects, const char *folder, struct tsi_error *error)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    struct tsi_objects inside = *objects;
    char path[TSI_PATH_MAX];
    if (backend->has_files) {
        const tess_status status = tsi_survey_path(objects, folder, path, error);
        if (status == TESS_OK) {
            tsi_tree_remove(path);
        }
        return status;
    }
    inside.prefix = path;
    const tess_status status = tsi_disk_join(path, objects->prefix, folder, error);
    return status == TESS_OK ? backend->walk(&inside, "", remove_listed, &inside, error) : status;
}
