// SPDX-License-Identifier: Apache-2.0
//
// Writing. A file is made under a name of its own and renamed when it is whole, so whoever is
// killed leaves the old file or the new one. Directories are entered one by one, and each is
// checked when it is open, before anything is made in it.
//
// With a fence (fence.h), the file is made in the fence. So are the directories that it needs,
// which then move into place with the file already in them.

#include "engine/storage/backend/disk_write.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/fence.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/spill/uncached.h"

#define ENTERING (O_PATH | O_DIRECTORY | O_CLOEXEC)

// The way to a file.
struct way {
    struct tsi_access access;
    const char *key;
    bool is_durable;
    bool is_shared;   // other hosts may have changed the names on the way
    bool is_new;      // the file must not be there
    int root;         // where the key starts
    int fence;        // −1: there is none
    int directory;    // as far as it has come
    const char *rest; // of the key, from there on
};

tess_status
tsi_disk_temporary(char out[TSI_PATH_MAX], const char *path, struct tsi_error *error)
{
    const char *slash = strrchr(path, '/');
    uint64_t chance = 0;
    if (getrandom(&chance, sizeof chance, 0) != sizeof chance) {
        return tsi_npy_file_failed(error, "find a temporary name for", path);
    }
    if (snprintf(out, TSI_PATH_MAX, "%.*s.%016" PRIx64 TSI_DISK_TEMPORARY_END,
                 slash != NULL ? (int)(slash + 1 - path) : 0, path, chance) >= TSI_PATH_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "the name that begins with %.100s is too long",
                             path);
    }
    return TESS_OK;
}

tess_status
tsi_disk_check_marker(struct tsi_access access, const char *marker, struct tsi_error *error)
{
    const char *slash = strrchr(marker, '/');
    if (slash == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "%s is not an absolute path", marker);
    }
    char path[TSI_PATH_MAX];
    struct tsi_disk_file directory = {0};
    snprintf(path, sizeof path, "%.*s", (int)(slash - marker), marker);
    tess_status status = tsi_disk_open(access, path, &directory, error);
    if (status == TESS_OK && !tsi_shared_fs_exists(directory.descriptor, slash + 1)) {
        status = tsi_error_set(error, TESS_EIO, "%s is not the client's directory", path);
    } else if (status == TESS_OK && faccessat(directory.descriptor, ".", W_OK, AT_EACCESS) != 0) {
        status = tsi_npy_file_failed(error, "write", path);
    }
    tsi_disk_close(&directory);
    return status;
}

