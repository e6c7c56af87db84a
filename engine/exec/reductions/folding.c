// SPDX-License-Identifier: Apache-2.0
//
// Tiles may be folded in any order in which each accumulator gets its elements as in a whole sweep.
//
// A sweep takes all tiles of the same accumulators, a *band*, before the next. Where a task has
// many results, each band is started and finished by itself, in the first cache: a sum of few long
// rows would else go through memory three times.

#include "engine/exec/reductions/folding.h"

#include <string.h>

#include "engine/base/threshold.h"
#include "engine/exec/inputs/pieces.h"
#include "engine/exec/reductions/tile_drawn.h"
#include "engine/exec/reductions/tile_rows.h"
#include "engine/exec/threads/share.h"

enum { BANDED_RESULTS_MIN = 1 << 16, BAND_MIN = 64 };

enum method { BY_TILES, BY_BANDS, BY_ROWS, AS_DRAWN };

// Each section works on a copy of this.
struct folding {
    struct tsi_run *run;
    const struct tsi_operand *views;
    enum method method;
    struct tsi_sections sections;
    struct tsi_tiling tiling;
    struct tsi_tile_at at;
    struct tsi_tile_fold fold;
    struct tsi_pipeline pipeline;
};

// The results that a tile of `count` indices goes into; 0 if they are not consecutive.
static int64_t
count_band(const struct folding *folding, const int64_t *count)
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
is_for_bands(const struct folding *folding)
{
    const struct tsi_chunk_op *const op = folding->run->op;
    const struct tsi_tile_reduce *const reduce = &op->tile.reduce;
    return reduce->finish && op->input_count > 0 &&
           tsi_tile_fold_count(folding->run) >= tsi_threshold(BANDED_RESULTS_MIN) &&
           count_band(folding, folding->tiling.block) >= BAND_MIN &&
           tsi_reduction_result_dtype((enum tsi_reduction)reduce->reduction,
                                      (tess_dtype)reduce->dtype) == (tess_dtype)op->dtype;
}

// Every tile finds its accumulators at the start of the planes.
static tess_status
place_band(struct folding *folding)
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
goes_in_order(const struct folding *folding)
{
    enum { CACHED_BYTES_MAX = 384 << 10 };
    size_t bytes = 0;
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        bytes += folding->fold.plane_bytes[i] * (size_t)folding->fold.accumulators;
    }
    return folding->method != BY_BANDS && folding->run->op->input_count > 0 &&
           bytes <= (size_t)tsi_threshold(CACHED_BYTES_MAX);
}

static tess_status
make_pipeline(struct folding *folding)
{
    const tess_status status =
        tsi_pipeline_make_folding(folding->run, &folding->fold, folding->views, &folding->pipeline);
    if (status != TESS_OK) {
        return status;
    }
    tsi_pipeline_ready(&folding->pipeline);
    if (!folding->pipeline.is_stream) {
        // A tile with an accumulator for each element gives its fold twice as much to read.
        const bool is_one_row =
            count_band(folding, folding->tiling.block) == folding->tiling.elements;
        tsi_pipeline_find_streams(&folding->pipeline, is_one_row ? 2 : 1);
    }
    return TESS_OK;
}

static tess_status
place_accumulators(struct tsi_run *run, void **memory)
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

tess_status
tsi_folding_begin(struct tsi_run *run, const struct tsi_tiling *tiling, struct tsi_tile_fold *fold)
{
    void *memory = NULL;
    tess_status status = place_accumulators(run, &memory);
    status = status == TESS_OK ? tsi_tile_fold_make(run, tiling, memory, fold) : status;
    return status == TESS_OK ? tsi_partial_begin(run, fold, memory) : status;
}

// Chooses the method. Bands and rows start their accumulators when they come to them.
static tess_status
begin(struct folding *folding)
{
    struct tsi_run *const run = folding->run;
    struct tsi_tile_fold *const fold = &folding->fold;
    tsi_tiling_choose(run, &folding->tiling);
    if (is_for_bands(folding)) {
        folding->method = BY_BANDS;
        return tsi_tile_fold_make(run, &folding->tiling, NULL, fold);
    }
    if (tsi_tile_rows_are(run, &folding->tiling, folding->views)) {
        folding->method = BY_ROWS;
        tess_status status = tsi_tile_fold_make(run, &folding->tiling, NULL, fold);
        status = status == TESS_OK ? place_accumulators(run, &fold->planes[0]) : status;
        return status == TESS_OK ? tsi_partial_begin(run, fold, fold->planes[0]) : status;
    }
    const tess_status status = tsi_folding_begin(run, &folding->tiling, fold);
    folding->method = status == TESS_OK && tsi_tile_drawn_is(run, fold) ? AS_DRAWN : BY_TILES;
    return status;
}

