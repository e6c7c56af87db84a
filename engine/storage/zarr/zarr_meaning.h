// SPDX-License-Identifier: Apache-2.0
//
// Checksums of the metadata that says what the numbers of a Zarr array mean. Tasks compare them to
// notice an array that was rewritten. Recipes contain them, so their definitions must not change.

#ifndef TSI_STORAGE_ZARR_ZARR_MEANING_H
#define TSI_STORAGE_ZARR_ZARR_MEANING_H

#include "engine/storage/entry.h"

// Of the scale and the offset; 0 if the array has neither.
uint64_t tsi_zarr_meaning_of_packing(const struct tsi_entry *entry);

// Of the dimension names and the attributes that xarray decodes by. It is 0 for an array without
// dimension names, which xarray's engine does not open.
uint64_t tsi_zarr_meaning_of(const struct tsi_entry *entry);

#endif
