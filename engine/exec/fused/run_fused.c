// SPDX-License-Identifier: Apache-2.0
//
// Runs the rounds of a fused operation, and passes each band of an output stage to its result. A
// reduction gets the tiles that it would have alone, in the same order, so its bits are the same.
//
// Idle threads take parts of the band axis, and compute the halos of these as if they were chunks.

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/base/team.h"
#include "engine/exec/box.h"
#include "engine/exec/fused/banding.h"
#include "engine/exec/fused/bundle.h"
#include "engine/exec/reductions/folding.h"
#include "engine/exec/threads/share.h"

// An output stage, as if it were a task by itself.
struct output {
    int index;
    struct tsi_exec_task task;
    struct tsi_run run;
    void *memory; // a product before its cast, or one tile of a reduction
    struct tsi_band_sink sink;
    struct tsi_tiling tiling;
    struct tsi_tile_fold fold;
    struct tsi_tile_at at;
    bool has_tile;
};

// Appends one result of a chunk, unless the task has nothing of it.
static void
add_chunk(const struct tsi_exec_chunk *given, const struct tsi_chunk_op *from, int64_t chunk,
          int result, struct tsi_band_source *list)
{
    if (given->excerpt == NULL) {
        list->chunks[list->count++] = (struct tsi_band_chunk){
            chunk, tsi_bundle_find(given, from, chunk, result), given->strides, NULL};
        return;
    }
    struct tsi_excerpt_layout *layout = &list->excerpts[list->excerpt_count++];
    if (tsi_excerpt_layout(given->excerpt, from, chunk, result, layout)) {
        list->chunks[list->count++] =
            (struct tsi_band_chunk){chunk, given->excerpt_data + layout->offset, NULL, layout};
    }
}

// Lists the task's chunks of one source, or only counts them if the list is NULL.
static bool
list_chunks(const struct tsi_run *run, struct tsi_fused_source source, struct tsi_band_source *list)
{
    const struct tsi_exec_task *task = run->task;
    size_t next = 0;
    list->count = list->excerpt_count = 0;
    for (int k = 0; k < run->op->input_count; k++) {
        const struct tsi_input *input = &run->op->inputs[k];
        const struct tsi_chunk_op *from = &task->program->ops[input->op];
        const bool is_own = tsi_chunk_op_has_same_chunks(
            &task->program->ops[run->op->inputs[source.input].op], from);
        struct tsi_chunk_set set =
            tsi_index_map_deps(&input->map, &run->op->loop, &from->array, task->chunk);
        for (int64_t chunk = 0; tsi_chunk_set_next(&set, &chunk); next++) {
            if (next == task->chunk_count) {
                return false;
            }
            if (is_own && list->chunks != NULL) {
                add_chunk(&task->chunks[next], from, chunk, source.result, list);
            } else if (is_own) {
                list->count++;
                list->excerpt_count += task->chunks[next].excerpt != NULL;
            }
        }
    }
    return true;
}

static tess_status
take_memory(struct tsi_run *run, struct tsi_banding *banding)
{
    const struct tsi_fused *fused = banding->fused;
    tess_status status = TESS_OK;
    void *memory = NULL;
    for (int i = 0; i < fused->source_count && status == TESS_OK; i++) {
        struct tsi_band_source *list = &banding->sources[i];
        if (!list_chunks(run, fused->sources[i], list)) {
            return tsi_run_internal(run, "a chunk that it reads is missing");
        }
        const size_t bytes = (list->count + 1) * sizeof *list->chunks;
        status = tsi_run_take(run, bytes + list->excerpt_count * sizeof *list->excerpts, &memory);
        if (status == TESS_OK) {
            list->chunks = memory;
            list->excerpts = (struct tsi_excerpt_layout *)(list->chunks + list->count + 1);
            (void)list_chunks(run, fused->sources[i], list);
        }
    }
    for (int i = 0; i < fused->bands->buffer_count && status == TESS_OK; i++) {
        const struct tsi_band_buffer *buffer = &fused->bands->buffers[i];
        status = tsi_run_take_apart(run, (size_t)(buffer->rows * buffer->row_bytes), &memory);
        if (status == TESS_OK) {
            banding->memory[i] = memory;
            banding->front[i] = banding->memory[i] + buffer->carry * buffer->row_bytes;
        }
    }
    return status;
}

