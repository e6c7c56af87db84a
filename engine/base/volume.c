// SPDX-License-Identifier: Apache-2.0
//
// Some file systems report a size of 0, which is treated as unknown.

#include "engine/base/volume.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#include "engine/base/saturate.h"

struct tsi_volume
tsi_volume_measure(const char *path)
{
    struct tsi_volume volume = {.size_bytes = UINT64_MAX, .free_bytes = UINT64_MAX};
    struct stat file;
    struct statfs system;
    if (stat(path, &file) != 0 || statfs(path, &system) != 0) {
        return volume;
    }
    volume.device = file.st_dev;
    volume.is_memory = system.f_type == TMPFS_MAGIC || system.f_type == RAMFS_MAGIC;
    if (system.f_blocks > 0) {
        volume.size_bytes = tsi_saturate_multiply(system.f_blocks, (uint64_t)system.f_frsize);
        volume.free_bytes = tsi_saturate_multiply(system.f_bavail, (uint64_t)system.f_frsize);
    }
    return volume;
}
