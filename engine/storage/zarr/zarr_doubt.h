// SPDX-License-Identifier: Apache-2.0
//
// The elements of a Zarr array that the record of an unfinished write covers (zarr_record.h) are in
// doubt, and tasks refuse to read them.
//
// A write may read its own target, so a task must not be stopped by the record of the write that it
// belongs to. The source of a write is always opened before that record is stored. A record with an
// owner therefore counts only if it was there when the array was opened. Any other record counts
// whenever a task finds it. On a server, tasks look only if the array had records when it was
// opened.

#ifndef TSI_STORAGE_ZARR_ZARR_DOUBT_H
#define TSI_STORAGE_ZARR_ZARR_DOUBT_H

#include "engine/storage/entry.h"

// Notes in the layout of an array which records it and its group have now. A store that cannot be
// listed has none. Fails with TESS_ENOMEM.
tess_status tsi_zarr_doubt_note(struct tsi_entry *entry, struct tsi_error *error);

// Fails with TESS_EFORMAT if an element of `part` is in doubt. `array` is open.
tess_status tsi_zarr_doubt_check(const struct tsi_objects *array, const struct tsi_layout *layout,
                                 const struct tsi_part *part, struct tsi_error *error);

#endif
