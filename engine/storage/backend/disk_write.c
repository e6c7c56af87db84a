// SPDX-License-Identifier: Apache-2.0
//
// Writing. A file is made under a name of its own and renamed when it is whole, so whoever is
// killed leaves the old file or the new one. Directories are entered one by one, and each is
// checked when it is open, before anything is made in it.

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/file_name.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/spill/uncached.h"

#define ENTERING (O_PATH | O_DIRECTORY | O_CLOEXEC)

// The way to a file.
struct way {
    struct tsi_access access;
    const char *key;
    bool makes; // the directories that are missing
    bool is_durable;
    int directory; // as far as it has come; −1: one is missing
    bool is_new;   // the file must not be there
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
tsi_disk_mark(const char *path, struct tsi_file_state *state, char marker[TSI_PATH_MAX],
              struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(name, "", error);
    status = status == TESS_OK ? tsi_disk_join(marker, path, name, error) : status;
    const int file =
        status == TESS_OK ? open(marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666) : -1;
    if (file < 0) {
        marker[0] = '\0';
        return status == TESS_OK ? tsi_npy_file_failed(error, "write", path) : status;
    }
    close(file);
    state->fingerprint = strtoull(name + 1, NULL, 16);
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
    if (status == TESS_OK && faccessat(directory.descriptor, slash + 1, F_OK, 0) != 0) {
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

static tess_status
enter(struct way *way, const char *name, struct tsi_error *error)
{
    int next = openat(way->directory, name, ENTERING);
    if (next < 0 && errno == ENOENT && way->makes &&
        (mkdirat(way->directory, name, 0777) == 0 || errno == EEXIST) && settle_names(way)) {
        next = openat(way->directory, name, ENTERING);
    }
    if (next < 0 && (way->makes || errno != ENOENT)) {
        return tsi_npy_file_failed(error, "write", way->key);
    }
    close(way->directory);
    way->directory = next;
    return next < 0 ? TESS_OK : tsi_access_check_opened(way->access, next, way->key, "/", error);
}

// Enters the directories that the first `count` characters of the key name, as seen from `from`.
static tess_status
follow(struct way *way, int from, size_t count, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    snprintf(path, sizeof path, "%.*s", (int)count, way->key);
    way->directory = openat(from, from == AT_FDCWD && path[0] == '/' ? "/" : ".", ENTERING);
    tess_status status =
        way->directory >= 0 ? TESS_OK : tsi_npy_file_failed(error, "write", way->key);
    char *rest = NULL;
    for (char *name = strtok_r(path, "/", &rest);
         name != NULL && status == TESS_OK && way->directory >= 0;
         name = strtok_r(NULL, "/", &rest)) {
        status = enter(way, name, error);
    }
    return status;
}

static tess_status
write_file(const struct way *way, const char *name, struct tsi_span content,
           struct tsi_error *error)
{
    const int file = openat(way->directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (file < 0) {
        return tsi_npy_file_failed(error, "write", way->key);
    }
    struct tsi_file_limit limit;
    tsi_file_limit_begin(&limit);
    tess_status status = tsi_npy_file_write(file, way->key, 0, content.data, content.bytes, error);
    tsi_file_limit_end(&limit);
    if (status == TESS_OK && way->is_durable && fdatasync(file) != 0) {
        status = tsi_npy_file_failed(error, "write", way->key);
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

bool
tsi_disk_rename(int directory, const char *from, const char *to, bool replaces)
{
    if (!replaces && renameat2(directory, from, directory, to, RENAME_NOREPLACE) == 0) {
        return true;
    }
    // Network file systems lack that flag but have links, and some others have neither.
    if (!replaces && errno != EEXIST && linkat(directory, from, directory, to, 0) == 0) {
        return unlinkat(directory, from, 0) == 0;
    }
    return (replaces || errno != EEXIST) && renameat(directory, from, directory, to) == 0;
}

static tess_status
put_file(const struct way *way, const char *name, struct tsi_span content, struct tsi_error *error)
{
    char temporary[TSI_PATH_MAX];
    if (!tsi_file_name_is_free(way->directory, name)) {
        return tsi_error_set(error, TESS_EIO, "cannot write %s: it is not a regular file",
                             way->key);
    }
    if (content.data == NULL) {
        const bool is_gone =
            unlinkat(way->directory, name, 0) == 0 ? settle_names(way) : errno == ENOENT;
        return is_gone ? TESS_OK : tsi_npy_file_failed(error, "remove", way->key);
    }
    tess_status status = tsi_disk_temporary(temporary, name, error);
    if (status != TESS_OK) {
        return status;
    }
    status = write_file(way, temporary, content, error);
    if (status == TESS_OK &&
        (!tsi_disk_rename(way->directory, temporary, name, !way->is_new) || !settle_names(way))) {
        status = way->is_new && errno == EEXIST
                     ? tsi_error_set(error, TESS_RUNNING, "%s already exists", way->key)
                     : tsi_npy_file_failed(error, "write", way->key);
    }
    if (status != TESS_OK) {
        unlinkat(way->directory, temporary, 0);
    }
    return status;
}

static tess_status
put(struct way *way, int directory, struct tsi_span content, struct tsi_error *error)
{
    const char *slash = strrchr(way->key, '/');
    const char *name = slash != NULL ? slash + 1 : way->key;
    tess_status status = follow(way, directory, (size_t)(name - way->key), error);
    if (way->directory >= 0) {
        status = status == TESS_OK ? put_file(way, name, content, error) : status;
        close(way->directory);
    }
    return status;
}

tess_status
tsi_disk_put(struct tsi_access access, int directory, const char *key, struct tsi_span content,
             bool is_durable, struct tsi_error *error)
{
    struct way way = {access, key, content.data != NULL, is_durable, -1, false};
    return put(&way, directory, content, error);
}

tess_status
tsi_disk_put_new(struct tsi_access access, int directory, const char *key, struct tsi_span content,
                 bool is_durable, struct tsi_error *error)
{
    struct way way = {access, key, true, is_durable, -1, true};
    return put(&way, directory, content, error);
}

tess_status
tsi_disk_make(const char *path, bool is_durable, struct tsi_error *error)
{
    struct way way = {.key = path, .makes = true, .is_durable = is_durable};
    const tess_status status = follow(&way, AT_FDCWD, strlen(path), error);
    if (way.directory >= 0) {
        close(way.directory);
    }
    return status;
}

tess_status
tsi_disk_replace(const char *fresh, const char *path, struct tsi_error *error)
{
    if (renameat2(AT_FDCWD, fresh, AT_FDCWD, path, RENAME_EXCHANGE) == 0) {
        tsi_tree_remove(fresh);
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
    tsi_tree_remove(aside);
    return TESS_OK;
}
