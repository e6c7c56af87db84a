// SPDX-License-Identifier: Apache-2.0
//
// Renaming is atomic and copies nothing, so it is used whenever the new file can stand in for the
// old one. Otherwise the contents are copied into the old file. All space is claimed before the
// first old byte is overwritten, so that a full disk leaves the file as it was. The file has a
// record (file_record.h) while it has parts of both contents.

#include "engine/storage/backend/publish.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/file_limit.h"
#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/file_record.h"
#include "engine/storage/backend/inode.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/npy/npy_file.h"

#define OPENING (O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)

enum { BUFFER_BYTES = 1 << 20, LINKS_MAX = 40 };

struct copy {
    const struct tsi_publication *publication;
    int from;
    int to;
    void *buffer;
};

static tess_status
copy_range(const struct copy *copy, int64_t start, int64_t end, struct tsi_error *error)
{
    const struct tsi_publication *publication = copy->publication;
    tess_status status = TESS_OK;
    for (int64_t at = start; at < end && status == TESS_OK; at += BUFFER_BYTES) {
        const size_t bytes = (size_t)tsi_number_smaller(end - at, BUFFER_BYTES);
        status =
            tsi_npy_file_read(copy->from, publication->temporary, at, copy->buffer, bytes, error);
        if (status == TESS_OK) {
            status =
                tsi_npy_file_write(copy->to, publication->name, at, copy->buffer, bytes, error);
        }
    }
    // Network file systems report a full disk only when a descriptor is closed.
    return status == TESS_OK && close(fcntl(copy->to, F_DUPFD_CLOEXEC, 0)) != 0
               ? tsi_npy_file_failed(error, "write", publication->name)
               : status;
}

// Allocates the holes of the old file, and writes the bytes that lie beyond its end.
static tess_status
claim_space(const struct copy *copy, int64_t old_bytes, int64_t new_bytes, struct tsi_error *error)
{
    const char *name = copy->publication->name;
    if (fallocate(copy->to, 0, 0, tsi_number_smaller(old_bytes, new_bytes)) != 0 &&
        (errno == ENOSPC || errno == EDQUOT)) {
        return tsi_npy_file_failed(error, "write", name);
    }
    const tess_status status = copy_range(copy, old_bytes, new_bytes, error);
    return status != TESS_OK && ftruncate(copy->to, old_bytes) != 0
               ? tsi_npy_file_failed(error, "restore the size of", name)
               : status;
}

// Moves the temporary file to a name that the caller does not remove. This is also logged, because
// a task that is retried reports only its last failure.
static void
keep_new_contents(const struct tsi_publication *publication, struct tsi_error *error)
{
    const char *const neighbours[] = {publication->name, publication->temporary};
    char kept[TSI_PATH_MAX];
    for (size_t i = 0; i < sizeof neighbours / sizeof *neighbours; i++) {
        if (tsi_disk_temporary(kept, neighbours[i], NULL) == TESS_OK &&
            tsi_disk_rename(publication->directory, publication->temporary, kept, true)) {
            tsi_error_prefix(error, "the new contents are in %s", kept);
            tsi_log(TSI_LOG_ERROR, "file partly overwritten", "the new contents of %s are in %s",
                    publication->name, kept);
            break;
        }
    }
    tsi_error_prefix(error, "the file is partly overwritten");
}

static tess_status
overwrite(const struct copy *copy, struct tsi_error *error)
{
    const struct tsi_publication *publication = copy->publication;
    const int64_t old_bytes = lseek(copy->to, 0, SEEK_END);
    const int64_t new_bytes = lseek(copy->from, 0, SEEK_END);
    if (old_bytes < 0 || new_bytes < 0) {
        return tsi_npy_file_failed(error, "replace", publication->name);
    }
    tess_status status = claim_space(copy, old_bytes, new_bytes, error);
    if (status != TESS_OK) {
        return status;
    }
    const bool is_recorded = tsi_file_record_put(publication->directory, publication->name);
    status = copy_range(copy, 0, tsi_number_smaller(old_bytes, new_bytes), error);
    if (status == TESS_OK && (ftruncate(copy->to, new_bytes) != 0 ||
                              (publication->is_durable && fsync(copy->to) != 0))) {
        status = tsi_npy_file_failed(error, "write", publication->name);
    }
    if (status != TESS_OK) {
        keep_new_contents(publication, error);
        return status;
    }
    if (is_recorded) {
        tsi_file_record_remove(publication->directory, publication->name);
    }
    // Readers tell versions apart by this time, for which the system uses a coarse clock.
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};
    (void)clock_gettime(CLOCK_REALTIME, &times[1]);
    (void)futimens(copy->to, times);
    unlinkat(publication->directory, publication->temporary, 0);
    return TESS_OK;
}

