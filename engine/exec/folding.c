// SPDX-License-Identifier: Apache-2.0
//
// Tiles may be folded in any order in which each accumulator gets its elements as in a whole sweep.
//
// A sweep takes all tiles of the same accumulators, a *band*, before the next. Where a task has
// many results, each band is started and finished by itself, in the first cache: a sum of few long
// rows would else go through memory three times.

#include "engine/exec/folding.h"

#include <string.h>

#include "engine/exec/pieces.h"
#include "engine/exec/tile_drawn.h"
#include "engine/exec/tile_rows.h"

enum { BANDED_RESULTS_MIN = 1 << 16, BAND_MIN = 64 };

// The results that a tile of `count` indices goes into; 0 if they are not consecutive.
static int64_t
count_band(const struct tsi_folding *folding, const int64_t *count)
{
    const struct tsi_tiling *const tiling = &folding->tiling;
    int64_t band = 1;
    for (int i = 0; i < tiling->ndim; i++) {
        if ((folding->run->op->tile.reduce.axes >> tiling->axis[i] & 1) == 0) {
            band *= band > 1 && count[i] < tiling->size[i] ? 0 : count[i];
        }
    }
    return band;
}

// Random numbers alone are folded in another order.
static bool
is_for_bands(const struct tsi_folding *folding)
{
    const struct tsi_chunk_op *const op = folding->run->op;
    const struct tsi_tile_reduce *const reduce = &op->tile.reduce;
    return reduce->finish && op->input_count > 0 &&
           tsi_tile_fold_count(folding->run) >= BANDED_RESULTS_MIN &&
           count_band(folding, folding->tiling.block) >= BAND_MIN &&
           tsi_reduction_result_dtype((enum tsi_reduction)reduce->reduction,
                                      (tess_dtype)reduce->dtype) == (tess_dtype)op->dtype;
}

// Every tile finds its accumulators at the start of the planes.
static tess_status
place_band(struct tsi_folding *folding)
{
    const struct tsi_tile_reduce *const reduce = &folding->run->op->tile.reduce;
    const struct tsi_acc_layout layout =
        tsi_acc_layout((enum tsi_reduction)reduce->reduction, (tess_dtype)reduce->dtype);
    const int64_t band = count_band(folding, folding->tiling.block);
    void *memory = NULL;
    const tess_status status =
        tsi_run_take(folding->run, tsi_acc_offset(&layout, layout.planes, band), &memory);
    if (status == TESS_OK) {
        tsi_run_planes(&layout, band, memory, folding->fold.planes);
        memset(folding->fold.acc_step, 0, sizeof folding->fold.acc_step);
    }
    return status;
}

// Inputs are read fastest in their own order, which is possible if all accumulators stay in the
// second cache meanwhile.
static bool
goes_in_order(const struct tsi_folding *folding)
{
    enum { CACHED_BYTES_MAX = 384 << 10 };
    size_t bytes = 0;
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        bytes += folding->fold.plane_bytes[i] * (size_t)folding->fold.accumulators;
    }
    return !folding->is_banded && folding->run->op->input_count > 0 && bytes <= CACHED_BYTES_MAX;
}

static tess_status
begin_tiles(struct tsi_folding *folding, const struct tsi_operand *views, void *memory)
{
    struct tsi_run *const run = folding->run;
    tess_status status;
    if (!folding->is_banded && tsi_tile_rows_are(run, &folding->tiling, views)) {
        folding->is_over = true;
        status = tsi_tile_fold_make(run, &folding->tiling, NULL, &folding->fold);
        return status == TESS_OK ? tsi_tile_rows_fold(run, &folding->fold, views, memory) : status;
    }
    status = tsi_tile_fold_make(run, &folding->tiling, memory, &folding->fold);
    if (status == TESS_OK) {
        status = folding->is_banded ? place_band(folding)
                                    : tsi_tile_drawn_fold(run, &folding->fold, &folding->is_over);
    }
    if (status == TESS_OK && !folding->is_over) {
        status = tsi_pipeline_make_folding(run, &folding->fold, views, &folding->pipeline);
    }
    if (status != TESS_OK || folding->is_over) {
        return status;
    }
    tsi_pipeline_ready(&folding->pipeline);
    if (!folding->pipeline.is_stream) {
        // A tile with an accumulator for each element gives its fold twice as much to read.
        const bool is_one_row =
            count_band(folding, folding->tiling.block) == folding->tiling.elements;
        tsi_pipeline_find_streams(&folding->pipeline, is_one_row ? 2 : 1);
    }
    tsi_tiling_first(&folding->tiling, goes_in_order(folding) ? 0 : run->op->tile.reduce.axes,
                     &folding->at);
    return TESS_OK;
}

