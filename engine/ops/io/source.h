// SPDX-License-Identifier: Apache-2.0
//
// Whether an expression reads a file or a store, under any of its names.

#ifndef TSI_OPS_IO_SOURCE_H
#define TSI_OPS_IO_SOURCE_H

#include "tessera/store.h"

// Returns true if `x` is computed from the array at `path`, which tsi_dataset_locate() has
// resolved. Unlike tess_store_is_source(), it looks behind persisted arrays, because their chunks
// may be computed again. It also returns true if memory runs out.
bool tsi_source_feeds(const char *path, const tess_array *x);

#endif
