// SPDX-License-Identifier: Apache-2.0
//
// The halo of a stage is the smallest range that holds what all its readers need. If two ranges are
// about a period apart, as those of the two parts of a `roll` are, the axis becomes periodic and
// the second range is moved by whole periods to meet the first.

#include <stdlib.h>

#include "engine/base/number.h"
#include "engine/program/bands.h"

// Sets the tied axes and their periods. Returns false if the loop does not suit.
static bool
tie_axes(const struct tsi_grid *loop, const struct tsi_fused *fused, struct tsi_bands *bands)
{
    bands->tied = bands->periodic = 0;
    for (int a = 0; a < loop->ndim; a++) {
        if (loop->axis[a].count == 1 && a != fused->band_axis) {
            continue;
        }
        if (a >= TSI_FUSED_AXES_MAX || tsi_axis_chunk_size_min(&loop->axis[a]) == 0) {
            return false;
        }
        bands->tied |= UINT32_C(1) << a;
        bands->period[a] = loop->axis[a].size;
        for (int i = fused->source_count; i < fused->inner.op_count; i++) {
            const struct tsi_chunk_op *op = &fused->inner.ops[i];
            if (op->work == TSI_WORK_TILE && a < op->loop.ndim) {
                bands->period[a] = tsi_number_larger(bands->period[a], op->loop.axis[a].size);
            }
        }
    }
    return fused->band_axis < loop->ndim && tsi_grid_element_count(loop) > 0;
}

bool
tsi_bands_share_borders(const struct tsi_axis *a, const struct tsi_axis *b)
{
    if (a->bounds != NULL || b->bounds != NULL) {
        return tsi_axis_equal(a, b);
    }
    return a->count == b->count && llabs(a->size - b->size) <= TSI_FUSED_STAGGER_MAX &&
           (a->count < 2 || a->first == b->first) && (a->count < 3 || a->step == b->step);
}

static bool
is_chunked_as_loop(const struct tsi_grid *loop, const struct tsi_bands *bands, int index,
                   const struct tsi_chunk_op *op)
{
    bool is = true;
    for (int a = 0; a < op->loop.ndim && is; a++) {
        const int tie = tsi_bands_tie(bands, index, a);
        is = tie < 0 ? op->loop.axis[a].count == 1
                     : tsi_bands_share_borders(&op->loop.axis[a], &loop->axis[tie]);
    }
    return is;
}

// Neither bands nor the chunks of sources may divide the rows.
static bool
folds_rows(const struct tsi_fused *fused, const struct tsi_bands *bands,
           const struct tsi_chunk_op *op)
{
    const uint32_t folded = op->tile.reduce.axes;
    bool does = tsi_fused_may_fold_rows(op) && (bands->tied & folded) == 0;
    for (int k = 0; k < op->input_count && does && bands->has_sources; k++) {
        const struct tsi_input *input = &op->inputs[k];
        for (int a = 0; a < input->map.ndim && input->op < fused->source_count && does; a++) {
            const int axis = input->map.axis[a].axis;
            does = axis < 0 || (folded >> axis & 1) == 0 ||
                   fused->inner.ops[input->op].array.axis[a].count == 1;
        }
    }
    return does;
}

static bool
keeps_rules(const struct tsi_grid *loop, const struct tsi_fused *fused,
            const struct tsi_bands *bands, int index)
{
    const struct tsi_chunk_op *op = &fused->inner.ops[index];
    const struct tsi_band_stage *stage = &bands->stages[index];
    const bool is_product = op->work == TSI_WORK_MATMUL;
    bool keeps = stage->is_needed && !stage->is_unfit &&
                 bands->tied >> (is_product ? 1 : op->loop.ndim) == 0 &&
                 (stage->last_reader == index || stage->folds_rows || !tsi_fused_accumulates(op)) &&
                 (!is_product || (stage->low[0] == 0 && stage->high[0] == 0));
    // A reduction takes its tiles in C order, so its bands must come in that order.
    for (int a = 0; a < fused->band_axis && keeps && tsi_bands_folds_tiles(fused, index); a++) {
        keeps = tsi_axis_chunk_size_max(&op->loop.axis[a]) == 1;
    }
    return keeps &&
           ((!stage->is_output && !is_product) || is_chunked_as_loop(loop, bands, index, op));
}

