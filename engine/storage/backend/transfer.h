// SPDX-License-Identifier: Apache-2.0
//
// Runs requests to a server to their end, with redirections and repeated attempts.

#ifndef TSI_STORAGE_BACKEND_TRANSFER_H
#define TSI_STORAGE_BACKEND_TRANSFER_H

#include "engine/storage/backend/request.h"

// Stops at the first failure. TESS_RUNNING means that the condition of a change did not hold.
tess_status tsi_transfer_run(const struct tsi_objects *objects, struct tsi_request *requests,
                             int count, struct tsi_error *error);

#endif