// Without partial reductions, any division of the results gives the same bits.
static struct tsi_sections
divide(const struct folding *folding)
{
    const struct tsi_tile_fold *const fold = &folding->fold;
    if (fold->partials != NULL) {
        return fold->sections;
    }
    return folding->method == BY_ROWS || folding->method == AS_DRAWN
               ? (struct tsi_sections){.count = 1}
               : tsi_share_divide(folding->run, &folding->tiling, fold->axes);
}

static int64_t
count_tiles_of_band(const struct folding *folding)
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

static tess_status
sweep_bands(struct folding *folding)
{
    const struct tsi_chunk_op *const op = folding->run->op;
    const struct tsi_tile_fold *const fold = &folding->fold;
    const int64_t tiles = count_tiles_of_band(folding);
    const int64_t bytes = (int64_t)tess_dtype_bytes((tess_dtype)op->dtype);
    int64_t step[TESS_NDIM_MAX];
    memcpy(step, fold->acc_step, sizeof step);
    tess_status status = place_band(folding);
    status = status == TESS_OK ? make_pipeline(folding) : status;
    for (bool goes_on = true; goes_on && status == TESS_OK;) {
        const int64_t band = count_band(folding, folding->at.count);
        unsigned char *const out = (unsigned char *)folding->run->task->out +
                                   tsi_tiling_offset(&folding->tiling, &folding->at, step) * bytes;
        fold->kernel->start(band, fold->planes);
        for (int64_t i = 0; i < tiles && status == TESS_OK; i++) {
            tsi_pipeline_fold(&folding->pipeline, &folding->at);
            goes_on = tsi_tiling_next(&folding->tiling, &folding->at);
            status = tsi_run_check(folding->run);
        }
        fold->kernel->finish(band, out, (const void *const *)fold->planes, op->tile.reduce.folded,
                             op->tile.reduce.ddof);
    }
    return status;
}

static tess_status
sweep_tiles(struct folding *folding)
{
    tess_status status = make_pipeline(folding);
    for (bool goes_on = true; goes_on && status == TESS_OK;) {
        status = tsi_run_check(folding->run);
        if (status == TESS_OK) {
            tsi_pipeline_fold(&folding->pipeline, &folding->at);
            goes_on = tsi_tiling_next(&folding->tiling, &folding->at);
        }
    }
    return status;
}

static tess_status
sweep(struct folding *folding, int64_t section)
{
    tsi_tiling_first(&folding->tiling, goes_in_order(folding) ? 0 : folding->fold.axes,
                     &folding->at);
    tsi_tiling_limit(&folding->tiling, &folding->sections, section, &folding->at);
    switch (folding->method) {
    case BY_BANDS:
        return sweep_bands(folding);
    case BY_ROWS:
        return tsi_tile_rows_fold(folding->run, &folding->fold, folding->views, &folding->at);
    case AS_DRAWN:
        return tsi_tile_drawn_fold(folding->run, &folding->fold, &folding->at);
    default:
        return sweep_tiles(folding);
    }
}

static tess_status
sweep_section(struct tsi_run *run, void *context, int64_t section)
{
    struct folding folding = *(const struct folding *)context;
    folding.run = run;
    tsi_partial_select(&folding.fold, section);
    const tess_status status = tsi_tile_fold_detach(run, &folding.fold);
    return status == TESS_OK ? sweep(&folding, section) : status;
}

tess_status
tsi_folding_finish(struct tsi_run *run, struct tsi_tile_fold *fold)
{
    tsi_partial_merge(fold);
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
    struct folding folding;
    folding.run = run;
    folding.views = views;
    folding.method = BY_TILES;
    tess_status status =
        run->elements > 0 ? begin(&folding) : tsi_folding_begin(run, NULL, &folding.fold);
    if (status == TESS_OK && run->elements > 0) {
        folding.sections = divide(&folding);
        status = folding.sections.count == 1
                     ? sweep(&folding, 0)
                     : tsi_share_run(run, folding.sections.count, sweep_section, &folding);
    }
    return status != TESS_OK || folding.method == BY_BANDS ? status
                                                           : tsi_folding_finish(run, &folding.fold);
}

tess_status
tsi_run_reduce(struct tsi_run *run)
{
    struct tsi_operand *views = NULL;
    const tess_status status = run->elements > 0 ? tsi_pieces_bind(run, &views) : TESS_OK;
    return status == TESS_OK ? tsi_run_reduce_views(run, views) : status;
}