static tess_status
begin_reduction(const struct tsi_banding *banding, struct output *output)
{
    const struct tsi_tiling *tiling = &output->tiling;
    tsi_tiling_choose(&output->run, &output->tiling);
    if (tiling->ndim > 0 && tiling->axis[0] == banding->fused->band_axis &&
        tiling->block[0] > 1 - banding->bands->stages[output->index].tail) {
        return tsi_error_set(output->run.error, TESS_EPROTOCOL,
                             "its tiles do not follow its bands");
    }
    tsi_tiling_first(tiling, 0, &output->at);
    output->has_tile = true;
    const tess_status status =
        tsi_run_take(&output->run, (size_t)tiling->elements * sizeof(uint64_t), &output->memory);
    return status == TESS_OK ? tsi_folding_begin(&output->run, tiling, &output->fold) : status;
}

// The type in which a product is stored: its own, or that of its accumulators.
static tess_dtype
stored_dtype(const struct tsi_chunk_op *op)
{
    const tess_dtype dtype = (tess_dtype)op->dtype;
    return op->is_planes ? tsi_acc_layout(op->plane_reduction, dtype).dtype[0] : dtype;
}

static tess_status
begin_product(struct output *output)
{
    struct tsi_run *run = &output->run;
    const tess_dtype dtype = (tess_dtype)run->op->dtype;
    const size_t bytes = (size_t)(run->size[0] * run->size[1]) * tess_dtype_bytes(dtype);
    const tess_status status =
        stored_dtype(run->op) != dtype ? tsi_run_take(run, bytes, &output->memory) : TESS_OK;
    return status != TESS_OK ? status
                             : tsi_product_sum_begin(run, output->memory, &output->sink.product);
}

// A stage that computes, has no halo and is read by no other stores straight into its result,
// unless non-temporal stores from its buffer are faster.
static void
begin_store(const struct tsi_banding *banding, struct output *output)
{
    const struct tsi_band_stage *stage = &banding->bands->stages[output->index];
    const struct tsi_chunk_op *op = output->run.op;
    struct tsi_band_sink *sink = &output->sink;
    bool is_direct = stage->body != NULL && stage->last_reader == output->index &&
                     (!tsi_chunk_op_exceeds_caches(op) || tsi_kernel_prefers_plain_stores());
    for (int a = 0; a < TSI_FUSED_AXES_MAX; a++) {
        is_direct = is_direct && stage->high[a] == 0;
    }
    sink->data = is_direct ? output->task.out : NULL;
    sink->start = output->run.start;
    tsi_box_strides(op->loop.ndim, output->run.size, tess_dtype_bytes((tess_dtype)op->dtype),
                    sink->stride);
    if (output->task.out_strides != NULL) {
        memcpy(sink->stride, output->task.out_strides, (size_t)op->loop.ndim * sizeof(int64_t));
    }
}

static tess_status
begin_output(const struct tsi_banding *banding, int result, struct output *output)
{
    const struct tsi_run *outer = banding->outer;
    const int64_t chunk = outer->task->chunk;
    const struct tsi_chunk_op *op = &banding->fused->inner.ops[banding->fused->outputs[result]];
    struct tsi_run *run = &output->run;
    void *out = outer->task->out;
    const tess_status status =
        outer->op->result_count > 0 ? tsi_bundle_place(outer, result, op, &out) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    output->index = banding->fused->outputs[result];
    output->sink.data = NULL;
    output->task = banding->task;
    output->memory = output->task.out = out;
    *run = banding->run;
    run->task = &output->task;
    run->op = op;
    run->elements = tsi_grid_box(&op->loop, chunk, run->start, run->size);
    if (op->work == TSI_WORK_MATMUL) {
        return begin_product(output);
    }
    if (tsi_bands_folds_tiles(banding->fused, output->index)) {
        return begin_reduction(banding, output);
    }
    for (int a = 0; a < op->loop.ndim && op->tile.sink == TSI_SINK_REDUCE; a++) {
        run->size[a] = (op->tile.reduce.axes >> a & 1) != 0 ? 1 : run->size[a];
    }
    begin_store(banding, output);
    return TESS_OK;
}

