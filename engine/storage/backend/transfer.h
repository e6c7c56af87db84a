// SPDX-License-Identifier: Apache-2.0
//
// Runs requests to a server to their end, with redirections and repeated attempts.

#ifndef TSI_STORAGE_BACKEND_TRANSFER_H
#define TSI_STORAGE_BACKEND_TRANSFER_H

#include "engine/storage/backend/request.h"
#include "tessera/compute.h"

// Stops at the first failure. TESS_RUNNING means that the condition of a change did not hold.
tess_status tsi_transfer_run(const struct tsi_objects *objects, struct tsi_request *requests,
                             int count, struct tsi_error *error);

// Lets `watch` cancel the requests of this thread that belong to no task, as tess_session_watch()
// describes it, once they have taken `delay_ns`. NULL ends that.
typedef int tsi_transfer_watcher(void *user, const tess_progress *progress);
void tsi_transfer_watch(tsi_transfer_watcher *watch, void *user, uint64_t delay_ns);

#endif
