// SPDX-License-Identifier: Apache-2.0
//
// What tells a file from what it was when an array was loaded from it: its inode, its size and when
// it was changed. A file is read long after it was opened, by several processes, and elements of
// two of its versions make a result that nobody asked for.

#ifndef TSI_BASE_FILE_STATE_H
#define TSI_BASE_FILE_STATE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

// All zero: nothing is known, and any file will do.
struct tsi_file_state {
    uint64_t mark; // equal for a file that nobody has touched; 0 for none
    // When it was looked at, since 1970. For a local file, the lowest bits identify the host.
    int64_t seen_ns;
    // A checksum that its copies have too, or the number of the marker in a directory; 0 for none.
    uint64_t fingerprint;
};

struct tsi_file_state tsi_file_state_of(const struct stat *info);

// Whether the file of which `now` tells may be the one that had the state `then`, where that was
// looked at on this host.
bool tsi_file_state_is_same(const struct tsi_file_state *then, const struct stat *now);

// Whether `now` has the inode, size and modification time of `then`, which this host has observed.
// Unlike tsi_file_state_is_same(), it accepts a file that was renamed.
bool tsi_file_state_has_contents(const struct tsi_file_state *then, const struct stat *now);

// Whether the file of which `now` tells was last changed before `then` was observed.
bool tsi_file_state_predates(const struct tsi_file_state *then, const struct stat *now);

// Like tsi_file_state_is_same(), but `then` may come from another host, which may have read a copy
// of its own, with another inode and other times. The file at `path` is taken for such a copy
// unless it was changed since then, or a directory on `path` has been renamed into place. The
// caller compares the fingerprint.
bool tsi_file_state_is_copy(const struct tsi_file_state *then, const struct stat *now,
                            const char *path);

#endif
