// SPDX-License-Identifier: Apache-2.0
//
// Access control lists and security labels are extended attributes, and are copied with the others.

#include "engine/storage/backend/inode.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "engine/base/file_version.h"
#include "engine/base/limits.h"
#include "engine/base/memory.h"
#include "engine/storage/backend/access.h"

struct attributes {
    char names[XATTR_LIST_MAX];
    char wanted[XATTR_SIZE_MAX];
    char present[XATTR_SIZE_MAX];
};

// A process may be forbidden to set a security label even to the value that it has.
static bool
copy_attribute(int from, int to, const char *name, struct attributes *buffers)
{
    const ssize_t bytes = fgetxattr(from, name, buffers->wanted, sizeof buffers->wanted);
    if (bytes < 0) {
        return false;
    }
    const bool is_present =
        fgetxattr(to, name, buffers->present, sizeof buffers->present) == bytes &&
        memcmp(buffers->wanted, buffers->present, (size_t)bytes) == 0;
    return is_present || fsetxattr(to, name, buffers->wanted, (size_t)bytes, 0) == 0;
}

static bool
copy_attributes(int from, int to)
{
    (void)fremovexattr(to, "system.posix_acl_access"); // the default of its directory
    if (flistxattr(from, NULL, 0) <= 0) {
        return true;
    }
    struct attributes *buffers = tsi_alloc(sizeof *buffers);
    const ssize_t bytes =
        buffers != NULL ? flistxattr(from, buffers->names, sizeof buffers->names) : -1;
    bool is_copied = bytes >= 0;
    for (size_t at = 0; is_copied && at < (size_t)bytes; at += strlen(buffers->names + at) + 1) {
        is_copied = copy_attribute(from, to, buffers->names + at, buffers);
    }
    tsi_free(buffers);
    return is_copied;
}

// Changing the owner comes last. Like a write, it clears the privileges of an executable.
bool
tsi_inode_copy_metadata(int from, int to)
{
    struct stat old;
    struct stat now;
    if (fstat(from, &old) != 0 || !copy_attributes(from, to)) {
        return false;
    }
    if (fchmod(to, old.st_mode & ACCESSPERMS) == 0 && fchown(to, old.st_uid, old.st_gid) == 0) {
        return true;
    }
    // Some file systems refuse these calls, and give all files the same owner and mode.
    return fstat(to, &now) == 0 && now.st_mode == old.st_mode && now.st_uid == old.st_uid &&
           now.st_gid == old.st_gid;
}

// The permissions of a link in /proc are the access mode of its descriptor. Paths are compared
// because following the links could block on an unrelated file system.
static bool
writes_to(int descriptors, const char *number, const char *path)
{
    char target[TSI_PATH_MAX];
    struct stat link;
    const size_t length = strlen(path);
    return readlinkat(descriptors, number, target, sizeof target) == (ssize_t)length &&
           memcmp(target, path, length) == 0 &&
           fstatat(descriptors, number, &link, AT_SYMLINK_NOFOLLOW) == 0 &&
           (link.st_mode & S_IWUSR) != 0;
}

static bool
is_writer(long process, const char *path)
{
    char name[64];
    snprintf(name, sizeof name, "/proc/%ld/fd", process);
    DIR *descriptors = opendir(name);
    if (descriptors == NULL) {
        return false;
    }
    bool is_found = false;
    for (const struct dirent *one; !is_found && (one = readdir(descriptors)) != NULL;) {
        is_found = writes_to(dirfd(descriptors), one->d_name, path);
    }
    closedir(descriptors);
    return is_found;
}

// Usually there is no writer at all, which is found out without a search.
bool
tsi_inode_has_writer(int file)
{
    if (tsi_file_version_find_writers(file) == TSI_WRITERS_NONE) {
        return false;
    }
    char link[TSI_ACCESS_LINK_MAX];
    char path[TSI_PATH_MAX] = "";
    DIR *processes =
        readlink(tsi_access_link(link, file), path, sizeof path - 1) > 0 ? opendir("/proc") : NULL;
    if (processes == NULL) {
        return false;
    }
    bool is_found = false;
    for (const struct dirent *one; !is_found && (one = readdir(processes)) != NULL;) {
        const long process = strtol(one->d_name, NULL, 10);
        is_found = process > 0 && is_writer(process, path);
    }
    closedir(processes);
    return is_found;
}
