// SPDX-License-Identifier: Apache-2.0
//
// Rows taken from and put to any places of an axis that is too long for a chunk. `places` has one
// axis, and none of them is out of range. It is computed once to be counted, unless `listed` has
// its elements.

#ifndef TSI_OPS_INDEXING_SHUFFLE_H
#define TSI_OPS_INDEXING_SHUFFLE_H

#include "engine/ops/builder.h"

// Places that depend on a placeholder cannot be counted, so their axis has to be made whole.
static inline bool
tsi_shuffle_is_possible(const tess_array *places)
{
    return !places->needs_binding;
}

// The grid of what tsi_shuffle_take() gives for `count` places.
struct tsi_grid tsi_shuffle_grid(struct tsi_builder *builder, const tess_array *x, int axis,
                                 int64_t count);

tess_array *tsi_shuffle_take(struct tsi_builder *builder, tess_array *x, tess_array *places,
                             const int64_t *listed, int axis);
tess_array *tsi_shuffle_put(struct tsi_builder *builder, tess_array *x, tess_array *places,
                            tess_array *values, int axis);

#endif
