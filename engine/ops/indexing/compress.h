// SPDX-License-Identifier: Apache-2.0
//
// Selections of selections.

#ifndef TSI_OPS_INDEXING_COMPRESS_H
#define TSI_OPS_INDEXING_COMPRESS_H

#include "engine/graph/node.h"

// Whether tess_compress() needs no count for these arguments, which are not checked yet. That
// requires that `x` and `mask` were selected by the same mask, which is then merged with `mask`.
bool tsi_compress_may_merge(const tess_array *x, const tess_array *mask, int axis);

#endif