tess_status
tsi_folding_place(struct tsi_run *run, void **memory)
{
    const struct tsi_tile_reduce *const reduce = &run->op->tile.reduce;
    if (!reduce->finish) {
        *memory = run->task->out;
        return TESS_OK;
    }
    const struct tsi_acc_layout layout =
        tsi_acc_layout((enum tsi_reduction)reduce->reduction, (tess_dtype)reduce->dtype);
    return tsi_run_take(run, tsi_acc_offset(&layout, layout.planes, tsi_tile_fold_count(run)),
                        memory);
}

static void
begin(struct tsi_folding *folding, struct tsi_run *run, const struct tsi_operand *views)
{
    void *memory = NULL;
    folding->run = run;
    folding->is_over = run->elements == 0;
    if (!folding->is_over) {
        tsi_tiling_choose(run, &folding->tiling);
    }
    folding->is_banded = !folding->is_over && is_for_bands(folding);
    folding->status = folding->is_banded ? TESS_OK : tsi_folding_place(run, &memory);
    if (folding->status == TESS_OK) {
        folding->status = folding->is_over ? tsi_tile_fold_make(run, NULL, memory, &folding->fold)
                                           : begin_tiles(folding, views, memory);
    }
}

static int64_t
count_tiles_of_band(const struct tsi_folding *folding)
{
    const struct tsi_tiling *const tiling = &folding->tiling;
    int64_t tiles = 1;
    for (int i = 0; i < tiling->ndim; i++) {
        if ((folding->fold.axes >> tiling->axis[i] & 1) != 0) {
            tiles *= (tiling->size[i] + tiling->block[i] - 1) / tiling->block[i];
        }
    }
    return tiles;
}

static void
sweep_bands(struct tsi_folding *folding)
{
    const struct tsi_chunk_op *const op = folding->run->op;
    const struct tsi_tile_fold *const fold = &folding->fold;
    const int64_t tiles = count_tiles_of_band(folding);
    unsigned char *out = folding->run->task->out;
    for (bool goes_on = true; goes_on;) {
        const int64_t band = count_band(folding, folding->at.count);
        fold->kernel->start(band, fold->planes);
        for (int64_t i = 0; i < tiles; i++) {
            folding->status = tsi_run_check(folding->run);
            if (folding->status != TESS_OK) {
                return;
            }
            tsi_pipeline_fold(&folding->pipeline, &folding->at);
            goes_on = tsi_tiling_next(&folding->tiling, &folding->at);
        }
        fold->kernel->finish(band, out, (const void *const *)fold->planes, op->tile.reduce.folded,
                             op->tile.reduce.ddof);
        out += (size_t)band * tess_dtype_bytes((tess_dtype)op->dtype);
    }
}

static void
sweep(struct tsi_folding *folding)
{
    if (folding->status != TESS_OK || folding->is_over) {
        return;
    }
    if (folding->is_banded) {
        sweep_bands(folding);
        return;
    }
    do {
        folding->status = tsi_run_check(folding->run);
        if (folding->status != TESS_OK) {
            return;
        }
        tsi_pipeline_fold(&folding->pipeline, &folding->at);
    } while (tsi_tiling_next(&folding->tiling, &folding->at));
}

tess_status
tsi_folding_finish(struct tsi_run *run, const struct tsi_tile_fold *fold)
{
    const struct tsi_tile_reduce *const reduce = &run->op->tile.reduce;
    const struct tsi_run_results results = {(enum tsi_reduction)reduce->reduction,
                                            (tess_dtype)reduce->dtype, reduce->folded,
                                            reduce->ddof};
    return reduce->finish ? tsi_run_finish(run, &results, fold->accumulators, fold->planes)
                          : TESS_OK;
}

tess_status
tsi_run_reduce_views(struct tsi_run *run, const struct tsi_operand *views)
{
    struct tsi_folding folding;
    begin(&folding, run, views);
    sweep(&folding);
    return folding.status != TESS_OK || folding.is_banded ? folding.status
                                                          : tsi_folding_finish(run, &folding.fold);
}

tess_status
tsi_run_reduce(struct tsi_run *run)
{
    struct tsi_operand *views = NULL;
    const tess_status status = run->elements > 0 ? tsi_pieces_bind(run, &views) : TESS_OK;
    return status == TESS_OK ? tsi_run_reduce_views(run, views) : status;
}
