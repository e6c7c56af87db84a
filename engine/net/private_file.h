// SPDX-License-Identifier: Apache-2.0
//
// Small files with secrets: written whole or not at all, for their owner alone.

#ifndef TSI_NET_PRIVATE_FILE_H
#define TSI_NET_PRIVATE_FILE_H

#include <stddef.h>

#include "engine/base/error.h"

#define TSI_PRIVATE_FILE_MAX 65536

struct tsi_private_file {
    char *text; // of TSI_PRIVATE_FILE_MAX bytes
    size_t count;
    unsigned mode; // its permissions
    bool is_mounted_secret;
    bool is_absent; // there is no such file; an error, too
};

// What is in the file at `path`. The caller frees it, after an error as well.
tess_status tsi_private_file_read(struct tsi_private_file *file, const char *path,
                                  struct tsi_error *error);

// Forgets what was read.
void tsi_private_file_free(struct tsi_private_file *file);

// Fails with TESS_EACCESS if others may read the file at `path` that was read. A secret that a
// container runtime has mounted is accepted with any mode.
tess_status tsi_private_file_check(const struct tsi_private_file *file, const char *path,
                                   struct tsi_error *error);

// Puts a file with `text` and mode 0600 in the place of what is at `path`: a reader sees all of the
// old one or all of the new one, also after the machine has lost its power.
tess_status tsi_private_file_write(const char *path, const char *text, struct tsi_error *error);

#endif
