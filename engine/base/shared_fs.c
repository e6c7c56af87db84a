// SPDX-License-Identifier: Apache-2.0
//
// A call is first made in the ordinary way, and the device of its result tells whether it could
// have been answered from a cache. Only then is the path walked from its start. Fetching the
// attributes of each directory makes the system look up the next name again if it may have changed.
//
// The two tables below only save work, and a collision in them causes another request. They have no
// locks, so fork() and signals need no care.

#include "engine/base/shared_fs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"

enum { DEVICE_SLOTS = 64, FETCH_SLOTS = 4096, LINKS_MAX = 16, KIND_BITS = 3 };

// The values of statfs.f_type for file systems that only this kernel changes.
static const uint32_t local_types[] = {
    0x0000EF53, // ext2, ext3 and ext4
    0x58465342, // XFS
    0x9123683E, // Btrfs
    0x2FC12FC1, // ZFS
    0xF2F52010, // F2FS
    0xCA451A4E, // bcachefs
    0x3153464A, // JFS
    0x52654973, // ReiserFS
    0x2011BAB0, // exFAT
    0x7366746E, // NTFS
    0x794C7630, // overlayfs
    0x73717368, // SquashFS
    0xE0F5E1E2, // EROFS
    0x00009660, // ISO 9660
    0x01021994, // tmpfs
    0x858458F6, // ramfs
    0x958458F6, // hugetlbfs
    0x00009FA0, // proc
    0x62656572, // sysfs
    0x50495045, // pipes
};

// FAT is not shared, but it has the same fault.
static const uint32_t renumbering_types[] = {
    0x65735546, // FUSE
    0xFF534D42, // CIFS
    0xFE534D42, // SMB 2
    0x01021997, // 9P
    0x00004D44, // FAT
};

// A digest of a device, whose lowest bits are replaced by the kind of its file system.
static atomic_uint_fast64_t devices[DEVICE_SLOTS];

// When the attributes of a file or directory were last fetched. `check` is a digest of its identity
// and of `moment`, so a slot that two threads have written at once matches nothing.
static struct {
    atomic_uint_fast64_t moment;
    atomic_uint_fast64_t check;
} fetches[FETCH_SLOTS];

uint64_t
tsi_shared_fs_now(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * TSI_SECOND + (uint64_t)now.tv_nsec + 1;
}

static uint64_t
digest_of(uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t words[] = {a, b, c};
    return tsi_checksum(words, sizeof words);
}

static bool
is_among(uint32_t type, const uint32_t *types, size_t bytes)
{
    for (size_t i = 0; i < bytes / sizeof *types; i++) {
        if (type == types[i]) {
            return true;
        }
    }
    return false;
}

static enum tsi_fs_kind
kind_of_type(uint32_t type)
{
    if (is_among(type, renumbering_types, sizeof renumbering_types)) {
        return TSI_FS_RENUMBERING;
    }
    return is_among(type, local_types, sizeof local_types) ? TSI_FS_LOCAL : TSI_FS_SHARED;
}

// An empty `path` stands for `directory` itself, which may then be any open file.
static bool
read_type(int directory, const char *path, uint32_t *type)
{
    struct statfs system = {0};
    const int file = path[0] != '\0' ? openat(directory, path, O_PATH | O_CLOEXEC) : directory;
    const bool is_read = file >= 0 && fstatfs(file, &system) == 0;
    if (path[0] != '\0' && file >= 0) {
        close(file);
    }
    *type = (uint32_t)system.f_type;
    return is_read;
}

// A mount without a disk gets a number that an earlier mount may have had, so the answer for such a
// device expires after a few seconds.
enum tsi_fs_kind
tsi_shared_fs_kind_of_path(int directory, const char *path, const struct stat *info)
{
    const dev_t device = info->st_dev;
    const uint64_t period = major(device) == 0 ? tsi_shared_fs_now() / (4 * TSI_SECOND) : 0;
    const uint64_t key = digest_of(device, period, 0) | KIND_BITS;
    atomic_uint_fast64_t *slot = &devices[(major(device) * 7 + minor(device)) % DEVICE_SLOTS];
    const uint64_t known = atomic_load_explicit(slot, memory_order_relaxed);
    if ((known | KIND_BITS) == key) {
        return (enum tsi_fs_kind)(known & KIND_BITS);
    }
    uint32_t type = 0;
    if (!read_type(directory, path, &type)) {
        return TSI_FS_SHARED;
    }
    const enum tsi_fs_kind kind = kind_of_type(type);
    atomic_store_explicit(slot, key - KIND_BITS + kind, memory_order_relaxed);
    return kind;
}

enum tsi_fs_kind
tsi_shared_fs_kind_of_file(int descriptor, const struct stat *info)
{
    return tsi_shared_fs_kind_of_path(descriptor, "", info);
}

