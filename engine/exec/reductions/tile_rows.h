// SPDX-License-Identifier: Apache-2.0
//
// Sums down rows that lie in memory and are longer than a tile, such as a mean over maps. Each
// row may have a weight.

#ifndef TSI_EXEC_TILE_ROWS_H
#define TSI_EXEC_TILE_ROWS_H

#include "engine/exec/inputs/operand.h"
#include "engine/exec/reductions/tile_fold.h"

// Whether the run is such a sum of `views`.
bool tsi_tile_rows_are(const struct tsi_run *run, const struct tsi_tiling *tiling,
                       const struct tsi_operand *views);

// Starts the accumulators of `fold`, and adds the rows of the sweep `at` to them.
tess_status tsi_tile_rows_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                               const struct tsi_operand *views, const struct tsi_tile_at *at);

#endif
