// SPDX-License-Identifier: Apache-2.0
//
// Writes one object to a server, with one request or in parts.

#ifndef TSI_STORAGE_BACKEND_UPLOAD_H
#define TSI_STORAGE_BACKEND_UPLOAD_H

#include "engine/storage/backend/backend.h"

// The `put` of struct tsi_backend.
tess_status tsi_upload_put(const struct tsi_objects *objects, const char *key,
                           struct tsi_span content, const char *tag, struct tsi_error *error);

// The size from which an object must or should be copied in parts.
tess_status tsi_upload_copy_threshold(const struct tsi_location *location, uint64_t *bytes,
                                      struct tsi_error *error);

// Has a bucket copy the `bytes` of `source`, which is as in struct tsi_request, in parts.
tess_status tsi_upload_copy(const struct tsi_objects *objects, const char *key, const char *source,
                            uint64_t bytes, struct tsi_error *error);

#endif