static tess_status
finish_output(const struct tsi_fused *fused, struct output *output)
{
    struct tsi_run *run = &output->run;
    if (tsi_bands_folds_tiles(fused, output->index)) {
        return tsi_folding_finish(run, &output->fold);
    }
    if (output->memory != output->task.out) {
        run->kernel->cast[run->op->dtype][stored_dtype(run->op)](run->size[0] * run->size[1],
                                                                 output->task.out, output->memory);
    }
    return TESS_OK;
}

// Where the rows end that an output has after this round. It may be longer or shorter than the
// loop.
static int64_t
find_end(const struct tsi_banding *banding, const struct output *output, int band)
{
    const int64_t end = output->run.start[band] + output->run.size[band];
    const bool is_last = !banding->has_more && banding->band_end == banding->outer->start[band] +
                                                                        banding->outer->size[band];
    return is_last ? end : tsi_number_smaller(end, banding->band_end);
}

// Folds the tiles that this round has completed.
static void
fold_band(const struct tsi_banding *banding, struct output *output)
{
    const struct tsi_tiling *tiling = &output->tiling;
    const struct tsi_tile_at *at = &output->at;
    const size_t bytes = (size_t)output->fold.element_bytes;
    const int band = banding->fused->band_axis;
    int64_t position[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX];
    int64_t dense[TESS_NDIM_MAX];
    memcpy(position, output->run.start, sizeof position);
    for (; output->has_tile; output->has_tile = tsi_tiling_next(tiling, &output->at)) {
        bool is_dense = true;
        tsi_box_strides(tiling->ndim, at->count, bytes, dense);
        for (int i = 0; i < tiling->ndim; i++) {
            const int a = tiling->axis[i];
            position[a] = output->run.start[a] + at->at[i];
            stride[i] = banding->bands->stages[output->index].stride[a];
            is_dense = is_dense && (at->count[i] == 1 || stride[i] == dense[i]);
            if (a == band && position[a] + at->count[i] > find_end(banding, output, band)) {
                return;
            }
        }
        const void *tile = tsi_banding_address(banding, output->index, position);
        if (!is_dense) {
            tsi_box_copy(tiling->ndim, at->count, bytes, output->memory, dense, tile, stride);
        }
        tsi_partial_follow(&output->fold, at);
        tsi_tile_fold_take(&output->fold, at, is_dense ? tile : output->memory);
    }
}

// Copies the rows from the old front to the new one, which the stage's carry includes.
static void
store_band(const struct tsi_banding *banding, const struct output *output)
{
    const struct tsi_chunk_op *op = output->run.op;
    const size_t bytes = tess_dtype_bytes((tess_dtype)op->dtype);
    const int band = banding->fused->band_axis;
    unsigned char *out = output->task.out;
    int64_t start[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t dense[TESS_NDIM_MAX];
    memcpy(start, output->run.start, sizeof start);
    memcpy(size, output->run.size, sizeof size);
    tsi_box_strides(op->array.ndim, size, bytes, dense);
    const int64_t *stride = output->task.out_strides != NULL ? output->task.out_strides : dense;
    if (band >= 0) {
        size[band] = find_end(banding, output, band) - banding->origin[band];
        if (size[band] <= 0) {
            return;
        }
        out += (banding->origin[band] - start[band]) * stride[band];
        start[band] = banding->origin[band];
    }
    (tsi_chunk_op_exceeds_caches(op) ? tsi_box_copy_nontemporal : tsi_box_copy)(
        op->array.ndim, size, bytes, out, stride,
        tsi_banding_address(banding, output->index, start),
        banding->bands->stages[output->index].stride);
}

static tess_status
run_round(struct tsi_banding *banding, struct output *output)
{
    const struct tsi_fused *fused = banding->fused;
    const int band = fused->band_axis;
    const bool is_in_chunk = band < 0 || banding->origin[band] >= banding->outer->start[band];
    tess_status status = tsi_run_check(banding->outer);
    for (int i = fused->source_count; i < fused->inner.op_count && status == TESS_OK; i++) {
        const struct tsi_band_stage *stage = &banding->bands->stages[i];
        status = tsi_banding_compute(banding, i, stage->is_output ? &output->sink : NULL);
        if (status == TESS_OK && stage->is_output && stage->buffer >= 0 && is_in_chunk) {
            if (tsi_bands_folds_tiles(fused, i)) {
                fold_band(banding, output);
            } else if (output->sink.data == NULL) {
                store_band(banding, output);
            }
        }
        output += stage->is_output;
    }
    return status;
}

static void
advance_buffers(struct tsi_banding *banding)
{
    for (int i = 0; i < banding->bands->buffer_count; i++) {
        const struct tsi_band_buffer *buffer = &banding->bands->buffers[i];
        const int64_t band_bytes = banding->fused->band_rows * buffer->row_bytes;
        const int64_t carry_bytes = buffer->carry * buffer->row_bytes;
        banding->front[i] += band_bytes;
        if (banding->front[i] - banding->memory[i] + band_bytes >
            buffer->rows * buffer->row_bytes) {
            // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): take_memory() has succeeded
            memmove(banding->memory[i], banding->front[i] - carry_bytes, (size_t)carry_bytes);
            banding->front[i] = banding->memory[i] + carry_bytes;
        }
    }
}

// The rows that a stage computes beyond its chunk, on both sides together.
static int64_t
widest_halo(const struct tsi_fused *fused)
{
    int64_t widest = 0;
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        const struct tsi_band_stage *stage = &fused->bands->stages[i];
        widest =
            tsi_number_larger(widest, stage->high[fused->band_axis] - stage->low[fused->band_axis]);
    }
    return widest;
}