// Brings the names in the way's directory to the disk, if that is wanted.
static bool
settle_names(const struct way *way)
{
    if (!way->is_durable) {
        return true;
    }
    const int directory = openat(way->directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_done = directory >= 0 && fsync(directory) == 0;
    if (directory >= 0) {
        close(directory);
    }
    return is_done;
}

// Copies the next name of the way. Returns false if that is the name of the file.
static bool
next_directory(const struct way *way, char name[TSI_PATH_MAX])
{
    const size_t length = strcspn(way->rest, "/");
    snprintf(name, TSI_PATH_MAX, "%.*s", (int)length, way->rest);
    return way->rest[length] == '/';
}

static int
open_directory(const struct way *way, const char *name, bool makes)
{
    int next = openat(way->directory, name, ENTERING);
    if (next < 0 && errno == ENOENT && makes &&
        (mkdirat(way->directory, name, 0777) == 0 || errno == EEXIST) && settle_names(way)) {
        next = openat(way->directory, name, ENTERING);
        next = next >= 0 ? next : tsi_shared_fs_open(way->directory, name, ENTERING, 0, NULL);
    }
    return next;
}

// Enters the directories on the way. Unless it `makes` them, it stops before a missing one.
static tess_status
advance(struct way *way, bool makes, struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    tess_status status = TESS_OK;
    if (way->is_shared) {
        tsi_shared_fs_refresh(way->directory, way->rest);
    }
    while (status == TESS_OK && next_directory(way, name)) {
        const int next = open_directory(way, name, makes);
        if (next < 0) {
            return makes || errno != ENOENT ? tsi_npy_file_failed(error, "write", way->key)
                                            : TESS_OK;
        }
        close(way->directory);
        way->directory = next;
        way->rest += strlen(name) + strspn(way->rest + strlen(name), "/");
        status = tsi_access_check_opened(way->access, next, way->key, "/", error);
    }
    return status;
}

// The caller closes the way's directory, unless it is −1.
static tess_status
follow(struct way *way, bool makes, struct tsi_error *error)
{
    const bool is_absolute = way->root == AT_FDCWD && way->key[0] == '/';
    way->rest = way->key + strspn(way->key, "/");
    way->directory = openat(way->root, is_absolute ? "/" : ".", ENTERING);
    return way->directory >= 0 ? advance(way, makes, error)
                               : tsi_npy_file_failed(error, "write", way->key);
}

static bool
has_arrived(const struct way *way)
{
    return strchr(way->rest, '/') == NULL;
}

// `old` is the status of the file that this one is to replace, or NULL.
static tess_status
write_file(const struct way *way, int directory, const char *name, struct tsi_span content,
           const struct stat *old, bool starts_writeback, struct tsi_error *error)
{
    const bool inherits = old != NULL && S_ISREG(old->st_mode);
    const int file = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                            inherits ? old->st_mode & DEFFILEMODE : DEFFILEMODE);
    if (file < 0) {
        return tsi_npy_file_failed(error, "write", way->key);
    }
    if (inherits) {
        tsi_permissions_inherit(file, way->directory, way->rest, old);
    }
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    tess_status status = tsi_npy_file_write(file, way->key, 0, content.data, content.bytes, error);
    tsi_file_limit_end(&limit);
    if (status == TESS_OK && way->is_durable && fdatasync(file) != 0) {
        status = tsi_npy_file_failed(error, "write", way->key);
    }
    if (status == TESS_OK && starts_writeback) {
        (void)sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE);
    }
    if (tsi_uncached_is_wanted()) {
        tsi_uncached_let_go(file, 0, 0);
    }
    // Network file systems tell of a full disk only now.
    if (close(file) != 0 && status == TESS_OK) {
        status = tsi_npy_file_failed(error, "write", way->key);
    }
    return status;
}

static bool
move(int source, const char *from, int target, const char *to, bool replaces)
{
    if (!replaces && renameat2(source, from, target, to, RENAME_NOREPLACE) == 0) {
        return true;
    }
    // Network file systems lack that flag but have links, and some others have neither.
    if (!replaces && errno != EEXIST && linkat(source, from, target, to, 0) == 0) {
        return unlinkat(source, from, 0) == 0;
    }
    return (replaces || errno != EEXIST) && renameat(source, from, target, to) == 0;
}

bool
tsi_disk_rename(int directory, const char *from, const char *to, bool replaces)
{
    return move(directory, from, directory, to, replaces);
}

// Returns TESS_EINVAL if the fence is on another file system than the way's directory.
static tess_status
fail_to_move(const struct way *way, const char *verb, struct tsi_error *error)
{
    if (errno == EXDEV && way->fence >= 0) {
        return TESS_EINVAL;
    }
    return way->is_new && errno == EEXIST
               ? tsi_error_set(error, TESS_RUNNING, "%s already exists", way->key)
               : tsi_npy_file_failed(error, verb, way->key);
}

static tess_status
remove_file(const struct way *way, struct tsi_error *error)
{
    char aside[TSI_PATH_MAX];
    const tess_status status = way->fence >= 0 ? tsi_disk_temporary(aside, "", error) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    // If it is the fence that is missing, its owner knows that and does not rely on this task.
    if ((way->fence >= 0 ? renameat(way->directory, way->rest, way->fence, aside)
                         : unlinkat(way->directory, way->rest, 0)) != 0) {
        return errno == ENOENT ? TESS_OK : fail_to_move(way, "remove", error);
    }
    if (way->fence >= 0 && !(way->is_shared && tsi_fence_evict(way->fence, aside, way->root))) {
        (void)unlinkat(way->fence, aside, 0);
    }
    return settle_names(way) ? TESS_OK : tsi_npy_file_failed(error, "remove", way->key);
}

