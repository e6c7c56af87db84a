// SPDX-License-Identifier: Apache-2.0
//
// Copies objects from one folder of a server to another.

#ifndef TSI_STORAGE_BACKEND_COPYING_H
#define TSI_STORAGE_BACKEND_COPYING_H

#include "engine/storage/backend/objects.h"

// Set the first three fields and zero the rest. Both folders have the same location.
struct tsi_copying {
    struct tsi_objects from;
    struct tsi_objects to;
    bool is_listed;   // all sources exist, and their sizes are known
    bool has_copied;  // the server has shown that it can
    bool was_refused; // so the objects pass through this process
};

struct tsi_copy {
    const char *key;
    uint64_t bytes; // unless the source is listed, an estimate
};

// Gives at most TSI_OBJECTS_GETS_MAX keys the objects that they have in `from`. If a source is
// missing, it fails with TESS_EIO if that was listed, and otherwise removes the target.
tess_status tsi_copying_run(struct tsi_copying *copying, const struct tsi_copy *copies, int count,
                            struct tsi_error *error);

#endif