static tess_status
copy_into_old_file(const struct tsi_publication *publication, int fresh, struct tsi_error *error)
{
    const int old = openat(publication->directory, publication->name, O_WRONLY | OPENING);
    if (old < 0) {
        return tsi_npy_file_failed(error, "replace", publication->name);
    }
    const struct copy copy = {publication, fresh, old, tsi_alloc(BUFFER_BYTES)};
    tess_status status = TESS_OK;
    if (copy.buffer == NULL) {
        status = tsi_error_set(error, TESS_ENOMEM, "no memory to write %s", publication->name);
    } else if (flock(old, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        status = tsi_error_set(
            error, TESS_EIO, "cannot replace %s: a reader or writer has locked it; close it first",
            publication->name);
    } else {
        struct tsi_file_limit limit;
        tsi_file_limit_begin(&limit);
        status = overwrite(&copy, error);
        tsi_file_limit_end(&limit);
        (void)flock(old, LOCK_UN); // a forked child would keep the lock
    }
    tsi_free(copy.buffer);
    close(old);
    return status;
}

// Returns false if renaming would lose something that writing into the old file keeps.
static bool
prepare_renaming(const struct tsi_publication *publication, int fresh, const struct stat *info)
{
    const int old = openat(publication->directory, publication->name, O_RDONLY | OPENING);
    const bool is_equivalent = old >= 0 && tsi_inode_copy_metadata(old, fresh) &&
                               info->st_nlink <= 1 && !tsi_inode_has_writer(old);
    if (old >= 0) {
        close(old);
    }
    return is_equivalent;
}

static tess_status
replace(const struct tsi_publication *publication, struct tsi_error *error)
{
    const int directory = publication->directory;
    struct stat info;
    if (tsi_permissions_check_file(directory, publication->name, error) != TESS_OK) {
        return TESS_EIO;
    }
    if (tsi_shared_fs_stat(directory, publication->name, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        !S_ISREG(info.st_mode)) {
        // The successor of a link gets the mode of the file that it leads to.
        if (fstatat(directory, publication->name, &info, 0) == 0 && S_ISREG(info.st_mode)) {
            (void)!fchmodat(directory, publication->temporary, info.st_mode & ACCESSPERMS, 0);
        }
        return tsi_disk_rename(directory, publication->temporary, publication->name, true)
                   ? TESS_OK
                   : tsi_npy_file_failed(error, "rename the finished file to", publication->name);
    }
    const int fresh = openat(directory, publication->temporary, O_RDONLY | OPENING);
    if (fresh < 0) {
        return tsi_npy_file_failed(error, "open", publication->temporary);
    }
    // Renaming fails for a mounted file, and in a directory that may not be changed.
    const bool is_renamed =
        prepare_renaming(publication, fresh, &info) &&
        tsi_disk_rename(directory, publication->temporary, publication->name, true);
    const tess_status status = is_renamed ? TESS_OK : copy_into_old_file(publication, fresh, error);
    close(fresh);
    return status;
}

tess_status
tsi_publish(const struct tsi_publication *publication, struct tsi_error *error)
{
    const tess_status status = replace(publication, error);
    if (status == TESS_OK && !publication->keeps_record) {
        tsi_file_record_remove(publication->directory, publication->name);
    }
    return status;
}

static bool
follow_link(char path[TSI_PATH_MAX])
{
    char target[TSI_PATH_MAX] = "";
    char joined[2 * TSI_PATH_MAX];
    char parent[TSI_PATH_MAX];
    if (readlink(path, target, sizeof target - 1) <= 0) {
        return false;
    }
    const int length = target[0] == '/' ? 0 : (int)(strrchr(path, '/') - path);
    snprintf(joined, sizeof joined, "%.*s/%s", length, path, target);
    char *slash = strrchr(joined, '/');
    *slash = '\0';
    if (realpath(slash > joined ? joined : "/", parent) == NULL ||
        tsi_disk_join(target, parent, slash + 1, NULL) != TESS_OK) {
        return false;
    }
    memcpy(path, target, sizeof target);
    return true;
}

void
tsi_publish_resolve(char path[TSI_PATH_MAX])
{
    for (int i = 0; i < LINKS_MAX && follow_link(path); i++) {
    }
}