// The first rounds compute only halos. One round starts exactly at the start of the chunk.
static tess_status
run_rounds(struct tsi_banding *banding, struct output *outputs)
{
    const struct tsi_fused *fused = banding->fused;
    const int band = fused->band_axis;
    if (band < 0) {
        return run_round(banding, outputs);
    }
    const int64_t end = banding->outer->start[band] + banding->outer->size[band];
    const int64_t widest = widest_halo(fused);
    banding->origin[band] -= (widest + fused->band_rows - 1) / fused->band_rows * fused->band_rows;
    for (;;) {
        banding->band_end = tsi_number_smaller(banding->origin[band] + fused->band_rows, end);
        const tess_status status = run_round(banding, outputs);
        if (status != TESS_OK || banding->band_end == end) {
            return status;
        }
        advance_buffers(banding);
        banding->origin[band] = banding->band_end;
    }
}

// Prepares `banding` for the run's box, and takes memory for its outputs.
static tess_status
open_banding(struct tsi_run *run, struct tsi_banding *banding, struct output **outputs)
{
    const struct tsi_fused *fused = run->op->fused;
    void *memory = NULL;
    *banding = (struct tsi_banding){
        .outer = run, .fused = fused, .bands = fused->bands, .task = *run->task, .run = *run};
    banding->task.program = &fused->inner;
    banding->run.task = &banding->task;
    memcpy(banding->origin, run->start, (size_t)run->op->loop.ndim * sizeof *run->start);
    const tess_status status =
        tsi_run_take(run, (size_t)fused->output_count * sizeof(struct output), &memory);
    *outputs = memory;
    return status;
}

struct parts {
    const struct output *outputs; // each part works on a copy
    int64_t count;
    int64_t rows; // of each but the last
};

// Limits a copy of a reduction to the tiles of a part. The reduction may be a little longer or
// shorter than the loop.
static tess_status
limit_reduction(struct tsi_run *run, const struct parts *parts, int64_t index,
                struct output *output)
{
    const struct tsi_sections sections = {parts->count, 0, parts->rows};
    output->has_tile = index * parts->rows < output->tiling.size[0];
    if (output->has_tile) {
        tsi_tiling_limit(&output->tiling, &sections, index, &output->at);
        output->at.end[0] = index == parts->count - 1 ? output->tiling.size[0] : output->at.end[0];
    }
    const tess_status status =
        tsi_run_take(run, (size_t)output->tiling.elements * sizeof(uint64_t), &output->memory);
    return status == TESS_OK ? tsi_tile_fold_detach(run, &output->fold) : status;
}

