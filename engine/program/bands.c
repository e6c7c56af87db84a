// SPDX-License-Identifier: Apache-2.0
//
// Assigns buffers to the stages of a fused operation.
//
// A stage may use a buffer once all readers of the previous user have run. It lies behind the carry
// of that user, so it overwrites only rows that are no longer needed. Any number of steps of a
// stencil thus alternate between two buffers.
//
// A stage that only copies, such as an assignment to a slice, takes over the memory of the input
// that supplies most of its elements, if it is the last to read them. These need no copy then.

#include "engine/program/bands.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"

enum {
    GAPPED_ROW_BYTES_MIN = 1024, // shorter rows must be consecutive, so that tiles are spans
    CARRIES_PER_BUFFER = 2,      // the more, the less often the carry is moved
    NOTE_BYTES = 8192,           // that a task keeps for each output, and for itself
};

#define BUFFER_BYTES_MAX (UINT64_C(1) << 40)

static bool
only_copies(const struct tsi_chunk_op *op)
{
    return op->tile.instruction_count == 1 && op->tile.instructions[0].operand == 0 &&
           (op->tile.instructions[0].code == TSI_TILE_LOAD ||
            op->tile.instructions[0].code == TSI_TILE_JOIN);
}

static bool
may_take_over(const struct tsi_fused *fused, int index, int k)
{
    const struct tsi_chunk_op *op = &fused->inner.ops[index];
    const struct tsi_input *input = &op->inputs[k];
    const struct tsi_chunk_op *source = &fused->inner.ops[input->op];
    const struct tsi_band_stage *host = &fused->bands->stages[index];
    const struct tsi_band_stage *guest = &fused->bands->stages[input->op];
    const int band = fused->band_axis;
    bool may = source->work == TSI_WORK_TILE && !guest->folds_rows &&
               source->dtype == op->tile.instructions[0].dtype && guest->last_reader == index &&
               input->map.ndim == op->loop.ndim &&
               (band < 0 || guest->tail == host->high[band] + host->shift[k][band]);
    for (int i = 0; i < op->input_count; i++) {
        may = may && (i == k || op->inputs[i].op != input->op);
    }
    for (int a = 0; a < op->loop.ndim && may; a++) {
        const struct tsi_map_axis *rule = &input->map.axis[a];
        const bool is_inside =
            rule->offset <= 0 && source->loop.axis[a].size - rule->offset <= op->loop.axis[a].size;
        may = rule->axis == a && rule->stride == 1 &&
              (is_inside || (fused->bands->tied >> a & 1) != 0);
    }
    return may;
}

static void
find_guest(const struct tsi_fused *fused, int index)
{
    const struct tsi_chunk_op *op = &fused->inner.ops[index];
    struct tsi_band_stage *stages = fused->bands->stages;
    stages[index].guest = stages[index].host = stages[index].buffer = -1;
    for (int k = 0; k < op->input_count && stages[index].body == NULL; k++) {
        const struct tsi_chunk_op *source = &fused->inner.ops[op->inputs[k].op];
        if (2 * tsi_grid_element_count(&source->array) >= tsi_grid_element_count(&op->loop)) {
            if (may_take_over(fused, index, k)) {
                stages[index].guest = k;
                stages[op->inputs[k].op].host = index;
            }
            return;
        }
    }
}

static int
find_buffer(struct tsi_bands *bands, int index, int64_t row_bytes, int64_t element_bytes)
{
    for (int i = 0; i < bands->buffer_count; i++) {
        const int64_t gap = bands->buffers[i].row_bytes - row_bytes;
        if (bands->buffers[i].busy_until < index && gap >= 0 && gap % element_bytes == 0 &&
            gap <= (row_bytes >= GAPPED_ROW_BYTES_MIN ? row_bytes : 0)) {
            return i;
        }
    }
    bands->buffers[bands->buffer_count].row_bytes = row_bytes;
    return bands->buffer_count++;
}

