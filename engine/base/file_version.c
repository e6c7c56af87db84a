// SPDX-License-Identifier: Apache-2.0
//
// Two changes within one tick of the clock may leave a file with the same times. A version
// therefore proves nothing until that tick has passed.

#include "engine/base/file_version.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <sys/vfs.h>
#include <time.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/shared_fs.h"

// Some file systems round times, to at most two seconds.
#define ROUNDED_TICK_NS (2 * (int64_t)TSI_SECOND)
#define SERVER_TICK_NS (20 * (int64_t)TSI_MILLISECOND)
// Two clocks drift apart by less than such a tick in this time.
#define BOUND_LIFE_NS (60 * TSI_SECOND)

enum { SERVER_SLOTS = 4 };

// The magic numbers of all versions of SMB end in these three bytes.
enum { SMB_MAGIC = 0x534D42, SMB_MAGIC_BITS = 0xFFFFFF };

// A time beyond the year 2262 wraps around.
static int64_t
nanoseconds_of(struct timespec time)
{
    return (int64_t)((uint64_t)time.tv_sec * TSI_SECOND + (uint64_t)time.tv_nsec);
}

struct tsi_file_version
tsi_file_version_of(const struct stat *info)
{
    return (struct tsi_file_version){.device = info->st_dev,
                                     .inode = info->st_ino,
                                     .bytes = info->st_size,
                                     .modified_ns = nanoseconds_of(info->st_mtim),
                                     .changed_ns = nanoseconds_of(info->st_ctim)};
}

uint64_t
tsi_file_version_local(struct tsi_file_version version)
{
    return tsi_checksum(&version, sizeof version) | 1;
}

uint64_t
tsi_file_version_portable(struct tsi_file_version version)
{
    const int64_t times[] = {version.modified_ns, version.changed_ns};
    return tsi_checksum(times, sizeof times);
}

int64_t
tsi_file_version_now_ns(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME_COARSE, &now);
    return nanoseconds_of(now);
}

// A server's clock is known only by the times of its files: it was at least at `changed_ns` when
// this host saw that time. Returns the best such bound for the present.
static int64_t
bound_server_clock(struct tsi_file_version version)
{
    static thread_local struct {
        uint64_t device;
        int64_t changed_ns;
        uint64_t seen;
    } servers[SERVER_SLOTS];
    const uint64_t now = tsi_shared_fs_now();
    const size_t slot = version.device % SERVER_SLOTS;
    const uint64_t age_ns = now - servers[slot].seen;
    const int64_t bound_ns = (int64_t)((uint64_t)servers[slot].changed_ns + age_ns);
    if (servers[slot].seen != 0 && servers[slot].device == version.device &&
        age_ns < BOUND_LIFE_NS && bound_ns >= version.changed_ns) {
        return bound_ns;
    }
    servers[slot].device = version.device;
    servers[slot].changed_ns = version.changed_ns;
    servers[slot].seen = now;
    return version.changed_ns;
}

bool
tsi_file_version_is_settled(struct tsi_file_version version, bool is_shared)
{
    const bool is_rounded = version.changed_ns % (int64_t)TSI_MILLISECOND == 0;
    const int64_t now_ns = is_shared ? bound_server_clock(version) : tsi_file_version_now_ns();
    const int64_t tick_ns = is_rounded ? ROUNDED_TICK_NS : is_shared ? SERVER_TICK_NS : 0;
    return version.changed_ns < now_ns &&
           (uint64_t)now_ns - (uint64_t)version.changed_ns > (uint64_t)tick_ns;
}

// A read lease is refused while there is a writer. A writer that arrives during the lease causes a
// signal, so one is chosen that is ignored by default. NFS and SMB also refuse leases for other
// reasons.
enum tsi_file_writers
tsi_file_version_find_writers(int descriptor)
{
    struct statfs system;
    if (fcntl(descriptor, F_SETSIG, SIGURG) == 0 && fcntl(descriptor, F_SETLEASE, F_RDLCK) == 0) {
        (void)fcntl(descriptor, F_SETLEASE, F_UNLCK);
        return TSI_WRITERS_NONE;
    }
    if (errno != EAGAIN || fstatfs(descriptor, &system) != 0) {
        return TSI_WRITERS_UNKNOWN;
    }
    const bool is_smb = (system.f_type & SMB_MAGIC_BITS) == SMB_MAGIC;
    return system.f_type == NFS_SUPER_MAGIC || is_smb ? TSI_WRITERS_UNKNOWN : TSI_WRITERS_SOME;
}

uint64_t
tsi_file_version_stamp(int descriptor, const struct stat *info)
{
    const struct tsi_file_version version = tsi_file_version_of(info);
    const bool is_proof =
        tsi_file_version_is_settled(version, tsi_shared_fs_has_file(descriptor, info)) &&
        tsi_file_version_find_writers(descriptor) != TSI_WRITERS_SOME;
    return is_proof ? tsi_file_version_local(version) : 0;
}
