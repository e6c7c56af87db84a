// SPDX-License-Identifier: Apache-2.0
//
// Replaces the chunks of an array on a server with those that were staged in a folder below it.

#ifndef TSI_STORAGE_ZARR_ZARR_STAGED_H
#define TSI_STORAGE_ZARR_ZARR_STAGED_H

#include "engine/storage/backend/claim.h"
#include "engine/storage/zarr/zarr.h"

struct tsi_zarr_staged {
    const struct tsi_objects *array;  // which has no document by now
    const char *folder;               // in the array; it has a whole array, with its document
    const struct tsi_zarr_node *node; // of that
    const struct tsi_zarr_node *old;
    uint64_t write_id; // of a resumable write, whose record stays; or 0
    struct tsi_claim *claim;
};

// It can be repeated after a failure, and leaves the staged array as it is.
tess_status tsi_zarr_staged_install(const struct tsi_zarr_staged *staged, struct tsi_error *error);

#endif