// Places a stage in a free buffer, with room for all stages that will take over its memory.
static void
place_anew(const struct tsi_chunk_op *op, int index)
{
    const struct tsi_fused *fused = op->fused;
    struct tsi_band_stage *stages = fused->bands->stages;
    struct tsi_band_stage *stage = &stages[index];
    const struct tsi_chunk_op *own = &fused->inner.ops[index];
    const int ndim = tsi_bands_shape(fused, index)->ndim;
    const int64_t element_bytes = (int64_t)tess_dtype_bytes(
        (tess_dtype)(tsi_bands_folds_tiles(fused, index) ? own->tile.reduce.dtype : own->dtype));
    int64_t bytes = element_bytes;
    for (int a = ndim - 1; a >= 0; a--) {
        const bool is_tied = (fused->bands->tied >> a & 1) != 0;
        int last = index;
        stage->first[a] = is_tied ? stage->low[a] : 0;
        while (!is_tied && stages[last].host >= 0) {
            last = stages[last].host;
            stage->first[a] += fused->inner.ops[last].inputs[stages[last].guest].map.axis[a].offset;
        }
        stage->stride[a] = bytes;
        if (a != fused->band_axis) {
            bytes = tsi_saturate_multiply_i64(bytes, tsi_bands_extent(&op->loop, fused, last, a));
        }
    }
    stage->buffer = find_buffer(fused->bands, index, bytes, element_bytes);
}

static void
place_over_guest(const struct tsi_fused *fused, int index)
{
    struct tsi_band_stage *stage = &fused->bands->stages[index];
    const struct tsi_input *input = &fused->inner.ops[index].inputs[stage->guest];
    const struct tsi_band_stage *guest = &fused->bands->stages[input->op];
    stage->buffer = guest->buffer;
    for (int a = 0; a < input->map.ndim; a++) {
        const bool is_tied = (fused->bands->tied >> a & 1) != 0;
        stage->first[a] =
            guest->first[a] - (is_tied ? stage->shift[stage->guest][a] : input->map.axis[a].offset);
        stage->stride[a] = guest->stride[a];
    }
}

// The most rows that a tile of a reduction has. An incomplete tile waits for the next round.
static int64_t
count_tile_rows(const struct tsi_chunk_op *op, int band_axis)
{
    int64_t rows = TSI_TILE_ELEMENTS;
    for (int a = band_axis + 1; a < op->loop.ndim; a++) {
        rows /= tsi_axis_chunk_size_min(&op->loop.axis[a]);
    }
    return rows;
}

static void
place(const struct tsi_chunk_op *op, int index)
{
    const struct tsi_fused *fused = op->fused;
    const struct tsi_chunk_op *own = &fused->inner.ops[index];
    struct tsi_band_stage *stage = &fused->bands->stages[index];
    const int band = fused->band_axis;
    if (stage->guest < 0) {
        place_anew(op, index);
    } else {
        place_over_guest(fused, index);
    }
    struct tsi_band_buffer *buffer = &fused->bands->buffers[stage->buffer];
    buffer->busy_until = stage->last_reader;
    if (band >= 0) {
        stage->tail -= tsi_bands_folds_tiles(fused, index) ? count_tile_rows(own, band) : 0;
        stage->first[band] = stage->high[band] + buffer->carry;
        stage->stride[band] = buffer->row_bytes;
        buffer->carry = tsi_number_smaller(buffer->carry + stage->high[band] - stage->tail,
                                           (int64_t)BUFFER_BYTES_MAX);
    }
    buffer->rows = band < 0 ? 1 : fused->band_rows + CARRIES_PER_BUFFER * buffer->carry;
}

