// SPDX-License-Identifier: Apache-2.0
//
// Receipts say which objects a resumable write has stored. A receipt is an empty object with a key
// such as ".tessera-unfinished/ID/receipts/3.0-4096", below the place where the chunks go. Its name
// has the position of the object and its size, which is 0 if the object was left out.

#ifndef TSI_STORAGE_ZARR_RECEIPTS_H
#define TSI_STORAGE_ZARR_RECEIPTS_H

#include "engine/storage/zarr/zarr_record.h"

// Stores the receipt for the object at `place`, which has just been written.
tess_status tsi_receipts_put(const struct tsi_layout *layout, const struct tsi_objects *objects,
                             const int64_t *place, uint64_t bytes, struct tsi_error *error);

// Makes this host see the objects that other hosts have written for the elements of `shape` from
// `start` on. `directory` is that of the array, on a shared file system.
void tsi_receipts_refresh(const struct tsi_layout *layout, const int64_t *start,
                          const tess_shape *shape, int directory);

// In the other functions, `layout` has the place of the chunks and `record` describes the write.

// The number of objects that the write has.
int64_t tsi_receipts_count(const struct tsi_layout *layout, const struct tsi_zarr_record *record);

// Sets `is_done` for each of these objects, in C order, that is still as its receipt says.
tess_status tsi_receipts_check(const struct tsi_layout *layout,
                               const struct tsi_zarr_record *record, bool *is_done,
                               struct tsi_error *error);

// Finds whether the write has any receipt.
tess_status tsi_receipts_exist(const struct tsi_layout *layout,
                               const struct tsi_zarr_record *record, bool *exist,
                               struct tsi_error *error);

// Finds the total size of these objects, and the time at which the last one was modified.
tess_status tsi_receipts_measure(const struct tsi_layout *layout,
                                 const struct tsi_zarr_record *record,
                                 struct tsi_object_facts *total, struct tsi_error *error);

#endif