static bool
is_shared(const struct stat *info, int directory, const char *path)
{
    return tsi_shared_fs_kind_of_path(directory, path, info) != TSI_FS_LOCAL;
}

bool
tsi_shared_fs_has_file(int descriptor, const struct stat *info)
{
    return is_shared(info, descriptor, "");
}

enum absence { ABSENT_LOCALLY, ABSENT_BY_CACHE, BROKEN_LINK };

// Looks at the longest start of `path` that exists.
static enum absence
examine_absence(int directory, const char *path)
{
    char above[PATH_MAX];
    struct stat info;
    snprintf(above, sizeof above, "%s", path);
    while (fstatat(directory, above[0] != '\0' ? above : ".", &info, AT_SYMLINK_NOFOLLOW) != 0) {
        char *slash = strrchr(above, '/');
        if (errno == ESTALE || above[0] == '\0' || strcmp(above, "/") == 0) {
            return errno == ESTALE ? ABSENT_BY_CACHE : ABSENT_LOCALLY;
        }
        above[slash == NULL ? 0 : slash - above + (slash == above)] = '\0';
    }
    if (S_ISLNK(info.st_mode) && fstatat(directory, above, &info, 0) != 0) {
        return BROKEN_LINK;
    }
    return is_shared(&info, directory, above[0] != '\0' ? above : ".") ? ABSENT_BY_CACHE
                                                                       : ABSENT_LOCALLY;
}

// Whether a cache may be the reason why `path` was not found. A broken link may lead anywhere.
static bool
may_be_hidden(int directory, const char *path)
{
    return examine_absence(directory, path) != ABSENT_LOCALLY;
}

bool
tsi_shared_fs_has_path(int directory, const char *path, const struct stat *info)
{
    struct stat own;
    if (info == NULL && fstatat(directory, path, &own, 0) != 0) {
        return may_be_hidden(directory, path);
    }
    info = info != NULL ? info : &own;
    return S_ISLNK(info->st_mode) ? may_be_hidden(directory, path)
                                  : is_shared(info, directory, path);
}

// Fetches attributes from the server. Without statx(), opening the file has that effect.
static void
fetch(int directory, const char *path)
{
    struct statx ignored;
    const int flags = AT_STATX_FORCE_SYNC | AT_EMPTY_PATH;
    if (statx(directory, path, flags, STATX_BASIC_STATS, &ignored) == 0 ||
        (errno != ENOSYS && errno != EINVAL && errno != EPERM)) {
        return;
    }
    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", directory);
    const int file = openat(directory, path[0] != '\0' ? path : link,
                            O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file >= 0) {
        close(file);
    }
}

static void
fetch_once(uint64_t since, int directory, const char *path, const struct stat *info)
{
    const size_t slot = digest_of(info->st_dev, info->st_ino, 0) % FETCH_SLOTS;
    const uint64_t last = atomic_load(&fetches[slot].moment);
    if (since != 0 && last > since &&
        atomic_load(&fetches[slot].check) == digest_of(info->st_dev, info->st_ino, last)) {
        return;
    }
    const uint64_t now = tsi_shared_fs_now();
    fetch(directory, path);
    atomic_store(&fetches[slot].moment, now);
    atomic_store(&fetches[slot].check, digest_of(info->st_dev, info->st_ino, now));
}

struct walk {
    uint64_t since;
    int directory;
    bool fetches_end; // opening a file, except with O_PATH, fetches its attributes anyway
    int links;
    char path[PATH_MAX];
    size_t done; // the length of the part of `path` that is current and has no links
};

// Replaces the link that is named by the characters from `walk->done` to `end` with its target.
static bool
follow_link(struct walk *walk, const char *link, size_t end)
{
    char target[PATH_MAX];
    const ssize_t length = readlinkat(walk->directory, link, target, sizeof target);
    if (length <= 0 || ++walk->links > LINKS_MAX) {
        return false;
    }
    const size_t start = target[0] == '/' ? 0 : walk->done + strspn(walk->path + walk->done, "/");
    const size_t rest = strlen(walk->path + end) + 1;
    if (start + (size_t)length + rest > sizeof walk->path) {
        return false;
    }
    memmove(walk->path + start + length, walk->path + end, rest);
    memcpy(walk->path + start, target, (size_t)length);
    walk->done = target[0] == '/' ? 0 : walk->done;
    return true;
}

