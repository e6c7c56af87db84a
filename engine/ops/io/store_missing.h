// SPDX-License-Identifier: Apache-2.0
//
// Selects the tasks of a resumable write whose objects are still missing.

#ifndef TSI_OPS_IO_STORE_MISSING_H
#define TSI_OPS_IO_STORE_MISSING_H

#include "engine/ops/builder.h"
#include "engine/storage/zarr/storing.h"

// `bytes` is a vector with one chunk of one element for each task of the write. Returns the sum of
// the elements of those tasks that have yet to run.
tess_array *tsi_store_missing_sum(tess_array *bytes, const struct tess_storing *storing);

#endif