static bool
make_body(struct tsi_arena *arena, const struct tsi_chunk_op *op, struct tsi_band_stage *stage)
{
    const struct tsi_tile *tile = &op->tile;
    stage->body = only_copies(op) && !stage->folds_rows ? NULL : op;
    if (stage->body == NULL || stage->folds_rows ||
        (tile->sink == TSI_SINK_STORE && tsi_tile_joined(tile) == 0)) {
        return true;
    }
    struct tsi_chunk_op *body = tsi_arena_copy(arena, op, sizeof *op);
    struct tsi_tile_instruction *steps =
        tsi_arena_copy(arena, tile->instructions, (size_t)tile->instruction_count * sizeof *steps);
    if (body == NULL || steps == NULL) {
        return false;
    }
    for (int i = 0; i < tile->instruction_count; i++) {
        if (steps[i].code == TSI_TILE_JOIN) {
            steps[i].code = TSI_TILE_LOAD;
            steps[i].from = steps[i].in[0] = 0;
        }
    }
    body->tile.instructions = steps;
    body->tile.sink = TSI_SINK_STORE;
    stage->body = body;
    return true;
}

// Stages that accumulate keep their workspace throughout. The others use theirs in turn.
static void
add_costs(const struct tsi_chunk_op *op)
{
    const struct tsi_fused *fused = op->fused;
    struct tsi_bands *bands = fused->bands;
    size_t kept = (size_t)(fused->output_count + fused->source_count + 1) * NOTE_BYTES;
    size_t passing = 0;
    for (int i = 0; i < bands->buffer_count; i++) {
        const struct tsi_band_buffer *buffer = &bands->buffers[i];
        bands->buffer_bytes =
            tsi_saturate_add(bands->buffer_bytes, tsi_saturate_multiply((size_t)buffer->rows,
                                                                        (size_t)buffer->row_bytes));
    }
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        const struct tsi_chunk_op *stage = &fused->inner.ops[i];
        if (stage->work == TSI_WORK_MATMUL || tsi_fused_accumulates(stage)) {
            kept = tsi_saturate_add(kept, tsi_chunk_op_workspace_max(&fused->inner, stage));
        }
        passing = tsi_number_larger_u64(passing, tsi_chunk_op_tile_bytes(stage, TSI_TILE_ELEMENTS));
        bands->cost_ns =
            tsi_saturate_add(bands->cost_ns, tsi_chunk_op_cost_ns(&fused->inner, stage));
    }
    bands->workspace_bytes = tsi_saturate_add(tsi_saturate_add(kept, passing), bands->buffer_bytes);
}

static bool
allocate(struct tsi_arena *arena, struct tsi_fused *fused)
{
    const size_t count = (size_t)fused->inner.op_count;
    struct tsi_bands *bands = fused->bands = tsi_arena_alloc(arena, sizeof *bands);
    if (bands == NULL) {
        return false;
    }
    bands->has_sources = true;
    bands->stages = tsi_arena_alloc(arena, count * sizeof *bands->stages);
    bands->buffers = tsi_arena_alloc(arena, count * sizeof *bands->buffers);
    bool in_memory = bands->stages != NULL && bands->buffers != NULL;
    for (int i = fused->source_count; i < fused->inner.op_count && in_memory; i++) {
        const struct tsi_chunk_op *op = &fused->inner.ops[i];
        struct tsi_band_stage *stage = &bands->stages[i];
        stage->shift = tsi_arena_alloc(arena, (size_t)op->input_count * sizeof *stage->shift);
        in_memory = stage->shift != NULL;
    }
    return in_memory;
}

tess_status
tsi_bands_make(struct tsi_arena *arena, const struct tsi_chunk_op *op)
{
    struct tsi_fused *fused = op->fused;
    if (!allocate(arena, fused)) {
        return TESS_ENOMEM;
    }
    for (int i = 0; i < fused->output_count; i++) {
        fused->bands->stages[fused->outputs[i]].is_output = true;
    }
    if (tsi_bands_find_halos(&op->loop, fused, fused->bands) != fused->source_count) {
        return TESS_EPROTOCOL;
    }
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        if (!make_body(arena, &fused->inner.ops[i], &fused->bands->stages[i])) {
            return TESS_ENOMEM;
        }
        find_guest(fused, i);
    }
    for (int i = fused->source_count; i < fused->inner.op_count; i++) {
        if (fused->bands->stages[i].row_axis == 0) {
            place(op, i);
        }
    }
    add_costs(op);
    return fused->bands->buffer_bytes < BUFFER_BYTES_MAX ? TESS_OK : TESS_EPROTOCOL;
}
