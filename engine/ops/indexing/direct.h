// SPDX-License-Identifier: Apache-2.0
//
// Takes in which every task reads the whole source where it lies, in the caller's memory.

#ifndef TSI_OPS_INDEXING_DIRECT_H
#define TSI_OPS_INDEXING_DIRECT_H

#include "engine/ops/builder.h"

// Whether `x` can be read so. The answer depends on the session, so it must not affect the chunks
// of a result.
bool tsi_direct_is_possible(const tess_array *x);

// The points of `x` on `count` axes from `axis` on, as an array with this grid. Each array of
// indices is int64, and has one axis that is as long as grid->axis[axis].
tess_array *tsi_direct_take(struct tsi_builder *builder, tess_array *x, tess_array *const *indices,
                            int count, int axis, const struct tsi_grid *grid);

#endif