// A rename between two directories locks all such renames of a file system. Two things that a local
// one would do under that lock are therefore done outside: it starts to write the new file before
// that replaces the old one, and it frees the old one.
static tess_status
replace_file(const struct way *way, struct tsi_span content, const struct stat *info,
             struct tsi_error *error)
{
    const int source = way->fence >= 0 ? way->fence : way->directory;
    const bool spares_lock = info != NULL && way->fence >= 0 && !way->is_shared;
    char temporary[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(temporary, "", error);
    if (status != TESS_OK) {
        return status;
    }
    status = write_file(way, source, temporary, content, info, spares_lock, error);
    const int old =
        spares_lock ? openat(way->directory, way->rest, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (status == TESS_OK &&
        (!move(source, temporary, way->directory, way->rest, !way->is_new) || !settle_names(way))) {
        status = fail_to_move(way, "write", error);
    }
    if (old >= 0) {
        close(old);
    }
    if (status != TESS_OK) {
        unlinkat(source, temporary, 0);
    }
    return status;
}

static tess_status
check_old(const struct way *way, const struct stat *info, struct tsi_error *error)
{
    return S_ISREG(info->st_mode) || S_ISLNK(info->st_mode)
               ? tsi_permissions_check_member(way->directory, way->rest, info, error)
               : tsi_error_set(error, TESS_EIO, "cannot write %s: it is not a regular file",
                               way->key);
}

// Makes `path` in the fence, with its directories. They are entered by their paths, because a
// descriptor would still lead to them after they have left the fence.
static tess_status
write_branch(const struct way *way, char *path, struct tsi_span content, struct tsi_error *error)
{
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdirat(way->fence, path, 0777) != 0) {
            return tsi_npy_file_failed(error, "write", way->key);
        }
    }
    tess_status status = write_file(way, way->fence, path, content, NULL, false, error);
    struct way inner = *way;
    for (char *slash = path;
         way->is_durable && status == TESS_OK && (slash = strchr(slash + 1, '/')) != NULL;
         *slash = '/') {
        *slash = '\0';
        inner.directory = openat(way->fence, path, ENTERING);
        status = settle_names(&inner) ? TESS_OK : tsi_npy_file_failed(error, "write", way->key);
        if (inner.directory >= 0) {
            close(inner.directory);
        }
    }
    return status;
}

// Moves the first missing directory of the way out of the fence. If another writer was faster, the
// way goes on in that writer's directory, which cannot be replaced because it is not empty.
static tess_status
attach_branch(struct way *way, const char *path, struct tsi_error *error)
{
    for (;;) {
        char name[TSI_PATH_MAX];
        char from[TSI_PATH_MAX];
        const char *const before = way->rest;
        const bool is_directory = next_directory(way, name);
        snprintf(from, sizeof from, "%.*s", (int)(strlen(path) - strlen(before) + strlen(name)),
                 path);
        if (move(way->fence, from, way->directory, name, is_directory || !way->is_new)) {
            return settle_names(way) ? TESS_OK : tsi_npy_file_failed(error, "write", way->key);
        }
        if (!is_directory || (errno != ENOTEMPTY && errno != EEXIST)) {
            return fail_to_move(way, "write", error);
        }
        const tess_status status = advance(way, false, error);
        if (status != TESS_OK || way->rest == before) {
            return status != TESS_OK ? status : tsi_npy_file_failed(error, "write", way->key);
        }
    }
}

