// SPDX-License-Identifier: Apache-2.0
//
// Partial reductions within one chunk. A large chunk is divided into sections, each of which is
// reduced into accumulators of its own, and these are merged in order. The sections depend only on
// the program, so the bits are the same whether or not threads share them.

#ifndef TSI_EXEC_PARTIAL_H
#define TSI_EXEC_PARTIAL_H

#include "engine/exec/reductions/tile_fold.h"

// Sets `fold->sections`, which threads may reduce at the same time, and starts their accumulators.
// Those of the whole chunk are in `memory`. All reductions with the same tiling get sections along
// the same axis, and their lengths differ by powers of two.
tess_status tsi_partial_begin(struct tsi_run *run, struct tsi_tile_fold *fold, void *memory);

// Points `fold->planes` to the accumulators of a section.
void tsi_partial_select(struct tsi_tile_fold *fold, int64_t section);

// The same for the section of a tile.
static inline void
tsi_partial_follow(struct tsi_tile_fold *fold, const struct tsi_tile_at *at)
{
    if (fold->partials != NULL) {
        tsi_partial_select(fold, at->at[fold->sections.axis] / fold->sections.length);
    }
}

// Merges all sections into the accumulators of the whole chunk, and selects those.
void tsi_partial_merge(struct tsi_tile_fold *fold);

#endif