// Widens `source` on tied axis `a` by what `reader` needs at `offset`. Returns the shift.
static int64_t
widen(struct tsi_bands *bands, int a, const struct tsi_band_stage *reader, int64_t offset,
      struct tsi_band_stage *source)
{
    const int64_t period = bands->period[a];
    if (!source->is_needed) {
        source->low[a] = reader->low[a] + offset;
        source->high[a] = reader->high[a] + offset;
    }
    const int64_t apart = reader->low[a] + offset - source->low[a];
    const int64_t periods =
        2 * llabs(apart) <= period ? 0 : (apart + (apart < 0 ? -period : period) / 2) / period;
    const int64_t shift = offset - periods * period;
    bands->periodic |= (uint32_t)(periods != 0) << a;
    source->low[a] = tsi_number_smaller(source->low[a], reader->low[a] + shift);
    source->high[a] = tsi_number_larger(source->high[a], reader->high[a] + shift);
    source->is_unfit =
        source->high[a] - source->low[a] > period || llabs(source->low[a]) > TSI_MAP_NUMBER_MAX;
    return shift;
}

static void
add_reader(const struct tsi_fused *fused, struct tsi_bands *bands, int index, int k)
{
    const struct tsi_input *input = &fused->inner.ops[index].inputs[k];
    const struct tsi_band_stage *reader = &bands->stages[index];
    struct tsi_band_stage *source = &bands->stages[input->op];
    for (int a = 0; bands->tied >> a != 0 && !source->is_unfit; a++) {
        const struct tsi_map_axis *rule = &input->map.axis[a];
        if ((bands->tied >> a & 1) == 0) {
            continue;
        }
        if (a >= input->map.ndim || rule->stride != 1 || rule->axis != a + reader->row_axis) {
            source->is_unfit = true;
            return;
        }
        reader->shift[k][a] = widen(bands, a, reader, rule->offset, source);
        if (a == fused->band_axis) {
            const int64_t tail = reader->high[a] + reader->shift[k][a];
            source->tail = source->is_needed ? tsi_number_smaller(source->tail, tail) : tail;
        }
    }
    source->is_needed = true;
    source->last_reader = source->last_reader > index ? source->last_reader : index;
}

int
tsi_bands_find_halos(const struct tsi_grid *loop, const struct tsi_fused *fused,
                     struct tsi_bands *bands)
{
    int first = fused->inner.op_count;
    if (!tie_axes(loop, fused, bands)) {
        return first;
    }
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        const struct tsi_chunk_op *op = &fused->inner.ops[i];
        struct tsi_band_stage *stage = &bands->stages[i];
        stage->is_needed = stage->is_output;
        stage->folds_rows = folds_rows(fused, bands, op);
        stage->last_reader = i;
        stage->row_axis = op->work == TSI_WORK_MATMUL ? tsi_fused_product_axis(op) : 0;
        for (int a = 0; a < op->loop.ndim && stage->is_output; a++) {
            const int tie = tsi_bands_tie(bands, i, a);
            if (tie >= 0) {
                stage->high[tie] =
                    tsi_number_larger(op->loop.axis[a].size - loop->axis[tie].size, 0);
            }
        }
    }
    while (first > fused->source_count && keeps_rules(loop, fused, bands, first - 1)) {
        const struct tsi_chunk_op *op = &fused->inner.ops[--first];
        for (int k = 0; k < op->input_count; k++) {
            if (op->inputs[k].op >= fused->source_count) {
                add_reader(fused, bands, first, k);
            }
        }
    }
    return first;
}

int64_t
tsi_bands_extent(const struct tsi_grid *loop, const struct tsi_fused *fused, int stage, int axis)
{
    const struct tsi_band_stage *halo = &fused->bands->stages[stage];
    const int tie = tsi_bands_tie(fused->bands, stage, axis);
    const struct tsi_chunk_op *op = &fused->inner.ops[stage];
    if (halo->folds_rows && (op->tile.reduce.axes >> axis & 1) != 0) {
        return 1;
    }
    return tie < 0 ? op->loop.axis[axis].size
                   : tsi_axis_chunk_size_max(&loop->axis[tie]) + halo->high[tie] - halo->low[tie];
}
