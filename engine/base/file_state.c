// SPDX-License-Identifier: Apache-2.0
//
// The time of the last change is looked at beside that of the last writing: programs that unpack
// archives or copy files set the latter as they like, and the system sets the former. It is taken
// from a clock that ticks a few hundred times a second, and so is `seen_ns`: what was changed later
// is never told as earlier.
//
// That time also moves when a file gets other permissions, another owner or one more name. So a
// mark has three fields, and a new time is accepted together with such a change if all else is as
// it was.
//
// On the host that observed a state, another inode means another file. Programs and recipes have no
// field for that host, so a hash of it replaces the bits of `seen_ns` that are finer than a tick.
// The states of earlier releases therefore count as those of another host.

#include "engine/base/file_state.h"

#include <limits.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/vfs.h>

#include "engine/base/checksum.h"
#include "engine/base/file_version.h"

#define CONTENT_BITS UINT64_C(0xFFFFFFFC00000000)
#define STATUS_BITS UINT64_C(0x3FF)
#define STATUS_PRIME 1021
#define HOST_BITS INT64_C(0xFFFFF)
// Older kernel headers do not have these.
#define MAGIC_OF_FUSE 0x65735546
#define MAGIC_OF_CIFS 0xFF534D42
#define MAGIC_OF_SMB2 0xFE534D42

static int64_t host; // within HOST_BITS; 0 if it is not known

// A container has the kernel of its host, but may have other files at the same paths.
static void
identify_host(void)
{
    char text[128] = "";
    struct stat mounts;
    struct stat root;
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (file == NULL) {
        return;
    }
    const size_t length = fread(text, 1, sizeof text / 2, file);
    fclose(file);
    if (length > 0 && stat("/proc/self/ns/mnt", &mounts) == 0 && stat("/", &root) == 0) {
        snprintf(text + length, sizeof text - length, "%lu.%lu", (unsigned long)mounts.st_ino,
                 (unsigned long)root.st_ino);
        host = 1 + (int64_t)(tsi_checksum(text, strlen(text)) % HOST_BITS);
    }
}

static int64_t
this_host(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, identify_host);
    return host;
}

// The mark of earlier releases, which journals may have.
static uint64_t
hash_of(const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const int64_t words[] = {(int64_t)version.inode, version.bytes, version.modified_ns,
                             version.changed_ns};
    return tsi_checksum(words, sizeof words);
}

static uint64_t
mark_of(const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const int64_t words[] = {(int64_t)version.inode, version.bytes, version.modified_ns};
    const uint64_t status = (info->st_mode + 523 * (uint64_t)info->st_nlink +
                             31 * (uint64_t)info->st_uid + 37 * (uint64_t)info->st_gid) %
                            STATUS_PRIME;
    return (tsi_checksum(words, sizeof words) & CONTENT_BITS) |
           (hash_of(info) & ~(CONTENT_BITS | STATUS_BITS)) | (status + 1);
}

struct tsi_file_state
tsi_file_state_of(const struct stat *info)
{
    const int64_t now_ns = tsi_file_version_now_ns();
    const int64_t earlier_ns = now_ns - ((now_ns - this_host()) & HOST_BITS);
    return (struct tsi_file_state){.mark = mark_of(info), .seen_ns = earlier_ns};
}

bool
tsi_file_state_is_same(const struct tsi_file_state *then, const struct stat *now)
{
    const uint64_t changed = then->mark ^ mark_of(now);
    return then->mark == 0 || changed == 0 || then->mark == hash_of(now) ||
           ((changed & CONTENT_BITS) == 0 && (changed & STATUS_BITS) != 0);
}

bool
tsi_file_state_has_contents(const struct tsi_file_state *then, const struct stat *now)
{
    return (then->seen_ns & HOST_BITS) == this_host() &&
           ((then->mark ^ mark_of(now)) & CONTENT_BITS) == 0;
}

// Whether `path` or a directory above it may have been renamed since `since_ns`. That moves its
// time of change but not that of writing, and it writes to the directory above. The files inside
// keep their times.
static bool
was_moved(const char *path, int64_t since_ns)
{
    char parent[PATH_MAX];
    snprintf(parent, sizeof parent, "%s", path);
    bool is_suspect = false;
    for (char *slash = parent + strlen(parent); slash != NULL; slash = strrchr(parent, '/')) {
        struct stat info;
        *slash = '\0';
        if (stat(parent[0] != '\0' ? parent : "/", &info) != 0) {
            return true;
        }
        const struct tsi_file_version version = tsi_file_version_of(&info);
        if (is_suspect && version.modified_ns >= since_ns) {
            return true;
        }
        is_suspect = version.changed_ns >= since_ns && version.changed_ns != version.modified_ns;
    }
    return false;
}

// Some file systems number a file anew whenever the kernel has forgotten it.
static bool
keeps_inodes(const char *path)
{
    static const uint32_t forgetful[] = {MAGIC_OF_FUSE, MAGIC_OF_CIFS, MAGIC_OF_SMB2, V9FS_MAGIC,
                                         MSDOS_SUPER_MAGIC};
    struct statfs info;
    const bool is_known = statfs(path, &info) == 0;
    for (size_t i = 0; is_known && i < sizeof forgetful / sizeof forgetful[0]; i++) {
        if ((uint32_t)info.f_type == forgetful[i]) {
            return false;
        }
    }
    return true;
}

bool
tsi_file_state_predates(const struct tsi_file_state *then, const struct stat *now)
{
    return tsi_file_version_of(now).changed_ns < then->seen_ns;
}

bool
tsi_file_state_is_copy(const struct tsi_file_state *then, const struct stat *now, const char *path)
{
    if (tsi_file_state_is_same(then, now)) {
        return true;
    }
    if (this_host() != 0 && (then->seen_ns & HOST_BITS) == this_host() && keeps_inodes(path)) {
        return false;
    }
    return tsi_file_state_predates(then, now) && !was_moved(path, then->seen_ns);
}
