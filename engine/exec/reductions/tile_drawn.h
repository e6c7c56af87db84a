// SPDX-License-Identifier: Apache-2.0
//
// Sums of random numbers that have no tiles.

#ifndef TSI_EXEC_TILE_DRAWN_H
#define TSI_EXEC_TILE_DRAWN_H

#include "engine/exec/reductions/tile_fold.h"

// Whether the run's program is a sum or mean down random numbers and nothing else.
bool tsi_tile_drawn_is(const struct tsi_run *run, const struct tsi_tile_fold *fold);

// Folds the rows of the sweep `at` of such a run. The bits are those of the tiles.
tess_status tsi_tile_drawn_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                                const struct tsi_tile_at *at);

#endif
