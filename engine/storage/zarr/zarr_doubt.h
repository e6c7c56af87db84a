// SPDX-License-Identifier: Apache-2.0
//
// The elements of a Zarr array that the record of an unfinished write covers (zarr_record.h) are in
// doubt, and tasks refuse to read them.
//
// A write may read its own target, so a task must not be stopped by the record of the write that it
// belongs to. The source of a write is always opened before that record is stored. A record of
// a write that the job's client is running therefore counts only if it was there when the array was
// opened. Any other record counts whenever a task finds it.

#ifndef TSI_STORAGE_ZARR_ZARR_DOUBT_H
#define TSI_STORAGE_ZARR_ZARR_DOUBT_H

#include "engine/storage/entry.h"

// Whether reading the array needs tsi_zarr_doubt_check().
bool tsi_zarr_doubt_is_possible(const struct tsi_objects *array, const struct tsi_layout *layout);

// Notes in the layout of an array which records it and its group have now. A store that denies the
// listing has none. Otherwise it fails as the listing does.
tess_status tsi_zarr_doubt_note(struct tsi_entry *entry, struct tsi_error *error);

// Fails with TESS_EFORMAT if an element of `part` is in doubt. `array` is open. `*has_records` says
// whether other elements may be.
tess_status tsi_zarr_doubt_check(const struct tsi_objects *array, const struct tsi_layout *layout,
                                 const struct tsi_part *part, bool *has_records,
                                 struct tsi_error *error);

#endif
