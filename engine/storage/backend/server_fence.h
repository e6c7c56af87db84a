// SPDX-License-Identifier: Apache-2.0
//
// The counterpart of a fence (fence.h) on a server. No server can make a write depend on another
// object, so a late write may still arrive. It is refused if its object has changed since the write
// ended, which means that it cannot undo a later write.

#ifndef TSI_STORAGE_BACKEND_SERVER_FENCE_H
#define TSI_STORAGE_BACKEND_SERVER_FENCE_H

#include "engine/storage/backend/objects.h"

// The client stores and removes the fence `number` beside `objects`.
tess_status tsi_server_fence_open(const struct tsi_objects *objects, uint64_t number,
                                  struct tsi_error *error);
tess_status tsi_server_fence_close(const struct tsi_objects *objects, uint64_t number,
                                   struct tsi_error *error);

// Fails with TESS_EIO if the location has a fence that is closed by now. Call it between reading an
// ETag and writing on the condition of that ETag.
tess_status tsi_server_fence_check(const struct tsi_objects *objects, struct tsi_error *error);

// Says that the objects of the write `number` are new, and that a later writer stores all of them.
// The tasks of this process then create them without looking, until one turns out to exist.
void tsi_server_fence_expect_creations(uint64_t number);

// As tsi_objects_put() without a condition, but through the fence if a server's location has one.
tess_status tsi_server_fence_put(const struct tsi_objects *objects, const char *key,
                                 struct tsi_span content, struct tsi_error *error);

#endif
