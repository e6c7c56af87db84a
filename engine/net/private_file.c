// SPDX-License-Identifier: Apache-2.0
//
// A new file gets another name first, its bytes are on the disk before it takes the old one's
// place.

#include "engine/net/private_file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/base/memory.h"
#include "engine/base/shared_fs.h"
#include "scheduler/wire/message.h"

static tess_status
fail(struct tsi_error *error, const char *path)
{
    return tsi_error_set(error, errno == EACCES ? TESS_EACCESS : TESS_EIO, "%s: %s", path,
                         strerror(errno));
}

// Kubernetes mounts a Secret as files of root on a read-only file system in memory. They are
// protected by the mount namespace, and their mode must let the container's user in. A file that a
// user has left readable by mistake has another owner, or is on a disk or a writable mount.
static bool
is_mounted_secret(int opened, const struct stat *info)
{
    struct statfs mount;
    return info->st_uid == 0 && fstatfs(opened, &mount) == 0 && mount.f_type == TMPFS_MAGIC &&
           (mount.f_flags & ST_RDONLY) != 0;
}

static tess_status
read_open(int opened, struct tsi_private_file *file, const char *path, struct tsi_error *error)
{
    struct stat info;
    if (fstat(opened, &info) != 0 || !S_ISREG(info.st_mode)) {
        return tsi_error_set(error, TESS_EIO, "%s: is not a regular file", path);
    }
    if (info.st_size > TSI_PRIVATE_FILE_MAX) {
        return tsi_error_set(error, TESS_EFORMAT, "%s: too large for a file of a scheduler", path);
    }
    file->mode = (unsigned)info.st_mode & 0777;
    file->is_mounted_secret = is_mounted_secret(opened, &info);
    file->text = tsi_alloc(TSI_PRIVATE_FILE_MAX);
    if (file->text == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "%s: out of memory", path);
    }
    const ssize_t count = read(opened, file->text, TSI_PRIVATE_FILE_MAX);
    file->count = count > 0 ? (size_t)count : 0;
    return count < 0 ? fail(error, path) : TESS_OK;
}

tess_status
tsi_private_file_read(struct tsi_private_file *file, const char *path, struct tsi_error *error)
{
    *file = (struct tsi_private_file){0};
    const int opened = tsi_shared_fs_open(AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, NULL);
    file->is_absent = opened < 0 && errno == ENOENT;
    if (opened < 0) {
        return fail(error, path);
    }
    const tess_status status = read_open(opened, file, path, error);
    close(opened);
    return status;
}

void
tsi_private_file_free(struct tsi_private_file *file)
{
    if (file->text != NULL) {
        explicit_bzero(file->text, TSI_PRIVATE_FILE_MAX);
    }
    tsi_free(file->text);
    file->text = NULL;
}

tess_status
tsi_private_file_check(const struct tsi_private_file *file, const char *path,
                       struct tsi_error *error)
{
    if ((file->mode & 077) == 0 || file->is_mounted_secret) {
        return TESS_OK;
    }
    return tsi_error_set(error, TESS_EACCESS,
                         "%s: holds keys, but others may read it (its mode is %03o; 600 is safe)",
                         path, file->mode);
}

static bool
write_whole(int file, const char *text, size_t count)
{
    while (count > 0) {
        const ssize_t written = write(file, text, count);
        if (written < 0 && errno != EINTR) {
            return false;
        }
        text += written > 0 ? written : 0;
        count -= written > 0 ? (size_t)written : 0;
    }
    return fsync(file) == 0;
}

tess_status
tsi_private_file_write(const char *path, const char *text, struct tsi_error *error)
{
    char temporary[TSI_PATH_MAX];
    if (!tsi_file_name_is_free(AT_FDCWD, path)) {
        return tsi_error_set(error, TESS_EIO, "cannot replace %s: it is not a regular file", path);
    }
    const int length = snprintf(temporary, sizeof temporary, "%s.%ld", path, (long)getpid());
    if (length < 0 || (size_t)length >= sizeof temporary) {
        return tsi_error_set(error, TESS_ELIMIT, "%.200s…: the name is too long", path);
    }
    unlink(temporary); // of a process that had the same number and died
    const int file = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0) {
        return fail(error, path);
    }
    const bool ok = fchmod(file, 0600) == 0 && write_whole(file, text, strlen(text)) &&
                    rename(temporary, path) == 0;
    const tess_status status = ok ? TESS_OK : fail(error, path);
    close(file);
    if (!ok) {
        unlink(temporary);
    }
    return status;
}
