// SPDX-License-Identifier: Apache-2.0
//
// How a task reaches files: the directories that a worker's operator lets computes use, and what
// is known about the job.

#ifndef TSI_STORAGE_BACKEND_ACCESS_H
#define TSI_STORAGE_BACKEND_ACCESS_H

#include "engine/base/error.h"
#include "engine/base/origin.h"

// All zero: files may be anywhere, and are those of this process.
struct tsi_access {
    const char *const *allowed; // without links in their names
    int count;
    const struct tsi_origin *origin; // may be NULL
    // Changes that other hosts made after this moment may be missed (shared_fs.h). With 0, none is.
    uint64_t since;
};

// Fails with TESS_EACCESS if the path `resolved`, which the user calls `name`, is in none of them.
tess_status tsi_access_check(struct tsi_access access, const char *name, const char *resolved,
                             struct tsi_error *error);

// The same of where an open file is by now, with `behind` after its path: "/" asks for what is in a
// directory, "" for the file itself. Between the look at a path and its opening a directory of the
// path may have become a link to another one.
tess_status tsi_access_check_opened(struct tsi_access access, int file, const char *name,
                                    const char *behind, struct tsi_error *error);

// A path that leads to the open `file`, whatever has become of its name. Returns `path`.
#define TSI_ACCESS_LINK_MAX 32
char *tsi_access_link(char path[TSI_ACCESS_LINK_MAX], int file);

#endif
