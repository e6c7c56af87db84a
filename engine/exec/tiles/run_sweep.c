// SPDX-License-Identifier: Apache-2.0
//
// Folds or stores several values of each tile while it is in the nearest cache. Tiles come in C
// order, in which every accumulator gets its own as it would alone, whichever axes are folded.

#include <string.h>

#include "engine/exec/box.h"
#include "engine/exec/fused/bundle.h"
#include "engine/exec/pipeline/pipeline_step.h"
#include "engine/exec/reductions/folding.h"
#include "engine/exec/threads/share.h"
#include "engine/program/sweep.h"

// One result, as if it were a task by itself.
struct member {
    struct tsi_chunk_op op;
    struct tsi_exec_task task;
    struct tsi_run run;
    struct tsi_tile_fold fold;
    struct tsi_step *step; // whose value it takes
    bool is_direct;        // that step stores straight into the result
};

struct sweep {
    struct tsi_tiling tiling;
    struct tsi_sections sections;
    struct tsi_operand *views;
    struct member *members; // each section works on a copy
};

static tess_status
begin_member(const struct tsi_run *run, const struct tsi_tiling *tiling, int result,
             struct member *member)
{
    tsi_sweep_member(run->op, result, &member->op);
    member->task = *run->task;
    const tess_status status = tsi_bundle_place(run, result, &member->op, &member->task.out);
    if (status != TESS_OK || run->op->tile.taps[result].is_stored) {
        return status;
    }
    member->run = *run;
    member->run.op = &member->op;
    member->run.task = &member->task;
    return tsi_folding_begin(&member->run, tiling, &member->fold);
}

// The first result that stores the value of instruction `value`, or −1.
static int
find_store(const struct tsi_tile *tile, int value)
{
    for (int i = 0; i < tile->tap_count; i++) {
        if (tile->taps[i].value == value && tile->taps[i].is_stored) {
            return i;
        }
    }
    return -1;
}

// The reduction that the pipeline can do by itself, since nothing else needs the last value; or −1.
static int
find_last_fold(const struct tsi_tile *tile)
{
    int found = -1;
    int count = 0;
    for (int i = 0; i < tile->tap_count; i++) {
        if (tile->taps[i].value == tile->instruction_count - 1) {
            found = i;
            count++;
        }
    }
    return count == 1 && !tile->taps[found].is_stored ? found : -1;
}

static tess_status
make_pipeline(struct tsi_run *run, const struct sweep *sweep, struct member *members,
              struct tsi_pipeline *pipeline)
{
    const struct tsi_tile *const tile = &run->op->tile;
    const int folded = find_last_fold(tile);
    const bool is_direct = find_store(tile, tile->instruction_count - 1) >= 0;
    const tess_status status =
        folded >= 0 ? tsi_pipeline_make_folding(run, &members[folded].fold, sweep->views, pipeline)
                    : tsi_pipeline_make(run, &sweep->tiling, sweep->views, is_direct, pipeline);
    if (status != TESS_OK) {
        return status;
    }
    tsi_pipeline_omit_copies(pipeline);
    tsi_pipeline_ready(pipeline);
    tsi_pipeline_find_streams(pipeline, 1);
    for (int i = 0; i < tile->tap_count; i++) {
        struct tsi_step *const step = &pipeline->steps[tile->taps[i].value];
        members[i].step = step;
        members[i].is_direct =
            find_store(tile, tile->taps[i].value) == i &&
            (step->is_direct || (step->is_compiled && !step->is_thin && step->use_count == 0));
    }
    return TESS_OK;
}

// The tiles of a sweep are spans of its chunk. This one begins at element `first`.
static void *
find_place(const struct member *member, int64_t first)
{
    return (unsigned char *)member->task.out + first * member->step->bytes;
}

static void
take_tile(const struct tsi_pipeline *pipeline, struct member *member, const struct tsi_tile_at *at,
          int64_t first)
{
    if (member->op.tile.sink == TSI_SINK_REDUCE) {
        if (&member->fold != pipeline->fold) {
            tsi_tile_fold_take(&member->fold, at, member->step->value);
        }
        return;
    }
    const size_t bytes = (size_t)at->elements * member->step->bytes;
    if (!member->is_direct) {
        memcpy(find_place(member, first), member->step->value, bytes);
    }
}

