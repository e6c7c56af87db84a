// SPDX-License-Identifier: Apache-2.0
//
// The attributes of an array after its masks, scale and offset were applied.

#ifndef TSI_STORAGE_NETCDF_PACKING_H
#define TSI_STORAGE_NETCDF_PACKING_H

#include "engine/storage/entry.h"

// Sets `decoded_attributes` and `encoding`, unless the CF conventions do not apply to the entry.
// Fails with TESS_ENOMEM.
tess_status tsi_packing_remove(struct tsi_entry *entry, struct tsi_error *error);

#endif
