// SPDX-License-Identifier: Apache-2.0
//
// One line an operation: what it does, how many chunks of which size, what it reads and by which
// map, and how many instructions its tile program has.

#include "engine/plan/explain.h"

#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/plan/traffic.h"
#include "engine/program/fused.h"
#include "engine/program/needed.h"

static const char *
work_name(const struct tsi_chunk_op *op)
{
    switch (op->work) {
    case TSI_WORK_FOREIGN:
        return "memory";
    case TSI_WORK_KEPT:
        return "kept";
    case TSI_WORK_FILE:
        return "file";
    case TSI_WORK_MATMUL:
        return "matmul";
    case TSI_WORK_FUSED:
        return "fused";
    case TSI_WORK_CALL:
        return op->call.builtin == TSI_BUILTIN_NONE ? "call"
                                                    : op->call.function + strlen(TSI_FUNCTION_OWN);
    default:
        return op->tile.sink == TSI_SINK_STORE    ? "tile"
               : op->tile.sink == TSI_SINK_SWEEP  ? "tile, sweep"
               : op->tile.sink == TSI_SINK_REDUCE ? "tile, fold"
                                                  : "tile, write";
    }
}

static void
add_chunk_shape(const struct tsi_chunk_op *op, struct tsi_text *text)
{
    int64_t size[TESS_NDIM_MAX] = {0};
    char shape[TSI_SHAPE_TEXT_MAX];
    // The loop of some calls only numbers their chunks.
    const bool is_numbered = op->work == TSI_WORK_CALL && op->result_count == 0 &&
                             tsi_grid_chunk_elements_max(&op->loop) == 1;
    const struct tsi_grid *grid = is_numbered ? &op->array : &op->loop;
    for (int a = 0; a < grid->ndim; a++) {
        size[a] = tsi_axis_chunk_size_max(&grid->axis[a]);
    }
    tsi_text_add(text, "%s", tsi_text_shape(shape, grid->ndim, size));
}

static void
add_inputs(const struct tsi_program *program, const struct tsi_chunk_op *op, struct tsi_text *text)
{
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_input *input = &op->inputs[k];
        tsi_text_add(text, "%s %%%d (%s)", k == 0 ? "; reads" : ",", input->op,
                     tsi_index_map_name(&input->map, &op->loop, &program->ops[input->op].array));
    }
}

static void
add_op(const struct tsi_program *program, int i, uint64_t tasks, uint64_t moved,
       struct tsi_text *text)
{
    const struct tsi_chunk_op *op = &program->ops[i];
    char bytes[TSI_BYTES_TEXT_MAX];
    char place[256];
    tsi_chunk_op_place(op, place, sizeof place);
    tsi_text_add(text, "%%%-3d %-11s %s: ", i, work_name(op), place);
    if (tasks < op->task_count) {
        tsi_text_add(text, "%llu of ", (unsigned long long)tasks);
    }
    tsi_text_add(text, "%lld chunks of ", (long long)tsi_grid_chunk_count(&op->loop));
    add_chunk_shape(op, text);
    tsi_text_add(text, " %s", tess_dtype_name((tess_dtype)op->dtype));
    if (op->work != TSI_WORK_FILE) {
        tsi_text_add(text, ", %s each", tsi_text_bytes(bytes, tsi_chunk_op_bytes_max(op)));
    }
    if (op->work == TSI_WORK_TILE) {
        tsi_text_add(text, ", %d instructions", op->tile.instruction_count);
    }
    if (op->work == TSI_WORK_FUSED) {
        tsi_text_add(text, ", %d stages", op->fused->inner.op_count - op->fused->source_count);
    }
    if (op->work == TSI_WORK_FUSED && op->fused->band_axis >= 0) {
        tsi_text_add(text, " in bands of %lld", (long long)op->fused->band_rows);
    }
    if (tsi_chunk_op_reads_store(op)) {
        tsi_text_add(text, "; native reader");
    }
    if (op->leads) {
        tsi_text_add(text, "; leads its readers, slowest along axis %d", op->slowest_axis);
    }
    add_inputs(program, op, text);
    if (moved > 0) {
        tsi_text_add(text, "; fetches %s", tsi_text_bytes(bytes, moved));
    }
    tsi_text_add(text, "\n");
}

// A job of one pass that reads no files gets no line.
static void
add_passes(const struct tsi_estimate *estimate, struct tsi_text *text)
{
    char bytes[TSI_BYTES_TEXT_MAX];
    const int count = estimate->pass_count;
    if (count == 1 && estimate->passes[0].source_bytes == 0) {
        return;
    }
    for (int i = 0; i < count && i < TSI_ESTIMATE_PASSES_MAX; i++) {
        const struct tsi_estimate_pass *pass = &estimate->passes[i];
        const bool has_more = i == TSI_ESTIMATE_PASSES_MAX - 1 && count > TSI_ESTIMATE_PASSES_MAX;
        tsi_text_add(text, "pass %d of %d%s ", i + 1, count,
                     has_more ? ", with all later ones," : "");
        if (pass->source_bytes > 0) {
            tsi_text_add(text, "reads %s from files and ",
                         tsi_text_bytes(bytes, pass->source_bytes));
        }
        tsi_text_add(text, "holds up to %s\n", tsi_text_bytes(bytes, pass->held_bytes));
    }
}

void
tsi_explain(const struct tsi_program *program, const struct tsi_estimate_crew *crew,
            size_t program_bytes, struct tsi_text *text)
{
    const struct tsi_estimate estimate = tsi_estimate(program, crew);
    char a[TSI_BYTES_TEXT_MAX];
    char b[TSI_BYTES_TEXT_MAX];
    struct tsi_needed *hulls = tsi_needed_hulls_new(program);
    uint64_t *fetched = tsi_traffic_new(program, crew);
    uint64_t moved = fetched != NULL ? 0 : estimate.bytes_moved;
    for (int i = 0; i < program->op_count; i++) {
        const uint64_t own = fetched != NULL ? fetched[i] : 0;
        moved = tsi_saturate_add(moved, own);
        add_op(program, i, hulls != NULL ? (uint64_t)hulls[i].count : program->ops[i].task_count,
               own, text);
    }
    tsi_free(fetched);
    tsi_free(hulls);
    add_passes(&estimate, text);
    tsi_text_add(text, "%llu tasks; ", (unsigned long long)estimate.tasks);
    tsi_text_add(text, "%s read and %s written by tasks; ", tsi_text_bytes(a, estimate.bytes_read),
                 tsi_text_bytes(b, estimate.bytes_written));
    tsi_text_add(text, "exchanges move %s; ", tsi_text_bytes(a, moved));
    tsi_text_add(text, "predicted peak %s", tsi_text_bytes(a, estimate.peak_bytes));
    if (crew->workers > 1) {
        tsi_text_add(text, " at each of %d workers", crew->workers);
    }
    tsi_text_add(text, " with %d threads; ", crew->threads / crew->workers);
    if (estimate.spilled_bytes > 0) {
        tsi_text_add(text, "%s on disk; ", tsi_text_bytes(a, estimate.spilled_bytes));
    }
    tsi_text_add(text, "program of %s\n", tsi_text_bytes(a, program_bytes));
}
