// SPDX-License-Identifier: Apache-2.0
//
// The temporary directory in which a benchmark writes its store.

#ifndef BENCH_ROOM_H
#define BENCH_ROOM_H

#include <limits.h>

// Creates a new directory in `parent`, and sets `path` to its absolute path. If `parent` is NULL,
// TMPDIR or /var/tmp is used. Returns false after bench_fail(). tsi_tree_remove() removes it.
bool bench_room_make(const char *parent, char path[PATH_MAX]);

#endif
