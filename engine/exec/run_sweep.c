// SPDX-License-Identifier: Apache-2.0
//
// Folds each tile several times while it is in the nearest cache. Tiles come in C order, in which
// every accumulator gets its own as it would alone, whichever axes are folded.

#include <string.h>

#include "engine/exec/folding.h"
#include "engine/exec/pipeline_step.h"
#include "engine/program/sweep.h"

// One reduction, as if it were a task by itself.
struct member {
    struct tsi_chunk_op op;
    struct tsi_exec_task task;
    struct tsi_run run;
    struct tsi_tile_fold fold;
};

static tess_status
begin_member(const struct tsi_run *run, const struct tsi_tiling *tiling, int result,
             struct member *member)
{
    void *memory = NULL;
    tsi_sweep_member(run->op, result, &member->op);
    member->task = *run->task;
    member->task.out = (unsigned char *)run->task->out +
                       tsi_chunk_op_result_offset(run->op, result, run->task->chunk);
    member->run = *run;
    member->run.op = &member->op;
    member->run.task = &member->task;
    const tess_status status = tsi_folding_place(&member->run, &memory);
    return status != TESS_OK ? status
                             : tsi_tile_fold_make(&member->run, tiling, memory, &member->fold);
}

static tess_status
fold_tiles(struct tsi_run *run, const struct tsi_tiling *tiling, struct member *members)
{
    const struct tsi_tile *const tile = &run->op->tile;
    struct tsi_operand *views = NULL;
    struct tsi_pipeline pipeline;
    struct tsi_tile_at at;
    tess_status status = tsi_pieces_bind(run, &views);
    if (status == TESS_OK) {
        status = tsi_pipeline_make(run, tiling, views, false, &pipeline);
    }
    if (status != TESS_OK) {
        return status;
    }
    tsi_pipeline_omit_copies(&pipeline);
    tsi_pipeline_ready(&pipeline);
    tsi_pipeline_find_streams(&pipeline, 1);
    tsi_tiling_first(tiling, 0, &at);
    do {
        (void)tsi_pipeline_run(&pipeline, &at, NULL);
        for (int i = 0; i < tile->tap_count; i++) {
            tsi_tile_fold_take(&members[i].fold, &at, pipeline.steps[tile->taps[i].value].value);
        }
        status = tsi_run_check(run);
    } while (status == TESS_OK && tsi_tiling_next(tiling, &at));
    return status;
}

tess_status
tsi_run_sweep(struct tsi_run *run)
{
    const int count = run->op->tile.tap_count;
    const size_t bytes = tsi_chunk_op_bytes(run->op, run->task->chunk);
    const bool has_tiles = run->elements > 0;
    struct tsi_tiling tiling;
    void *memory = NULL;
    if (bytes == 0) {
        return TESS_OK;
    }
    memset(run->task->out, 0, bytes); // what lies between results travels too
    if (has_tiles) {
        tsi_tiling_choose(run, &tiling);
    }
    tess_status status = tsi_run_take(run, (size_t)count * sizeof(struct member), &memory);
    struct member *const members = memory;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = begin_member(run, has_tiles ? &tiling : NULL, i, &members[i]);
    }
    if (status == TESS_OK && has_tiles) {
        status = fold_tiles(run, &tiling, members);
    }
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = tsi_folding_finish(&members[i].run, &members[i].fold);
    }
    return status;
}
