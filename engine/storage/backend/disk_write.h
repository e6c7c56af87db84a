// SPDX-License-Identifier: Apache-2.0
//
// Writing the objects of a store that is a directory.

#ifndef TSI_STORAGE_BACKEND_DISK_WRITE_H
#define TSI_STORAGE_BACKEND_DISK_WRITE_H

#include "engine/storage/backend/backend.h"

// Behaves as tsi_objects_put(). The change passes through the fence of the location, if it has one.
// Files have no ETags, so "*" is the only condition.
tess_status tsi_disk_put_object(const struct tsi_objects *objects, const char *key,
                                struct tsi_span content, const char *tag, struct tsi_error *error);

// The same through the open directory `fence`, or through none if that is −1.
tess_status tsi_disk_put_through(const struct tsi_objects *objects, int fence, const char *key,
                                 struct tsi_span content, const char *tag, struct tsi_error *error);

#endif