// Makes the first `end` characters of the path current. Returns false if the walk cannot go on.
static bool
visit(struct walk *walk, size_t end)
{
    char name[PATH_MAX];
    struct stat info;
    snprintf(name, sizeof name, "%.*s", (int)end, walk->path);
    if (end == 0) {
        snprintf(name, sizeof name, "%s", walk->path[0] == '/' ? "/" : ".");
    }
    if (fstatat(walk->directory, name, &info, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    if (S_ISLNK(info.st_mode)) {
        return follow_link(walk, name, end);
    }
    walk->done = end;
    const bool is_end = walk->path[end + strspn(walk->path + end, "/")] == '\0';
    if ((is_end && !walk->fetches_end) || !is_shared(&info, walk->directory, name)) {
        return !is_end;
    }
    if (S_ISDIR(info.st_mode) || S_ISREG(info.st_mode)) {
        fetch_once(walk->since, walk->directory, name, &info);
    }
    return !is_end;
}

static void
walk_path(uint64_t since, int directory, const char *path, bool fetches_end)
{
    struct walk walk = {.since = since, .directory = directory, .fetches_end = fetches_end};
    snprintf(walk.path, sizeof walk.path, "%s", path);
    for (bool goes_on = visit(&walk, 0); goes_on;) {
        const size_t start = walk.done + strspn(walk.path + walk.done, "/");
        goes_on = visit(&walk, start + strcspn(walk.path + start, "/"));
    }
}

void
tsi_shared_fs_refresh_since(uint64_t since, int directory, const char *path)
{
    const int before = errno;
    if (tsi_shared_fs_has_path(directory, path, NULL)) {
        walk_path(since, directory, path, true);
    }
    errno = before;
}

void
tsi_shared_fs_refresh(int directory, const char *path)
{
    tsi_shared_fs_refresh_since(0, directory, path);
}

// Whether the call that has just failed for `path` may succeed after a walk. It keeps errno.
static bool
is_failure_doubtful(int directory, const char *path)
{
    const int failure = errno;
    const bool is_doubtful =
        failure == ESTALE || ((failure == ENOENT || failure == ENOTDIR || failure == EACCES) &&
                              may_be_hidden(directory, path));
    errno = failure;
    return is_doubtful;
}

static int
open_plainly(int directory, const char *path, int flags, mode_t mode, struct stat *info)
{
    const int file = openat(directory, path, flags | O_CLOEXEC, mode);
    if (file >= 0 && info != NULL && fstat(file, info) != 0) {
        const int failure = errno;
        close(file);
        errno = failure;
        return -1;
    }
    return file;
}

int
tsi_shared_fs_open_since(uint64_t since, int directory, const char *path, int flags,
                         struct stat *info, bool *is_broken)
{
    int file = open_plainly(directory, path, flags, 0, info);
    *is_broken = false;
    if (file >= 0 ? !tsi_shared_fs_has_file(file, info) : !is_failure_doubtful(directory, path)) {
        return file;
    }
    walk_path(since, directory, path, (flags & O_PATH) != 0);
    struct stat named;
    if (file >= 0 && fstatat(directory, path, &named, 0) == 0 && named.st_dev == info->st_dev &&
        named.st_ino == info->st_ino) {
        *info = named;
        return file;
    }
    if (file >= 0) {
        close(file);
    }
    file = open_plainly(directory, path, flags, 0, info);
    const int failure = errno;
    *is_broken = file < 0 && examine_absence(directory, path) == BROKEN_LINK;
    errno = failure;
    return file;
}

int
tsi_shared_fs_open(int directory, const char *path, int flags, mode_t mode, struct stat *info)
{
    struct stat own;
    bool is_broken;
    if ((flags & (O_CREAT | O_TRUNC)) == 0 && (flags & O_TMPFILE) != O_TMPFILE) {
        return tsi_shared_fs_open_since(0, directory, path, flags, info != NULL ? info : &own,
                                        &is_broken);
    }
    // This call changes a file, so it must find the right one at once.
    if (tsi_shared_fs_has_path(directory, path, NULL)) {
        walk_path(0, directory, path, false);
    }
    return open_plainly(directory, path, flags, mode, info);
}

static int
stat_path(uint64_t since, int directory, const char *path, struct stat *info, int flags)
{
    const int result = fstatat(directory, path, info, flags);
    if (result == 0 ? !tsi_shared_fs_has_path(directory, path, info)
                    : !is_failure_doubtful(directory, path)) {
        return result;
    }
    walk_path(since, directory, path, true);
    return fstatat(directory, path, info, flags);
}

int
tsi_shared_fs_stat(int directory, const char *path, struct stat *info, int flags)
{
    return stat_path(0, directory, path, info, flags);
}

bool
tsi_shared_fs_stat_since(uint64_t since, int directory, const char *path, struct stat *info)
{
    return stat_path(since, directory, path, info, 0) == 0;
}

int
tsi_shared_fs_fstat(int descriptor, struct stat *info)
{
    const int result = fstat(descriptor, info);
    if (result != 0 || !tsi_shared_fs_has_file(descriptor, info)) {
        return result;
    }
    fetch(descriptor, "");
    return fstat(descriptor, info);
}

bool
tsi_shared_fs_exists(int directory, const char *path)
{
    struct stat info;
    return tsi_shared_fs_stat(directory, path, &info, 0) == 0;
}
