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
// On the host that observed a state, another inode means another file. If the observer saw the file
// on a shared file system, its times come from the server's clock, and are only compared with each
// other.

#include "engine/base/file_state.h"

#include <limits.h>
#include <pthread.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/boot.h"
#include "engine/base/checksum.h"
#include "engine/base/file_version.h"

#define CONTENT_BITS UINT64_C(0xFFFFFFFC00000000)
#define STATUS_BITS UINT64_C(0x3FF)
#define MIDDLE_BITS (~(CONTENT_BITS | STATUS_BITS))
#define STATUS_PRIME 1021
#define HOST_MAX 0xFFFFF

static uint32_t host; // 0 if it is not known

// A container has the kernel of its host, but may have other files at the same paths.
static void
identify_host(void)
{
    char boot[TSI_BOOT_ID_MAX];
    char text[128];
    struct stat mounts;
    struct stat root;
    if (tsi_boot_read_id(boot) && stat("/proc/self/ns/mnt", &mounts) == 0 &&
        stat("/", &root) == 0) {
        snprintf(text, sizeof text, "%s\n%lu.%lu", boot, (unsigned long)mounts.st_ino,
                 (unsigned long)root.st_ino);
        host = 1 + (uint32_t)(tsi_checksum(text, strlen(text)) % HOST_MAX);
    }
}

static uint32_t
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

// Releases before 0.6 have hash_of() as `middle`.
static uint64_t
compose_mark(const struct stat *info, uint64_t middle)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const int64_t words[] = {(int64_t)version.inode, version.bytes, version.modified_ns};
    const uint64_t status = (info->st_mode + 523 * (uint64_t)info->st_nlink +
                             31 * (uint64_t)info->st_uid + 37 * (uint64_t)info->st_gid) %
                            STATUS_PRIME;
    return (tsi_checksum(words, sizeof words) & CONTENT_BITS) | (middle & MIDDLE_BITS) |
           (status + 1);
}

// The middle field leaves out the inode, so it recognizes a file that was renumbered.
static uint64_t
mark_of(const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const int64_t words[] = {version.bytes, version.modified_ns, version.changed_ns};
    return compose_mark(info, tsi_checksum(words, sizeof words));
}

struct tsi_file_state
tsi_file_state_of(const struct stat *info)
{
    return (struct tsi_file_state){
        .mark = mark_of(info), .seen_ns = tsi_file_version_now_ns(), .host = this_host()};
}

struct tsi_file_state
tsi_file_state_on(const struct stat *info, enum tsi_fs_kind kind)
{
    struct tsi_file_state state = tsi_file_state_of(info);
    state.system = kind;
    return state;
}

// Before release 0.6, the lowest bits were those of the clock, so they stand for some other host.
struct tsi_file_state
tsi_file_state_from_old(uint64_t mark, int64_t time)
{
    constexpr int64_t renumbering = INT64_C(1) << 62;
    return (struct tsi_file_state){.mark = mark,
                                   .seen_ns = time & (renumbering - 1),
                                   .host = (uint32_t)(time & HOST_MAX),
                                   .system = time < 0                    ? TSI_FS_SHARED
                                             : (time & renumbering) != 0 ? TSI_FS_RENUMBERING
                                                                         : TSI_FS_LOCAL};
}

bool
tsi_file_state_is_same(const struct tsi_file_state *then, const struct stat *now)
{
    const uint64_t changed = then->mark ^ mark_of(now);
    return then->mark == 0 || changed == 0 || then->mark == hash_of(now) ||
           then->mark == compose_mark(now, hash_of(now)) ||
           ((changed & CONTENT_BITS) == 0 && (changed & STATUS_BITS) != 0);
}

bool
tsi_file_state_has_contents(const struct tsi_file_state *then, const struct stat *now)
{
    return then->host == this_host() && ((then->mark ^ mark_of(now)) & CONTENT_BITS) == 0;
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

// When `then` was observed, by the clock of this host. No file predates one that all hosts share.
static int64_t
seen_here_ns(const struct tsi_file_state *then, int64_t lead_ns)
{
    int64_t sum = 0;
    return then->system == TSI_FS_SHARED || ckd_add(&sum, then->seen_ns, lead_ns) ? INT64_MIN : sum;
}

bool
tsi_file_state_predates(const struct tsi_file_state *then, const struct stat *now, int64_t lead_ns)
{
    return tsi_file_version_of(now).changed_ns < seen_here_ns(then, lead_ns);
}

// A directory has its birth in place of the time of change. A file server knows that, but its
// clients may not.
static bool
lacks_only_birth(const struct tsi_file_state *then, const struct stat *now)
{
    struct stat unborn = *now;
    unborn.st_ctim = (struct timespec){0};
    return tsi_file_version_of(now).changed_ns == 0
               ? ((then->mark ^ mark_of(now)) & CONTENT_BITS) == 0
               : then->mark == mark_of(&unborn);
}

bool
tsi_file_state_is_copy(const struct tsi_file_state *then, const struct stat *now,
                       struct tsi_file_place place)
{
    if (tsi_file_state_is_same(then, now) || lacks_only_birth(then, now)) {
        return true;
    }
    if (place.kind == TSI_FS_RENUMBERING) {
        const bool has_same_times = ((then->mark ^ mark_of(now)) & MIDDLE_BITS) == 0;
        if (has_same_times || then->system == TSI_FS_RENUMBERING) {
            return has_same_times;
        }
    }
    if (this_host() != 0 && then->host == this_host()) {
        return false;
    }
    // If only this host has the file from a server, the observer may be that server.
    const int64_t lead_ns = place.kind == TSI_FS_LOCAL ? place.lead_ns : 0;
    return tsi_file_state_predates(then, now, lead_ns) &&
           !was_moved(place.path, seen_here_ns(then, lead_ns));
}
