// SPDX-License-Identifier: Apache-2.0
//
// Runs a tile program over its loop chunk and gives its tiles to the sink. Reductions are in
// folding.c.
//
// A program that only moves elements, such as a rechunk, a slice or a transpose, has no tiles: each
// source chunk's part is copied to its place in the output at once.

#include "engine/base/threshold.h"
#include "engine/exec/box.h"
#include "engine/exec/inputs/files.h"
#include "engine/exec/inputs/pieces.h"
#include "engine/exec/pipeline/pipeline.h"
#include "engine/exec/threads/share.h"
#include "engine/exec/tiles/nontemporal.h"
#include "engine/exec/tiles/tile_whole.h"
#include "engine/storage/npy/npy.h"

// An array of up to so many elements probably stays in the second-level cache.
enum { CACHED_ELEMENTS_MAX = 1 << 16 };

static bool
is_load(const struct tsi_chunk_op *op)
{
    return op->tile.instruction_count == 1 && op->input_count == 1 &&
           op->tile.instructions[0].code == TSI_TILE_LOAD;
}

bool
tsi_run_is_only_load(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_STORE && is_load(op);
}

struct store {
    const struct tsi_operand *views;
    unsigned char *out;
    const int64_t *stride;
    size_t bytes; // of an element
    bool is_output;
    bool is_cached;
    struct tsi_tiling tiling;
    struct tsi_reach reach;
    struct tsi_sections sections;
};

// Tiles that are spans of the output are made where they go, or on their way to memory by
// non-temporal stores.
static tess_status
store_spans(struct tsi_run *run, const struct store *store, struct tsi_pipeline *pipeline,
            struct tsi_tile_at *at)
{
    struct tsi_nontemporal stores = {0};
    tess_status status = store->is_output ? tsi_nontemporal_open(run, &stores) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    do {
        status = tsi_run_check(run);
        if (status != TESS_OK) {
            return status;
        }
        unsigned char *const to = store->out + tsi_tiling_offset(&store->tiling, at, store->stride);
        tsi_pipeline_run(pipeline, at,
                         tsi_nontemporal_place(&stores, to, (size_t)at->elements * store->bytes));
    } while (tsi_tiling_next(&store->tiling, at));
    tsi_nontemporal_close(&stores);
    return TESS_OK;
}

// Tiles that are several spans of the output are made in a register.
static tess_status
store_boxes(struct tsi_run *run, const struct store *store, struct tsi_pipeline *pipeline,
            struct tsi_tile_at *at)
{
    const struct tsi_tiling *const tiling = &store->tiling;
    const struct tsi_reach *const reach = &store->reach;
    do {
        int64_t size[TESS_NDIM_MAX];
        int64_t step[TESS_NDIM_MAX];
        const tess_status status = tsi_run_check(run);
        if (status != TESS_OK) {
            return status;
        }
        for (int i = 0; i < reach->ndim; i++) {
            size[i] = tsi_reach_size(tiling, reach, at, i);
        }
        tsi_box_strides(reach->ndim, size, store->bytes, step);
        tsi_box_copy(reach->ndim, size, store->bytes,
                     store->out + tsi_tiling_offset(tiling, at, store->stride), reach->step,
                     tsi_pipeline_run(pipeline, at, NULL), step);
    } while (tsi_tiling_next(tiling, at));
    return TESS_OK;
}

static tess_status
store_section(struct tsi_run *run, void *context, int64_t section)
{
    const struct store *const store = context;
    const struct tsi_reach *const reach = &store->reach;
    const bool is_span =
        reach->ndim == 0 || (reach->ndim == 1 && reach->step[0] == (int64_t)store->bytes);
    struct tsi_pipeline pipeline;
    struct tsi_tile_at at;
    const tess_status status =
        tsi_pipeline_make(run, &store->tiling, store->views, is_span, &pipeline);
    if (status != TESS_OK) {
        return status;
    }
    tsi_pipeline_ready(&pipeline);
    pipeline.is_cached = store->is_cached;
    if (!store->is_cached) {
        tsi_pipeline_find_streams(&pipeline, 0);
    }
    tsi_tiling_first(&store->tiling, 0, &at);
    tsi_tiling_limit(&store->tiling, &store->sections, section, &at);
    return is_span ? store_spans(run, store, &pipeline, &at)
                   : store_boxes(run, store, &pipeline, &at);
}

