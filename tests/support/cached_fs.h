// SPDX-License-Identifier: Apache-2.0
//
// A model of the caches of an NFS client (tests/planted/cached_fs.c). A test plays another host
// with the calls that are not wrapped, such as fopen(), mkdir() and rename().

#ifndef TESS_TEST_CACHED_FS_H
#define TESS_TEST_CACHED_FS_H

#include <stdatomic.h>
#include <stdint.h>

#define CACHED_FS_NFS 0x6969
#define CACHED_FS_EXT4 0xEF53

// From now on, every file system has this type. Unless it is ext4, names and attributes are cached,
// and never expire.
void cached_fs_mount(uint32_t type);

extern atomic_int cached_fs_calls;   // of all wrapped functions
extern atomic_int cached_fs_fetches; // of attributes, by statx() with AT_STATX_FORCE_SYNC

#endif
