// SPDX-License-Identifier: Apache-2.0
//
// A sum down random numbers does not care how high its tiles are, since each accumulator takes its
// elements one after the other. So a kernel that makes several rows at once, and adds them before
// they leave the registers, does the tiles' work.
//
// It takes chunks whose folded axes are one span of rows, and whose kept axes are consecutive
// elements of each. That is any cut of a matrix, folded along its first axis.

#include "engine/exec/reductions/tile_drawn.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/exec/threads/share.h"

// Rows of one call, so that a task that is not wanted any more ends soon.
#define ROWS 128
// Strips of columns begin at multiples of this.
#define STRIP_UNIT 128

// The environment can switch these kernels off, to measure what they gain.
static bool
is_enabled(void)
{
    enum { UNKNOWN, OFF, ON };
    static atomic_int state;
    if (state == UNKNOWN) {
        const char *const text = getenv("TESSERA_FOLD_DRAWN");
        state = text != NULL && strcmp(text, "off") == 0 ? OFF : ON;
    }
    return state == ON;
}

// The one source of the program; NULL if there is more to it, or if no kernel adds its numbers.
static const struct tsi_tile_source *
find_source(const struct tsi_run *run)
{
    const struct tsi_tile *const tile = &run->op->tile;
    const struct tsi_tile_reduce *const reduce = &tile->reduce;
    if (tile->instruction_count != 1 || tile->instructions[0].code != TSI_TILE_SOURCE ||
        tile->instructions[0].dtype != TESS_F64 || reduce->dtype != TESS_F64 ||
        (reduce->reduction != TSI_REDUCE_SUM && reduce->reduction != TSI_REDUCE_MEAN)) {
        return NULL;
    }
    const struct tsi_tile_source *const source = &tile->sources[tile->instructions[0].operand];
    return run->kernel->drawn[source->source] != NULL ? source : NULL;
}

static bool
is_folded(const struct tsi_tile_fold *fold, const struct tsi_tiling *whole, int axis)
{
    return (fold->axes >> whole->axis[axis] & 1) != 0;
}

// The chunk as one tile.
static void
take_whole(const struct tsi_tiling *tiling, struct tsi_tiling *whole)
{
    *whole = *tiling;
    whole->box_ndim = tiling->ndim;
    for (int i = 0; i < tiling->ndim; i++) {
        whole->box[i] = i;
        whole->block[i] = tiling->size[i];
    }
}

// The step of the source from row to row; false if the chunk does not consist of such rows.
static bool
find_rows(const struct tsi_tile_fold *fold, const struct tsi_tile_source *source, int64_t *step)
{
    struct tsi_tiling whole;
    struct tsi_reach reach;
    take_whole(fold->tiling, &whole);
    tsi_reach_make(&whole, source->step, fold->axes, &reach);
    *step = reach.ndim == 2 ? reach.step[0] : 0;
    return reach.ndim == 2 && reach.step[1] == 1 && is_folded(fold, &whole, reach.first[0]) &&
           !is_folded(fold, &whole, reach.first[1]);
}

// Few columns are folded in another order (tile_fold.c).
bool
tsi_tile_drawn_is(const struct tsi_run *run, const struct tsi_tile_fold *fold)
{
    const struct tsi_tile_source *const source = find_source(run);
    int64_t step = 0;
    return source != NULL && is_enabled() && find_rows(fold, source, &step) &&
           fold->accumulators > TSI_TILE_THIN_MAX &&
           (fold->partials == NULL || fold->sections.axis == 0);
}

struct strips {
    const struct tsi_tile_fold *fold;
    const struct tsi_tile_source *source;
    int64_t first; // index of the source
    int64_t row_step;
    int64_t rows;
    int64_t count;
};

static tess_status
fold_strip(struct tsi_run *run, void *context, int64_t index)
{
    const struct strips *const strips = context;
    const int64_t columns = strips->fold->accumulators;
    const int64_t end = tsi_team_border(columns, STRIP_UNIT, index + 1, strips->count);
    for (int64_t j = tsi_team_border(columns, STRIP_UNIT, index, strips->count); j < end;
         j += TSI_KERNEL_DRAWN_COLUMNS) {
        for (int64_t i = 0; i < strips->rows; i += ROWS) {
            const tess_status status = tsi_run_check(run);
            if (status != TESS_OK) {
                return status;
            }
            run->kernel->drawn[strips->source->source](
                tsi_number_smaller(ROWS, strips->rows - i),
                tsi_number_smaller(TSI_KERNEL_DRAWN_COLUMNS, end - j),
                strips->first + i * strips->row_step + j, strips->row_step, &strips->source->params,
                (double *)strips->fold->planes[0] + j);
        }
    }
    return TESS_OK;
}

tess_status
tsi_tile_drawn_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                    const struct tsi_tile_at *at)
{
    const struct tsi_tile *const tile = &run->op->tile;
    const struct tsi_tile_source *const source = &tile->sources[tile->instructions[0].operand];
    const int64_t sections = fold->partials != NULL ? fold->sections.count : 1;
    struct strips strips = {
        .fold = fold,
        .source = source,
        .first = source->first + tsi_tiling_offset(fold->tiling, at, source->step),
        .rows = run->elements / fold->accumulators / fold->tiling->size[0] *
                (at->end[0] - at->first[0]),
        .count = tsi_number_smaller(tsi_number_larger(tsi_share_strips(run) / sections, 1),
                                    (fold->accumulators - 1) / STRIP_UNIT + 1)};
    (void)find_rows(fold, source, &strips.row_step);
    for (int i = 0; i < run->op->loop.ndim; i++) {
        strips.first += source->step[i] * run->start[i];
    }
    return tsi_share_run(run, strips.count, fold_strip, &strips);
}
