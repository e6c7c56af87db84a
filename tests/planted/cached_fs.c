// SPDX-License-Identifier: Apache-2.0
//
// Stands before the calls that look up names and attributes, by the linker's --wrap. It keeps to
// the weakest rules of nfs(5), and a cache lasts for ever instead of a minute:
//
// - A name that was looked up keeps leading to the same file, or stays absent.
// - The attributes of a file stay as they were first seen.
// - Opening a file fetches its attributes, and so does a forced statx(). For a directory, that also
//   discards its names.
//
// A cached name holds a descriptor, which keeps a replaced file alive.

#include "tests/support/cached_fs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define WRAP(type, name, ...)                                                                      \
    type __real_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

WRAP(int, open, const char *path, int flags, ...);
WRAP(int, openat, int directory, const char *path, int flags, ...);
WRAP(int, stat, const char *path, struct stat *info);
WRAP(int, fstat, int file, struct stat *info);
WRAP(int, fstatat, int directory, const char *path, struct stat *info, int flags);
WRAP(int, statx, int directory, const char *path, int flags, unsigned mask, struct statx *info);
WRAP(int, fstatfs, int file, struct statfs *info);
WRAP(ssize_t, readlinkat, int directory, const char *path, char *out, size_t bytes);

enum { ENTRIES_MAX = 4096, LINKS_MAX = 40, ABSENT = -1 };

atomic_int cached_fs_calls;
atomic_int cached_fs_fetches;

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static uint32_t mounted_type;
static struct name {
    ino_t directory;
    char text[NAME_MAX + 1];
    int file;
} names[ENTRIES_MAX];
static int name_count;
static struct stat attributes[ENTRIES_MAX];
static int attribute_count;

void
cached_fs_mount(uint32_t type)
{
    mounted_type = type;
}

static bool
is_cached(const char *path)
{
    cached_fs_calls++;
    return mounted_type != 0 && mounted_type != CACHED_FS_EXT4 && strncmp(path, "/proc", 5) != 0 &&
           strncmp(path, "/sys", 4) != 0;
}

static struct stat
real_attributes(int file)
{
    struct stat info;
    if (__real_fstat(file, &info) != 0) {
        abort();
    }
    return info;
}

static struct stat *
cached_attributes(int file)
{
    const struct stat info = real_attributes(file);
    for (int i = 0; i < attribute_count; i++) {
        if (attributes[i].st_ino == info.st_ino && attributes[i].st_dev == info.st_dev) {
            return &attributes[i];
        }
    }
    // The descriptor stays open, so that no other file gets the inode number.
    if (attribute_count == ENTRIES_MAX || dup(file) < 0) {
        abort();
    }
    attributes[attribute_count] = info;
    return &attributes[attribute_count++];
}

static void
fetch(int file)
{
    const struct stat info = *cached_attributes(file) = real_attributes(file);
    for (int i = name_count - 1; i >= 0 && S_ISDIR(info.st_mode); i--) {
        if (names[i].directory == info.st_ino) {
            if (names[i].file != ABSENT) {
                close(names[i].file);
            }
            names[i] = names[--name_count];
        }
    }
}

// Returns a new descriptor, or −1 with errno.
static int
look_up(int directory, const char *text)
{
    const struct stat above = real_attributes(directory);
    struct name *name = names;
    while (name < names + name_count &&
           (name->directory != above.st_ino || strcmp(name->text, text) != 0)) {
        name++;
    }
    if (name == names + name_count) {
        if (++name_count > ENTRIES_MAX) {
            abort();
        }
        *name = (struct name){.directory = above.st_ino,
                              .file = __real_openat(directory, text, O_PATH | O_NOFOLLOW)};
        snprintf(name->text, sizeof name->text, "%s", text);
    }
    errno = S_ISDIR(above.st_mode) ? ENOENT : ENOTDIR;
    return name->file != ABSENT ? dup(name->file) : -1;
}

