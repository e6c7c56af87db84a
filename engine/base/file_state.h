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
    uint64_t mark;   // equal for a file that nobody has touched; 0 for none
    int64_t seen_ns; // since 1970, when it was looked at
};

struct tsi_file_state tsi_file_state_of(const struct stat *info);

// Whether the file of which `now` tells may be the one that had the state `then`, where that was
// looked at on this host.
bool tsi_file_state_is_same(const struct tsi_file_state *then, const struct stat *now);

// The same where `then` comes from another host: that may have read a copy of its own, with another
// inode and other times. It is taken for the same file unless it was changed since then, or a
// directory on its `path` has been renamed into place. `path` may be NULL if that is checked apart.
bool tsi_file_state_is_copy(const struct tsi_file_state *then, const struct stat *now,
                            const char *path);

#endif
