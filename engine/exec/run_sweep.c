// SPDX-License-Identifier: Apache-2.0
//
// Folds or stores several values of each tile while it is in the nearest cache. Tiles come in C
// order, in which every accumulator gets its own as it would alone, whichever axes are folded.

#include <string.h>

#include "engine/exec/folding.h"
#include "engine/exec/pipeline_step.h"
#include "engine/program/sweep.h"

// One result, as if it were a task by itself.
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
    // The padding of a result travels too, so it is cleared.
    const bool is_stored = run->op->tile.taps[result].is_stored;
    unsigned char *const end = (unsigned char *)run->task->out +
                               tsi_chunk_op_result_offset(run->op, result + 1, run->task->chunk);
    unsigned char *const rest = (unsigned char *)member->task.out +
                                (is_stored ? tsi_chunk_op_bytes(&member->op, run->task->chunk) : 0);
    memset(rest, 0, (size_t)(end - rest));
    if (is_stored) {
        return TESS_OK;
    }
    member->run = *run;
    member->run.op = &member->op;
    member->run.task = &member->task;
    const tess_status status = tsi_folding_place(&member->run, &memory);
    return status != TESS_OK ? status
                             : tsi_tile_fold_make(&member->run, tiling, memory, &member->fold);
}

// The tiles of a sweep are consecutive spans of its chunk.
static void
take_tile(struct member *member, const struct tsi_tile_at *at, const void *elements)
{
    if (member->op.tile.sink == TSI_SINK_REDUCE) {
        tsi_tile_fold_take(&member->fold, at, elements);
        return;
    }
    const size_t bytes = (size_t)at->elements * tess_dtype_bytes((tess_dtype)member->op.dtype);
    memcpy(member->task.out, elements, bytes);
    member->task.out = (unsigned char *)member->task.out + bytes;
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
            take_tile(&members[i], &at, pipeline.steps[tile->taps[i].value].value);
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
        if (!run->op->tile.taps[i].is_stored) {
            status = tsi_folding_finish(&members[i].run, &members[i].fold);
        }
    }
    return status;
}