static tess_status
run_part(struct tsi_run *run, void *context, int64_t index)
{
    const struct parts *parts = context;
    const struct tsi_fused *fused = run->op->fused;
    const int band = fused->band_axis;
    struct tsi_banding banding;
    struct output *outputs = NULL;
    run->start[band] += index * parts->rows;
    run->size[band] = tsi_number_smaller(run->size[band] - index * parts->rows, parts->rows);
    tess_status status = open_banding(run, &banding, &outputs);
    banding.has_more = index < parts->count - 1;
    for (int i = 0; i < fused->output_count && status == TESS_OK; i++) {
        outputs[i] = parts->outputs[i];
        if (tsi_bands_folds_tiles(fused, outputs[i].index)) {
            status = limit_reduction(run, parts, index, &outputs[i]);
        }
    }
    status = status == TESS_OK ? take_memory(run, &banding) : status;
    return status == TESS_OK ? run_rounds(&banding, outputs) : status;
}

// The rows of which a part must have a multiple; 0 if parts would change the order of additions.
static int64_t
find_unit(const struct tsi_fused *fused, const struct output *outputs)
{
    int64_t unit = 1;
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        if (fused->inner.ops[i].work == TSI_WORK_MATMUL) {
            return 0;
        }
    }
    for (int i = 0; i < fused->output_count; i++) {
        const struct tsi_sections *sections = &outputs[i].fold.sections;
        if (!tsi_bands_folds_tiles(fused, outputs[i].index)) {
            continue;
        }
        if (sections->count == 1 || sections->axis != 0 ||
            outputs[i].tiling.axis[0] != fused->band_axis ||
            (unit % sections->length != 0 && sections->length % unit != 0)) {
            return 0;
        }
        unit = tsi_number_larger(unit, sections->length);
    }
    return unit;
}

// Nothing is reserved for the buffers of helpers, so they must fit easily in what is free.
static bool
has_room_for_helpers(const struct tsi_bands *bands)
{
    const uint64_t bytes = 2 * (uint64_t)tsi_team_size() * bands->workspace_bytes;
    return tsi_pages_bytes() + bytes <= tsi_pages_expected() + tsi_pages_kept_bytes();
}

// A part has at least the rows of its halos, which then add about half to its work.
static struct parts
divide(const struct tsi_run *run, const struct output *outputs)
{
    const struct tsi_fused *fused = run->op->fused;
    const int64_t most = (int64_t)(fused->bands->cost_ns / TSI_TEAM_STEP_NS / 4);
    const int64_t unit = most > 1 && fused->band_axis >= 0 ? find_unit(fused, outputs) : 0;
    const int64_t threads = unit > 0 ? tsi_number_smaller(most, tsi_team_portion()) : 1;
    if (threads == 1 || !has_room_for_helpers(fused->bands)) {
        return (struct parts){.count = 1};
    }
    const int64_t size = run->size[fused->band_axis];
    const int64_t least = tsi_number_larger((size - 1) / threads + 1, widest_halo(fused));
    const int64_t rows = tsi_number_larger((least + unit - 1) / unit * unit, 1);
    return (struct parts){outputs, (size - 1) / rows + 1, rows};
}

static tess_status
run_chunk(struct tsi_run *run, struct tsi_banding *banding, struct output *outputs)
{
    struct parts parts = divide(run, outputs);
    if (parts.count > 1) {
        return tsi_share_run(run, parts.count, run_part, &parts);
    }
    const tess_status status = take_memory(run, banding);
    return status == TESS_OK ? run_rounds(banding, outputs) : status;
}

tess_status
tsi_run_fused(struct tsi_run *run)
{
    const struct tsi_fused *fused = run->op->fused;
    struct tsi_banding banding;
    struct output *outputs = NULL;
    tess_status status = open_banding(run, &banding, &outputs);
    for (int i = 0; i < fused->output_count && status == TESS_OK; i++) {
        status = begin_output(&banding, i, &outputs[i]);
    }
    status = status == TESS_OK ? run_chunk(run, &banding, outputs) : status;
    for (int i = 0; i < fused->output_count && status == TESS_OK; i++) {
        status = finish_output(fused, &outputs[i]);
    }
    return status;
}
