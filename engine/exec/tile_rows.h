// SPDX-License-Identifier: Apache-2.0
//
// Sums down rows that lie in memory and are longer than a tile, such as a mean over maps.

#ifndef TSI_EXEC_TILE_ROWS_H
#define TSI_EXEC_TILE_ROWS_H

#include "engine/exec/operand.h"
#include "engine/exec/tile_fold.h"

// Folds all of the run's chunk if it is such a sum of `views`, and then sets `*is_done`.
tess_status tsi_tile_rows_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                               const struct tsi_operand *views, bool *is_done);

#endif