tess_status
tsi_run_store_views(struct tsi_run *run, const struct tsi_operand *views, void *out,
                    const int64_t *strides, bool is_output)
{
    struct store store;
    int64_t dense[TESS_NDIM_MAX];
    const struct tsi_tile *const tile = &run->op->tile;
    const int64_t steps = is_output ? tsi_share_steps(run) : 1;
    store.views = views;
    store.out = out;
    store.bytes = tess_dtype_bytes(tsi_pipeline_dtype(tile, tile->instruction_count - 1));
    tsi_box_strides(run->op->loop.ndim, run->size, store.bytes, dense);
    store.stride = strides != NULL ? strides : dense;
    store.is_output = is_output;
    store.is_cached =
        !is_output || tsi_grid_element_count(&run->op->loop) <= tsi_threshold(CACHED_ELEMENTS_MAX);
    if (store.is_cached || !tsi_nontemporal_pays(run->op)) {
        bool is_done = false;
        const tess_status status =
            tsi_tile_whole_store(run, views, out, store.stride, store.is_cached, steps, &is_done);
        if (is_done) {
            return status;
        }
    }
    tsi_tiling_choose(run, &store.tiling);
    if (strides != NULL) {
        tsi_tiling_part_rows(&store.tiling);
    }
    tsi_reach_make(&store.tiling, store.stride, 0, &store.reach);
    store.sections = tsi_tiling_divide(&store.tiling, 0, steps);
    return tsi_share_run(run, store.sections.count, store_section, &store);
}

// Whether the chunk is a span of elements of one source and fits in a tile.
static bool
is_short_source(const struct tsi_run *run)
{
    const struct tsi_tile *const tile = &run->op->tile;
    return tile->instruction_count == 1 && tile->instructions[0].code == TSI_TILE_SOURCE &&
           run->op->loop.ndim == 1 && run->elements <= TSI_TILE_ELEMENTS;
}

// Makes such a chunk without a pipeline, which would take longer than a few elements do.
static tess_status
store_source(struct tsi_run *run, void *out)
{
    const struct tsi_tile_instruction *const instruction = &run->op->tile.instructions[0];
    const struct tsi_tile_source *const source = &run->op->tile.sources[instruction->operand];
    tsi_kernel_source *const make = run->kernel->source[source->source][instruction->dtype];
    if (make == NULL) {
        return tsi_run_internal(run, "there is no such kernel");
    }
    const tess_status status = tsi_run_check(run);
    if (status == TESS_OK) {
        const int64_t first = source->first + source->step[0] * run->start[0];
        make(run->elements, out, (struct tsi_kernel_index){first, source->step[0]},
             &source->params);
    }
    return status;
}

// The boxes of the only input that has a part of the chunk, if the program only joins; else NULL.
static const struct tsi_pieces *
find_lone_input(const struct tsi_run *run, const struct tsi_operand *views)
{
    const struct tsi_tile *const tile = &run->op->tile;
    const struct tsi_pieces *lone = NULL;
    if (tile->instruction_count != 1 || tile->instructions[0].code != TSI_TILE_JOIN) {
        return NULL;
    }
    for (int i = 0; i < tile->instructions[0].from; i++) {
        const struct tsi_pieces *const pieces = views[tile->instructions[0].operand + i].pieces;
        if (pieces != NULL && lone != NULL) {
            return NULL;
        }
        lone = pieces != NULL ? pieces : lone;
    }
    return lone;
}

