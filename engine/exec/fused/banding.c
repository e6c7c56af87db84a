// SPDX-License-Identifier: Apache-2.0
//
// Computes one band of one stage. The band is divided, axis by axis, into boxes in which every
// input is a plain strided view: it lies in one chunk or buffer, and each JOIN has one part there.
// Neither joins nor the borders of chunks therefore cost a copy.

#include "engine/exec/fused/banding.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/exec/box.h"
#include "engine/exec/reductions/tile_fold.h"

struct band {
    struct tsi_banding *banding;
    int index;
    const struct tsi_chunk_op *op;
    const struct tsi_band_stage *stage;
    struct tsi_band_sink *sink;
    uint64_t joined;  // inputs, one bit each
    uint64_t bounded; // inputs that can end a box: those of joins, and sources
    int64_t first[TESS_NDIM_MAX];
    int64_t end[TESS_NDIM_MAX];
    int64_t position[TESS_NDIM_MAX]; // of the current box, whose indices are in the run
};

static int64_t
first_index(const struct tsi_run *run, const struct tsi_map_axis *rule)
{
    return rule->offset + (rule->axis < 0 ? 0 : rule->stride * run->start[rule->axis]);
}

// The first element that the box reads of an excerpt, or NULL if that lacks some of the box.
static const unsigned char *
find_in_excerpt(const struct tsi_run *run, const struct tsi_index_map *map,
                const struct tsi_band_chunk *chunk, int64_t *stride)
{
    const struct tsi_excerpt_layout *layout = chunk->excerpt;
    int64_t offset = 0;
    for (int a = 0; a < map->ndim; a++) {
        const struct tsi_map_axis *rule = &map->axis[a];
        const int64_t first = first_index(run, rule) - layout->first[a];
        const int64_t last =
            first + (rule->axis < 0 ? 0 : rule->stride * (run->size[rule->axis] - 1));
        if (first < 0 || last < 0 || first >= layout->size[a] || last >= layout->size[a]) {
            return NULL;
        }
        offset += first * layout->strides[a];
    }
    memcpy(stride, layout->strides, (size_t)map->ndim * sizeof *stride);
    return chunk->data + offset;
}

// The first element that the box reads of a source, or NULL if the task lacks its chunk.
static const unsigned char *
find_in_source(const struct tsi_banding *banding, const struct tsi_input *input, int64_t bytes,
               int64_t *stride)
{
    const struct tsi_grid *grid = &banding->fused->inner.ops[input->op].array;
    const struct tsi_band_source *source = &banding->sources[input->op];
    int64_t inside[TESS_NDIM_MAX] = {0};
    int64_t index = 0;
    for (int64_t a = grid->ndim - 1, chunks = 1; a >= 0; a--) {
        const int64_t at = first_index(&banding->run, &input->map.axis[a]);
        const int64_t chunk = tsi_axis_find(&grid->axis[a], at);
        inside[a] = at - tsi_axis_start(&grid->axis[a], chunk);
        stride[a] = bytes;
        bytes *= tsi_axis_chunk_size(&grid->axis[a], chunk);
        index += chunk * chunks;
        chunks *= grid->axis[a].count;
    }
    for (size_t i = 0; i < source->count; i++) {
        const struct tsi_band_chunk *chunk = &source->chunks[i];
        if (chunk->index == index && chunk->excerpt != NULL) {
            const unsigned char *found = find_in_excerpt(&banding->run, &input->map, chunk, stride);
            if (found != NULL) {
                return found;
            }
        } else if (chunk->index == index) {
            int64_t offset = 0;
            for (int a = 0; a < grid->ndim; a++) {
                stride[a] = chunk->strides != NULL ? chunk->strides[a] : stride[a];
                offset += inside[a] * stride[a];
            }
            return chunk->data + offset;
        }
    }
    return NULL;
}

static void
begin_view(const struct band *band, uint8_t dtype, const void *data, struct tsi_operand *view)
{
    view->pieces = NULL;
    view->data = data;
    view->bytes = tess_dtype_bytes((tess_dtype)dtype);
    view->swapped = false;
    memset(view->stride, 0, (size_t)band->op->loop.ndim * sizeof *view->stride);
}

static bool
bind_input(const struct band *band, int k, struct tsi_operand *view)
{
    const struct tsi_banding *banding = band->banding;
    const struct tsi_input *input = &band->op->inputs[k];
    int64_t numbers[TESS_NDIM_MAX] = {0};
    const int64_t *stride = numbers;
    begin_view(band, banding->fused->inner.ops[input->op].dtype, NULL, view);
    if (input->op < banding->fused->source_count) {
        view->data = find_in_source(banding, input, (int64_t)view->bytes, numbers);
    } else {
        for (int a = 0; a < input->map.ndim; a++) {
            const struct tsi_map_axis *rule = &input->map.axis[a];
            numbers[a] = (banding->bands->tied >> a & 1) != 0
                             ? band->position[rule->axis] + band->stage->shift[k][a]
                             : first_index(&banding->run, rule);
        }
        view->data = tsi_banding_address(banding, input->op, numbers);
        stride = banding->bands->stages[input->op].stride;
    }
    for (int a = 0; a < input->map.ndim; a++) {
        const struct tsi_map_axis *rule = &input->map.axis[a];
        if (rule->axis >= 0) {
            view->stride[rule->axis] = (int64_t)((uint64_t)rule->stride * (uint64_t)stride[a]);
        }
    }
    return view->data != NULL;
}

