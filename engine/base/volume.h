// SPDX-License-Identifier: Apache-2.0
//
// The size and free space of a file system.

#ifndef TSI_BASE_VOLUME_H
#define TSI_BASE_VOLUME_H

#include <stdint.h>

// The sizes are UINT64_MAX if they are unknown.
struct tsi_volume {
    uint64_t device; // identifies it on its host
    uint64_t size_bytes;
    uint64_t free_bytes;
    bool is_memory; // as a tmpfs is
};

struct tsi_volume tsi_volume_measure(const char *path);

#endif
