// SPDX-License-Identifier: Apache-2.0
//
// Conditional writes to a server, with a warning if the server does not honour the condition.

#ifndef TSI_STORAGE_BACKEND_CONDITIONS_H
#define TSI_STORAGE_BACKEND_CONDITIONS_H

#include "engine/storage/backend/objects.h"

// As tsi_objects_put() for content that has data. An empty `tag` means that the server has offered
// no usable condition.
tess_status tsi_conditions_put(const struct tsi_objects *objects, const char *key,
                               struct tsi_span content, const char *tag, struct tsi_error *error);

#endif