// Binds the plain inputs, and for each JOIN the first of its inputs in `present`, or its constant.
static bool
bind_inputs(const struct band *band, uint64_t present)
{
    const struct tsi_tile *tile = &band->op->tile;
    struct tsi_operand *views = band->banding->views;
    bool is_bound = true;
    for (int k = 0; k < band->op->input_count && is_bound; k++) {
        is_bound = (band->joined >> k & 1) != 0 || bind_input(band, k, &views[k]);
    }
    for (int i = 0; i < tile->instruction_count && band->joined != 0 && is_bound; i++) {
        const struct tsi_tile_instruction *join = &tile->instructions[i];
        if (join->code != TSI_TILE_JOIN) {
            continue;
        }
        const uint64_t parts = present >> join->operand;
        if (parts != 0 && __builtin_ctzll(parts) < join->from) {
            is_bound =
                bind_input(band, join->operand + __builtin_ctzll(parts), &views[join->operand]);
        } else {
            begin_view(band, join->dtype, &tile->constants[join->in[0]], &views[join->operand]);
        }
    }
    return is_bound;
}

// Reduces the rows of the current box, and copies the results to `out`.
static tess_status
fold_rows(struct tsi_banding *banding, void *out, const int64_t *stride)
{
    struct tsi_run *run = &banding->run;
    const int kept = __builtin_ctz(run->op->tile.reduce.axes);
    const size_t bytes = tess_dtype_bytes((tess_dtype)run->op->dtype);
    int64_t dense[TESS_NDIM_MAX];
    tess_status status =
        tsi_run_take(run, (size_t)tsi_tile_fold_count(run) * bytes, &banding->task.out);
    status = status == TESS_OK ? tsi_run_reduce_views(run, banding->views) : status;
    if (status == TESS_OK) {
        tsi_box_strides(kept, run->size, bytes, dense);
        tsi_box_copy(kept, run->size, bytes, out, stride, banding->task.out, dense);
    }
    return status;
}

static tess_status
compute_box(const struct band *band, uint64_t present)
{
    struct tsi_banding *banding = band->banding;
    struct tsi_run *run = &banding->run;
    const struct tsi_operand *views = banding->views;
    const struct tsi_band_stage *stage = band->stage;
    if (!bind_inputs(band, present)) {
        return tsi_error_set(run->error, TESS_EPROTOCOL, "a stage reads a chunk that is no input");
    }
    void *out =
        stage->buffer < 0 ? NULL : tsi_banding_address(banding, band->index, band->position);
    if (stage->body == NULL) {
        if (out != views->data) {
            tsi_box_copy(band->op->loop.ndim, run->size, views->bytes, out, stage->stride,
                         views->data, views->stride);
        }
        return TESS_OK;
    }
    run->op = stage->body;
    run->elements = 1;
    for (int a = 0; a < band->op->loop.ndim; a++) {
        run->elements *= run->size[a];
    }
    const int64_t *stride = stage->stride;
    if (band->sink != NULL && band->sink->data != NULL) {
        stride = band->sink->stride;
        out = band->sink->data;
        for (int a = 0; a < band->op->loop.ndim; a++) {
            out = (unsigned char *)out + (run->start[a] - band->sink->start[a]) * stride[a];
        }
    }
    const struct tsi_scratch_mark mark = tsi_scratch_mark(run->scratch);
    struct tsi_product_sum rows = {.out = out};
    const tess_status status =
        band->op->work == TSI_WORK_MATMUL
            ? tsi_run_matmul_views(run, views, stage->buffer < 0 ? &band->sink->product : &rows)
        : stage->folds_rows ? fold_rows(banding, out, stride)
                            : tsi_run_store_views(run, views, out, stride, false);
    tsi_scratch_rewind(run->scratch, mark);
    return status;
}

