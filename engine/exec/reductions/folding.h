// SPDX-License-Identifier: Apache-2.0
//
// The beginning and the end of a chunk's reduction, for sweeps and fused operations.

#ifndef TSI_EXEC_FOLDING_H
#define TSI_EXEC_FOLDING_H

#include "engine/exec/pipeline/pipeline.h"
#include "engine/exec/reductions/partial.h"

// Starts the accumulators, in the output or in scratch, and their sections (partial.h). `tiling` is
// NULL for an empty chunk.
tess_status tsi_folding_begin(struct tsi_run *run, const struct tsi_tiling *tiling,
                              struct tsi_tile_fold *fold);

// Merges the sections, and computes the results if the operation has them.
tess_status tsi_folding_finish(struct tsi_run *run, struct tsi_tile_fold *fold);

#endif
