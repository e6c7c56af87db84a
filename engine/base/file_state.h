// SPDX-License-Identifier: Apache-2.0
//
// What tells a file from what it was when an array was loaded from it: its inode, its size and when
// it was changed. A file is read long after it was opened, by several processes, and elements of
// two of its versions make a result that nobody asked for.

#ifndef TSI_BASE_FILE_STATE_H
#define TSI_BASE_FILE_STATE_H

#include <stdint.h>
#include <sys/stat.h>

#include "engine/base/shared_fs.h"

// All zero: nothing is known, and any file will do.
struct tsi_file_state {
    uint64_t mark;           // equal for a file that nobody has touched; 0 for none
    int64_t seen_ns;         // when it was looked at, since 1970
    uint32_t host;           // a hash of the host that looked at it; 0 if that is not known
    enum tsi_fs_kind system; // what that host has the file on
    // A checksum that its copies have too, or the number of the marker in a directory; 0 for none.
    uint64_t fingerprint;
};

// The first is enough for comparisons on this host. A state that other hosts will get needs the
// kind of its file system.
struct tsi_file_state tsi_file_state_of(const struct stat *info);
struct tsi_file_state tsi_file_state_on(const struct stat *info, enum tsi_fs_kind kind);

// The state that a program before format 6 or a recipe of version 1 describes. Those have the host
// and the kind of file system in the bits of their time.
struct tsi_file_state tsi_file_state_from_old(uint64_t mark, int64_t time);

// Whether the file of which `now` tells may be the one that had the state `then`, where that was
// looked at on this host.
bool tsi_file_state_is_same(const struct tsi_file_state *then, const struct stat *now);

// Whether `now` has the inode, size and modification time of `then`, which this host has observed.
// Unlike tsi_file_state_is_same(), it accepts a file that was renamed.
bool tsi_file_state_has_contents(const struct tsi_file_state *then, const struct stat *now);

// Whether the local file of which `now` tells was last changed before `then` was observed. This
// host's clock is `lead_ns` ahead of the observer's.
bool tsi_file_state_predates(const struct tsi_file_state *then, const struct stat *now,
                             int64_t lead_ns);

// Where a file is found on this host.
struct tsi_file_place {
    const char *path;
    enum tsi_fs_kind kind;
    int64_t lead_ns;
};

// Like tsi_file_state_is_same(), but `then` may come from another host.
//
// If that host saw the file on a shared file system, it must be the same file, which is recognized
// by its size and times if inodes are renumbered. Otherwise it may be a copy, with another inode
// and other times. That is accepted unless it was changed since then, or a directory on its path
// has been renamed into place. The caller compares the fingerprint.
bool tsi_file_state_is_copy(const struct tsi_file_state *then, const struct stat *now,
                            struct tsi_file_place place);

#endif