static tess_status
fold_tiles(struct tsi_run *run, const struct sweep *sweep, int64_t section, struct member *members)
{
    const struct tsi_tiling *const tiling = &sweep->tiling;
    int64_t dense[TESS_NDIM_MAX];
    const int count = run->op->tile.tap_count;
    struct tsi_pipeline pipeline;
    struct tsi_tile_at at;
    tess_status status = make_pipeline(run, sweep, members, &pipeline);
    if (status != TESS_OK) {
        return status;
    }
    tsi_tiling_first(tiling, 0, &at);
    tsi_tiling_limit(tiling, &sweep->sections, section, &at);
    tsi_box_strides(run->op->loop.ndim, run->size, 1, dense);
    do {
        const int64_t first = tsi_tiling_offset(tiling, &at, dense);
        void *out = NULL;
        for (int i = 0; i < count; i++) {
            if (members[i].is_direct) {
                members[i].step->value = find_place(&members[i], first);
                out = members[i].step->is_direct ? find_place(&members[i], first) : out;
            } else if (!run->op->tile.taps[i].is_stored) {
                tsi_partial_follow(&members[i].fold, &at);
            }
        }
        if (pipeline.fold != NULL) {
            tsi_pipeline_fold(&pipeline, &at);
        } else {
            (void)tsi_pipeline_run(&pipeline, &at, out);
        }
        for (int i = 0; i < count; i++) {
            take_tile(&pipeline, &members[i], &at, first);
        }
        status = tsi_run_check(run);
    } while (status == TESS_OK && tsi_tiling_next(tiling, &at));
    return status;
}

static tess_status
fold_section(struct tsi_run *run, void *context, int64_t section)
{
    const struct sweep *const sweep = context;
    const struct tsi_tile *const tile = &run->op->tile;
    void *memory = NULL;
    tess_status status =
        tsi_run_take(run, (size_t)tile->tap_count * sizeof(struct member), &memory);
    struct member *const members = memory;
    for (int i = 0; i < tile->tap_count && status == TESS_OK; i++) {
        members[i] = sweep->members[i];
        status = tile->taps[i].is_stored ? TESS_OK : tsi_tile_fold_detach(run, &members[i].fold);
    }
    return status == TESS_OK ? fold_tiles(run, sweep, section, members) : status;
}

// Threads may take any sections along an axis that no result reduces. They may also take the
// longest sections of the reductions, which are made of whole sections of the others.
static struct tsi_sections
divide(const struct tsi_run *run, const struct sweep *sweep)
{
    const struct tsi_sections *longest = NULL;
    uint32_t reduced = 0;
    for (int i = 0; i < run->op->tile.tap_count; i++) {
        const struct tsi_tile_fold *const fold = &sweep->members[i].fold;
        if (!run->op->tile.taps[i].is_stored) {
            reduced |= fold->axes;
            longest = longest == NULL || fold->sections.count < longest->count ? &fold->sections
                                                                               : longest;
        }
    }
    const struct tsi_sections kept = tsi_share_divide(run, &sweep->tiling, reduced);
    return longest != NULL && longest->count > kept.count ? *longest : kept;
}

static tess_status
fold_chunk(struct tsi_run *run, struct sweep *sweep)
{
    const tess_status status = tsi_pieces_bind(run, &sweep->views);
    if (status != TESS_OK) {
        return status;
    }
    sweep->sections = divide(run, sweep);
    return sweep->sections.count == 1
               ? fold_tiles(run, sweep, 0, sweep->members)
               : tsi_share_run(run, sweep->sections.count, fold_section, sweep);
}

tess_status
tsi_run_sweep(struct tsi_run *run)
{
    const int count = run->op->tile.tap_count;
    const size_t bytes = tsi_chunk_op_bytes(run->op, run->task->chunk);
    const bool has_tiles = run->elements > 0;
    struct sweep sweep;
    void *memory = NULL;
    if (bytes == 0) {
        return TESS_OK;
    }
    if (has_tiles) {
        tsi_tiling_choose(run, &sweep.tiling);
    }
    tess_status status = tsi_run_take(run, (size_t)count * sizeof(struct member), &memory);
    struct member *const members = memory;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = begin_member(run, has_tiles ? &sweep.tiling : NULL, i, &members[i]);
    }
    if (status == TESS_OK && has_tiles) {
        sweep.members = members;
        status = fold_chunk(run, &sweep);
    }
    for (int i = 0; i < count && status == TESS_OK; i++) {
        if (!run->op->tile.taps[i].is_stored) {
            status = tsi_folding_finish(&members[i].run, &members[i].fold);
        }
    }
    return status;
}