// Stores the chunk at `out`, which is where the task's output goes or memory in C order.
static tess_status
store_chunk(struct tsi_run *run, void *out)
{
    if (run->elements == 0) {
        return TESS_OK;
    }
    if (is_short_source(run)) {
        return store_source(run, out);
    }
    const int64_t *const strides = out == run->task->out ? run->task->out_strides : NULL;
    if (is_load(run->op)) {
        return tsi_operand_copy(run, 0, out);
    }
    struct tsi_operand *views = NULL;
    const tess_status status = tsi_pieces_bind(run, &views);
    if (status != TESS_OK) {
        return status;
    }
    const struct tsi_pieces *const lone = strides == NULL ? find_lone_input(run, views) : NULL;
    return lone != NULL && tsi_pieces_copy_lone(run, lone, out)
               ? tsi_run_check(run)
               : tsi_run_store_views(run, views, out, strides, true);
}

// Where a chunk's elements lie already as they are to be written; NULL if they have to be made.
static tess_status
find_dense(struct tsi_run *run, const void **data)
{
    struct tsi_operand view;
    int64_t stride[TESS_NDIM_MAX];
    bool is_in_pieces = false;
    const tess_status status = tsi_operand_see(run, 0, &view, &is_in_pieces);
    *data = NULL;
    if (status != TESS_OK || is_in_pieces) {
        return status;
    }
    tsi_box_strides(run->op->loop.ndim, run->size, view.bytes, stride);
    bool is_dense = !view.swapped;
    for (int i = 0; i < run->op->loop.ndim; i++) {
        is_dense = is_dense && (run->size[i] == 1 || view.stride[i] == stride[i]);
    }
    *data = is_dense ? view.data : NULL;
    run->next_chunk = 0;
    return TESS_OK;
}

static tess_status
write_chunk_in(struct tsi_run *run, const int *directory)
{
    const struct tsi_chunk_op *const op = run->op;
    const char *const temporary = op->temporary;
    const struct tsi_npy_target target = {
        .path = temporary,
        .temporary = temporary,
        .dtype = tsi_pipeline_dtype(&op->tile, op->tile.instruction_count - 1),
        .shape = tsi_grid_shape(&op->loop),
        .chunk_count = tsi_grid_chunk_count(&op->loop),
        .directory = directory,
    };
    const void *data = NULL;
    tess_status status = TESS_OK;
    if (run->elements != 0 && is_load(op)) {
        status = find_dense(run, &data);
    }
    if (status != TESS_OK) {
        return status;
    }
    if (data == NULL) {
        void *memory = NULL;
        const size_t bytes = (size_t)run->elements * tess_dtype_bytes(target.dtype);
        status = tsi_run_take(run, bytes, &memory);
        if (status == TESS_OK) {
            status = store_chunk(run, memory);
        }
        if (status != TESS_OK) {
            return status;
        }
        data = memory;
    }
    return tsi_npy_write_chunk(&target, run->task->chunk, run->start, run->size, data, run->error);
}

static tess_status
write_chunk(struct tsi_run *run)
{
    int directory = 0;
    tess_status status = tsi_files_open_target(run->task->files, &run->task->program->origin,
                                               run->op->temporary, &directory, run->error);
    if (status == TESS_OK) {
        status = write_chunk_in(run, &directory);
        tsi_files_close_target(directory);
    }
    return status;
}

tess_status
tsi_run_tile(struct tsi_run *run)
{
    if (run->op->tile.instruction_count == 0) {
        return tsi_run_internal(run, "its tile program is empty");
    }
    switch (run->op->tile.sink) {
    case TSI_SINK_STORE:
        return store_chunk(run, run->task->out);
    case TSI_SINK_REDUCE:
        return tsi_run_reduce(run);
    case TSI_SINK_SWEEP:
        return tsi_run_sweep(run);
    case TSI_SINK_WRITE:
        return write_chunk(run);
    default:
        return tsi_run_internal(run, "there is no such sink");
    }
}
