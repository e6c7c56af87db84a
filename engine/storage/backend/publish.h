// SPDX-License-Identifier: Apache-2.0
//
// The last step of saving a file: its complete contents appear under the name that the user gave.

#ifndef TSI_STORAGE_BACKEND_PUBLISH_H
#define TSI_STORAGE_BACKEND_PUBLISH_H

#include "engine/base/error.h"
#include "engine/base/limits.h"

struct tsi_publication {
    int directory; // both names are relative to it
    const char *temporary;
    const char *name;
    bool is_durable;   // wait for the disk if the contents have to be copied
    bool keeps_record; // of an earlier, unfinished write (file_record.h); otherwise it is removed
};

// Gives `name` the contents of `temporary`, and removes the latter. An existing file keeps its
// owner, mode, extended attributes, hard links, mounts and writable descriptors. A symbolic link is
// replaced, so resolve it first.
//
// Fails with TESS_EIO, also if this process may not write the file. The old contents then remain,
// unless the message names a copy of the new ones.
tess_status tsi_publish(const struct tsi_publication *publication, struct tsi_error *error);

// Replaces the absolute `path` of a symbolic link by that of its target, which need not exist. A
// link into a missing directory is not followed.
void tsi_publish_resolve(char path[TSI_PATH_MAX]);

#endif