// Shortens `*count` indices from `start` on so that `rule` stays in one chunk of `axis`, or outside
// the axis. Returns whether it is inside.
static bool
shorten(const struct tsi_map_axis *rule, const struct tsi_axis *axis, bool has_chunks,
        int64_t start, int64_t *count)
{
    int64_t first = 0;
    int64_t end = 0;
    tsi_map_axis_clip(rule, start, *count, axis->size, &first, &end);
    if (first > 0 || end == 0) {
        *count = first > 0 ? first : *count;
        return false;
    }
    if (has_chunks && axis->count > 1 && rule->stride != 0) {
        const int64_t at = rule->offset + rule->stride * start;
        const int64_t chunk = tsi_axis_find(axis, at);
        const int64_t room = rule->stride > 0 ? tsi_axis_start(axis, chunk + 1) - 1 - at
                                              : at - tsi_axis_start(axis, chunk);
        end = tsi_number_smaller(end, room / llabs(rule->stride) + 1);
    }
    *count = end;
    return true;
}

// Shortens the box along loop axis `axis`, and returns those inputs of `present` that it still has.
static uint64_t
limit_box(const struct band *band, int axis, uint64_t present)
{
    const struct tsi_fused *fused = band->banding->fused;
    struct tsi_run *run = &band->banding->run;
    for (uint64_t rest = present; rest != 0; rest &= rest - 1) {
        const int k = __builtin_ctzll(rest);
        const struct tsi_input *input = &band->op->inputs[k];
        for (int a = 0; a < input->map.ndim; a++) {
            if (input->map.axis[a].axis == axis &&
                !shorten(&input->map.axis[a], &fused->inner.ops[input->op].array.axis[a],
                         input->op < fused->source_count, run->start[axis], &run->size[axis])) {
                present &= ~(UINT64_C(1) << k);
            }
        }
    }
    return present;
}

// Divides the band along the loop axes from `axis` on, and computes the boxes.
static tess_status
divide(struct band *band, int axis, uint64_t present)
{
    const struct tsi_bands *bands = band->banding->bands;
    struct tsi_run *run = &band->banding->run;
    if (axis == band->op->loop.ndim) {
        return compute_box(band, present);
    }
    const int tie = tsi_bands_tie(bands, band->index, axis);
    const int64_t period = tie >= 0 && (bands->periodic >> tie & 1) != 0 ? bands->period[tie] : 0;
    const int64_t size = band->op->loop.axis[axis].size;
    tess_status status = TESS_OK;
    for (int64_t at = band->first[axis]; at < band->end[axis] && status == TESS_OK;) {
        const int64_t index = period == 0 ? at : (at % period + period) % period;
        if (index < 0 || index >= size) {
            at = index < 0 ? 0 : period == 0 ? band->end[axis] : at + period - index;
            continue;
        }
        band->position[axis] = at;
        run->start[axis] = index;
        run->size[axis] = tsi_number_smaller(band->end[axis] - at, size - index);
        status = divide(band, axis + 1, limit_box(band, axis, present));
        at += run->size[axis];
    }
    return status;
}

// Sets the positions of this round. Returns false if there are none.
static bool
find_band(struct band *band)
{
    const struct tsi_banding *banding = band->banding;
    for (int a = 0; a < band->op->loop.ndim; a++) {
        const int tie = tsi_bands_tie(banding->bands, band->index, a);
        band->first[a] = 0;
        band->end[a] = band->op->loop.axis[a].size;
        if (tie < 0) {
            continue;
        }
        const int64_t high = band->stage->high[tie];
        band->first[a] = banding->outer->start[tie] + band->stage->low[tie];
        band->end[a] = banding->outer->start[tie] + banding->outer->size[tie] + high;
        if (tie == banding->fused->band_axis) {
            band->first[a] = tsi_number_larger(band->first[a], banding->origin[tie] + high);
            band->end[a] = banding->band_end + high;
        }
        if (band->first[a] >= band->end[a]) {
            return false;
        }
    }
    return true;
}

// Whether the axes of an input that no loop axis moves are inside its array.
static bool
has_fixed_indices(const struct tsi_fused *fused, const struct tsi_input *input)
{
    bool has = true;
    for (int a = 0; a < input->map.ndim; a++) {
        const struct tsi_map_axis *rule = &input->map.axis[a];
        has = has &&
              (rule->axis >= 0 || (rule->offset >= 0 &&
                                   rule->offset < fused->inner.ops[input->op].array.axis[a].size));
    }
    return has;
}

tess_status
tsi_banding_compute(struct tsi_banding *banding, int index, struct tsi_band_sink *sink)
{
    const struct tsi_fused *fused = banding->fused;
    struct band band = {.banding = banding,
                        .index = index,
                        .op = &fused->inner.ops[index],
                        .stage = &banding->bands->stages[index],
                        .sink = sink};
    if (!find_band(&band)) {
        return TESS_OK;
    }
    band.joined = tsi_tile_joined(&band.op->tile);
    for (int k = 0; k < band.op->input_count; k++) {
        const struct tsi_input *input = &band.op->inputs[k];
        const bool is_bounded = (band.joined >> k & 1) != 0 ? has_fixed_indices(fused, input)
                                                            : input->op < fused->source_count;
        band.bounded |= (uint64_t)is_bounded << k;
    }
    return divide(&band, 0, band.bounded);
}
