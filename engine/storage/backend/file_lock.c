// SPDX-License-Identifier: Apache-2.0
//
// The lock is that of flock(). Its holder may remove the file, so a lock counts only if the locked
// file still has its name afterwards.

#include "engine/storage/backend/file_lock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/log.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/npy/npy_file.h"

#define OPENING (O_NOFOLLOW | O_NONBLOCK | O_NOCTTY)
#define WAIT_NS (10 * TSI_SECOND)

enum { PAUSE_US = 2000, ATTEMPTS_MAX = 100 };

// NFS locks only files that are open for writing, but a local file of another user needs no more
// than to be read.
static int
open_for_locking(const char *path, bool makes, struct stat *info)
{
    const int flags = O_RDWR | (makes ? O_CREAT : 0) | OPENING;
    int file = tsi_shared_fs_open(AT_FDCWD, path, flags, 0666, info);
    if (file < 0 && (errno == EACCES || errno == EROFS)) {
        const int failure = errno;
        file = tsi_shared_fs_open(AT_FDCWD, path, O_RDONLY | OPENING, 0, info);
        errno = failure;
    }
    return file;
}

// A file system without locks is written without them.
static bool
try_flock(int file, const char *path)
{
    int result = 0;
    while ((result = flock(file, LOCK_EX | LOCK_NB)) != 0 && errno == EINTR) {
    }
    if (result == 0 || errno == EWOULDBLOCK || errno == ESTALE) {
        return result == 0 || errno == ESTALE; // the caller finds that a stale file has no name
    }
    static atomic_bool has_warned;
    if (!atomic_exchange(&has_warned, true)) {
        tsi_log(TSI_LOG_WARNING, "no file locks",
                "cannot lock %s; concurrent writers to this store may lose each other's changes",
                path);
    }
    return true;
}

static bool
has_name(const struct tsi_disk_file *file, const char *path)
{
    struct stat named;
    return tsi_shared_fs_stat(AT_FDCWD, path, &named, 0) == 0 && named.st_ino == file->info.st_ino;
}

static tess_status
try_lock(struct tsi_disk_file *file, const char *path, bool makes, struct tsi_error *error)
{
    for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
        file->descriptor = open_for_locking(path, makes, &file->info);
        file->is_open = file->descriptor >= 0;
        if (!file->is_open && errno == ESTALE) {
            continue;
        }
        if (!file->is_open) {
            return errno == ENOENT && !makes ? TESS_OK : tsi_npy_file_failed(error, "lock", path);
        }
        const bool is_locked = try_flock(file->descriptor, path);
        if (is_locked && has_name(file, path)) {
            return TESS_OK;
        }
        tsi_disk_close(file);
        if (!is_locked) {
            break;
        }
    }
    return tsi_error_set(error, TESS_RUNNING, "another writer has locked %s", path);
}

tess_status
tsi_file_lock_existing(struct tsi_file_lock *lock, const char *path, struct tsi_error *error)
{
    lock->made[0] = '\0';
    return try_lock(&lock->file, path, false, error);
}

tess_status
tsi_file_lock_make(struct tsi_file_lock *lock, const char *path, bool waits,
                   struct tsi_error *error)
{
    const uint64_t deadline_ns = tsi_clock_ns() + WAIT_NS;
    tess_status status = TESS_OK;
    while ((status = try_lock(&lock->file, path, true, error)) == TESS_RUNNING && waits &&
           tsi_clock_ns() < deadline_ns) {
        usleep(PAUSE_US);
    }
    snprintf(lock->made, sizeof lock->made, "%s", status == TESS_OK ? path : "");
    return status;
}

void
tsi_file_lock_give(struct tsi_file_lock *lock)
{
    if (!lock->file.is_open) {
        return;
    }
    // The directory may have been replaced, and the name may then be another writer's.
    if (lock->made[0] != '\0' && has_name(&lock->file, lock->made)) {
        (void)unlink(lock->made);
    }
    // A child process may have a copy of the descriptor, so closing it is not enough.
    (void)flock(lock->file.descriptor, LOCK_UN);
    tsi_disk_close(&lock->file);
}
