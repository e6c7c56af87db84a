// SPDX-License-Identifier: Apache-2.0
//
// The reduction of one chunk on its way: what is folded so far, and what it takes to go on.

#ifndef TSI_EXEC_FOLDING_H
#define TSI_EXEC_FOLDING_H

#include "engine/exec/pipeline.h"

struct tsi_folding {
    struct tsi_run *run;
    tess_status status; // not TESS_OK: nothing more is folded
    bool is_over;       // nothing is left to be folded tile by tile
    bool is_banded;     // there are accumulators for one tile alone
    struct tsi_tiling tiling;
    struct tsi_tile_at at;
    struct tsi_tile_fold fold;
    struct tsi_pipeline pipeline;
};

// What a sweep needs of these too: where the accumulators of a reduction lie, in its output or in
// scratch, and their way from there to results.
tess_status tsi_folding_place(struct tsi_run *run, void **memory);
tess_status tsi_folding_finish(struct tsi_run *run, const struct tsi_tile_fold *fold);

#endif
