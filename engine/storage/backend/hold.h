// SPDX-License-Identifier: Apache-2.0
//
// Reading, changing and writing back an object without losing another writer's change:
//
//     struct tsi_hold hold = {0};
//     do {
//         status = tsi_hold_take(&hold, objects, key, true, error);
//         … read the object, and make its new content …
//         status = tsi_hold_put(&hold, content, error);
//         tsi_hold_give(&hold);
//     } while (status == TESS_RUNNING);

#ifndef TSI_STORAGE_BACKEND_HOLD_H
#define TSI_STORAGE_BACKEND_HOLD_H

#include "engine/storage/backend/file_lock.h"
#include "engine/storage/backend/lease.h"
#include "engine/storage/backend/objects.h"

// All zero holds nothing.
struct tsi_hold {
    struct tsi_objects objects; // a copy that is not closed
    const char *key;
    bool is_missing;
    uint64_t bytes; // that the holder will decode and encode, if the caller knows them
    int losses;     // of the lease
    struct tsi_disk_file folder;
    struct tsi_lease lease;
    struct tsi_file_lock lock;
    uint64_t claim;                        // on an object of a server, within this process
    char tag[TSI_OBJECTS_TAG_MAX];         // that the server had for it; "*" if it was missing
    char refused_tag[TSI_OBJECTS_TAG_MAX]; // of the last attempt
};

// A hold that `waits` is for one short change. It may return TESS_RUNNING too, and fails with
// TESS_EIO after TSI_LEASE_WAIT_MS. The other kind keeps the document of an array for a whole
// write, and fails with TESS_EIO at once if another writer has it. An object is always held in the
// same way.
//
// A hold is given back after a failure too. `key` and the prefix of `objects` must stay.
tess_status tsi_hold_take(struct tsi_hold *hold, const struct tsi_objects *objects, const char *key,
                          bool waits, struct tsi_error *error);

// As tsi_objects_put(). Returns TESS_RUNNING, with a message, if another writer came first.
tess_status tsi_hold_put(struct tsi_hold *hold, struct tsi_span content, struct tsi_error *error);

// The same for another object with the same prefix, which only holders of this one change.
tess_status tsi_hold_put_beside(struct tsi_hold *hold, const char *key, struct tsi_span content,
                                struct tsi_error *error);

void tsi_hold_give(struct tsi_hold *hold);

#endif
