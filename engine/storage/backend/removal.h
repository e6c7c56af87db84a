// SPDX-License-Identifier: Apache-2.0
//
// Removes many objects from a server.

#ifndef TSI_STORAGE_BACKEND_REMOVAL_H
#define TSI_STORAGE_BACKEND_REMOVAL_H

#include "engine/storage/backend/backend.h"

// The `remove` of struct tsi_backend.
tess_status tsi_removal_run(const struct tsi_objects *objects, const char *const *keys, int count,
                            struct tsi_error *error);

#endif
