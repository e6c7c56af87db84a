// SPDX-License-Identifier: Apache-2.0
//
// Takes rows in any order without a shuffle. A *run* is a part of the list of indices that stays
// within one chunk. Each run becomes a chunk of the result, whose task reads only that one chunk.

#ifndef TSI_OPS_INDEXING_RUNS_H
#define TSI_OPS_INDEXING_RUNS_H

#include "engine/ops/builder.h"

// `x` has elements, and all `count` indices are valid. Returns NULL if the runs are too small to be
// worth a task each.
tess_array *tsi_runs_take(struct tsi_builder *builder, tess_array *x, const int64_t *list,
                          int64_t count, int axis);

#endif
