// SPDX-License-Identifier: Apache-2.0
//
// Joins: the calls that tess_concatenate() makes. Each chunk of a join is a chunk of one input.

#ifndef TSI_OPTIMIZE_JOIN_CALLS_H
#define TSI_OPTIMIZE_JOIN_CALLS_H

#include "engine/optimize/rewrite.h"

// The axis along which `x` joins its inputs, or −1 if it is no join or is persisted.
int tsi_join_calls_axis(struct tsi_rewrite *rewrite, const struct tess_array *x);

// Joins `count` > 0 arrays that have elements along `axis`, by a balanced tree of calls. `cut` is
// the chunking of the result along that axis. The list is overwritten.
struct tess_array *tsi_join_calls_make(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                       struct tess_array **arrays, int64_t count, int axis,
                                       const struct tsi_axis *cut);

// The same for `count` > 0 consecutive slices of `whole` along `axis`, the first of which begins
// at `start`. The chunks of the result end at least where those of `whole` do.
struct tess_array *tsi_join_calls_slices(struct tsi_rewrite *rewrite,
                                         const struct tess_array *whole, struct tess_array **slices,
                                         int64_t count, int axis, int64_t start);

#endif