// Returns a descriptor with O_PATH for where the cached names lead, or −1 with errno.
static int
resolve(int directory, const char *path, bool follows, int links)
{
    char copy[PATH_MAX];
    char *rest = NULL;
    snprintf(copy, sizeof copy, "%s", path);
    int here = path[0] == '/'          ? __real_open("/", O_PATH)
               : directory == AT_FDCWD ? __real_open(".", O_PATH)
                                       : dup(directory);
    for (char *name = strtok_r(copy, "/", &rest); name != NULL && here >= 0;) {
        char target[PATH_MAX] = "";
        int next = look_up(here, name);
        name = strtok_r(NULL, "/", &rest);
        if (next >= 0 && (follows || name != NULL) && links < LINKS_MAX &&
            __real_readlinkat(next, "", target, sizeof target - 1) > 0) {
            close(next);
            next = resolve(here, target, true, links + 1);
        }
        close(here);
        here = next;
    }
    return here;
}

static int
open_cached(int directory, const char *path, int flags)
{
    char link[32];
    const int found = resolve(directory, path, (flags & O_NOFOLLOW) == 0, 0);
    if (found < 0 || (flags & O_PATH) != 0) {
        return found;
    }
    fetch(found);
    snprintf(link, sizeof link, "/proc/self/fd/%d", found);
    const int file = __real_open(link, flags & ~O_NOFOLLOW);
    close(found);
    return file;
}

// Creating a file is left to the real system, since the tests only read through the model.
static int
open_with(int directory, const char *path, int flags, va_list more)
{
    const bool creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    if (!is_cached(path) || creates) {
        return __real_openat(directory, path, flags, creates ? va_arg(more, mode_t) : 0);
    }
    pthread_mutex_lock(&mutex);
    const int file = open_cached(directory, path, flags);
    pthread_mutex_unlock(&mutex);
    return file;
}

int
__wrap_openat(int directory, const char *path, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    const int file = open_with(directory, path, flags, more);
    va_end(more);
    return file;
}

int
__wrap_open(const char *path, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    const int file = open_with(AT_FDCWD, path, flags, more);
    va_end(more);
    return file;
}

int
__wrap_fstatat(int directory, const char *path, struct stat *info, int flags)
{
    if (!is_cached(path)) {
        return __real_fstatat(directory, path, info, flags);
    }
    pthread_mutex_lock(&mutex);
    const int file = resolve(directory, path, (flags & AT_SYMLINK_NOFOLLOW) == 0, 0);
    if (file >= 0) {
        *info = *cached_attributes(file);
        close(file);
    }
    pthread_mutex_unlock(&mutex);
    return file >= 0 ? 0 : -1;
}

int
__wrap_stat(const char *path, struct stat *info)
{
    return __wrap_fstatat(AT_FDCWD, path, info, 0);
}

int
__wrap_fstat(int file, struct stat *info)
{
    return __wrap_fstatat(file, "", info, AT_EMPTY_PATH);
}

ssize_t
__wrap_readlinkat(int directory, const char *path, char *out, size_t bytes)
{
    const int link = __wrap_openat(directory, path, O_PATH | O_NOFOLLOW);
    const ssize_t length = link >= 0 ? __real_readlinkat(link, "", out, bytes) : -1;
    if (link >= 0) {
        close(link);
    }
    return length;
}

// Like NFS, it does not know when a file was born.
int
__wrap_statx(int directory, const char *path, int flags, unsigned mask, struct statx *info)
{
    const bool is_forced = (flags & AT_STATX_FORCE_SYNC) != 0;
    cached_fs_fetches += is_forced;
    if (!is_cached(path)) {
        return __real_statx(directory, path, flags, mask, info);
    }
    pthread_mutex_lock(&mutex);
    const int file = resolve(directory, path, true, 0);
    if (file >= 0 && is_forced) {
        fetch(file);
    }
    pthread_mutex_unlock(&mutex);
    *info = (struct statx){0};
    return file >= 0 ? close(file) : -1;
}

int
__wrap_fstatfs(int file, struct statfs *info)
{
    const int result = __real_fstatfs(file, info);
    if (mounted_type != 0) {
        info->f_type = mounted_type;
    }
    return result;
}