static tess_status
put_branch(struct way *way, struct tsi_span content, struct tsi_error *error)
{
    char top[TSI_PATH_MAX];
    char path[TSI_PATH_MAX];
    const char *const first = way->rest;
    tess_status status = tsi_disk_temporary(top, "", error);
    status = status == TESS_OK ? tsi_disk_join(path, top, strchr(first, '/') + 1, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    status = write_branch(way, path, content, error);
    status = status == TESS_OK ? attach_branch(way, path, error) : status;
    if (status != TESS_OK || way->rest != first) {
        tsi_tree_remove_at(way->fence, top);
    }
    return status;
}

static tess_status
put_at_end(struct way *way, struct tsi_span content, struct tsi_error *error)
{
    if (!has_arrived(way)) {
        return content.data != NULL ? put_branch(way, content, error) : TESS_OK;
    }
    struct stat info;
    const bool exists = fstatat(way->directory, way->rest, &info, AT_SYMLINK_NOFOLLOW) == 0;
    const tess_status status = exists ? check_old(way, &info, error) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    if (content.data != NULL) {
        return replace_file(way, content, exists ? &info : NULL, error);
    }
    return remove_file(way, error);
}

static tess_status
put(struct way *way, struct tsi_span content, struct tsi_error *error)
{
    tess_status status = follow(way, content.data != NULL && way->fence < 0, error);
    status = status == TESS_OK ? put_at_end(way, content, error) : status;
    if (way->directory >= 0) {
        close(way->directory);
    }
    if (status != TESS_EINVAL || way->fence < 0) {
        return status;
    }
    // No file can be renamed into a part of the array that is on another file system. All that can
    // be done there is to look at the fence first.
    struct stat info;
    if (tsi_shared_fs_fstat(way->fence, &info) != 0 || info.st_nlink == 0) {
        return tsi_error_set(error, TESS_EIO, "cannot write %s: the write has ended", way->key);
    }
    way->fence = -1;
    return put(way, content, error);
}

tess_status
tsi_disk_put(struct tsi_access access, int directory, const char *key, struct tsi_span content,
             bool is_durable, struct tsi_error *error)
{
    struct way way = {access, key, is_durable, .root = directory, .fence = -1};
    return put(&way, content, error);
}

tess_status
tsi_disk_put_through(const struct tsi_objects *objects, int fence, const char *key,
                     struct tsi_span content, const char *tag, struct tsi_error *error)
{
    const struct tsi_disk_file *root = &objects->root;
    char path[TSI_PATH_MAX];
    struct way way = {.access = objects->access,
                      .key = path,
                      .is_durable = objects->location->is_durable,
                      .is_shared = root->kind != TSI_FS_LOCAL,
                      .is_new = tag[0] == '*',
                      .root = root->descriptor,
                      .fence = fence};
    const tess_status status = tsi_disk_join(path, objects->prefix, key, error);
    return status == TESS_OK ? put(&way, content, error) : status;
}

tess_status
tsi_disk_put_object(const struct tsi_objects *objects, const char *key, struct tsi_span content,
                    const char *tag, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    if (objects->location->fence == 0) {
        return tsi_disk_put_through(objects, -1, key, content, tag, error);
    }
    const int fence = tsi_fence_enter(objects->root.descriptor,
                                      tsi_fence_name(name, objects->location->fence), error);
    if (fence < 0) {
        return TESS_EIO;
    }
    const tess_status status = tsi_disk_put_through(objects, fence, key, content, tag, error);
    close(fence);
    return status;
}

tess_status
tsi_disk_make(const char *path, bool is_durable, struct tsi_error *error)
{
    char inside[TSI_PATH_MAX];
    struct way way = {.key = inside, .is_durable = is_durable, .root = AT_FDCWD, .directory = -1};
    tess_status status = tsi_disk_join(inside, path, ".", error);
    status = status == TESS_OK ? follow(&way, true, error) : status;
    if (way.directory >= 0) {
        close(way.directory);
    }
    return status;
}

tess_status
tsi_disk_replace(char fresh[TSI_PATH_MAX], const char *path, struct tsi_error *error)
{
    if (renameat2(AT_FDCWD, fresh, AT_FDCWD, path, RENAME_EXCHANGE) == 0) {
        return TESS_OK;
    }
    // Network file systems cannot exchange: there the name has no array for a moment.
    char aside[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(aside, path, error);
    if (status != TESS_OK || rename(path, aside) != 0) {
        return status != TESS_OK ? status : tsi_npy_file_failed(error, "replace", path);
    }
    if (rename(fresh, path) != 0) {
        status = tsi_npy_file_failed(error, "replace", path);
        (void)rename(aside, path);
        return status;
    }
    memcpy(fresh, aside, sizeof aside);
    return TESS_OK;
}
