// SPDX-License-Identifier: Apache-2.0
//
// Sources and results are derived from the operations that they stand for, in the planner and in
// the decoder alike, so they cannot disagree with them.

#include "engine/program/fused.h"

int
tsi_fused_product_axis(const struct tsi_chunk_op *stage)
{
    enum { I, J, K };
    const struct tsi_grid *loop = &stage->loop;
    if (loop->ndim != 3 || (loop->axis[I].size != 1 && loop->axis[J].size != 1)) {
        return -1;
    }
    const struct tsi_index_map *matrix = &stage->inputs[loop->axis[J].size == 1 ? 0 : 1].map;
    const int axis = matrix->ndim == 2 && matrix->axis[0].stride == 1 ? matrix->axis[0].axis : -1;
    const bool makes_column = axis == I && stage->matmul.finish && stage->array.ndim == 2 &&
                              stage->array.axis[1].size == 1;
    return axis == K || makes_column ? axis : -1;
}

bool
tsi_fused_is_stage(const struct tsi_chunk_op *op)
{
    bool is = op->work == TSI_WORK_MATMUL
                  ? tsi_fused_product_axis(op) >= 0
                  : op->work == TSI_WORK_TILE &&
                        (op->tile.sink == TSI_SINK_STORE || op->tile.sink == TSI_SINK_REDUCE);
    for (int i = 0; i < op->tile.instruction_count && is; i++) {
        is = op->tile.instructions[i].code != TSI_TILE_JOIN || op->tile.instructions[i].from > 0;
    }
    return is && tsi_grid_element_count(&op->loop) > 0;
}

bool
tsi_fused_accumulates(const struct tsi_chunk_op *stage)
{
    return stage->work == TSI_WORK_MATMUL ? tsi_fused_product_axis(stage) != 0
                                          : stage->tile.sink == TSI_SINK_REDUCE;
}

// Rows that are shorter than this are folded by another kernel if a tile has several of them
// (engine/exec/reductions/tile_fold.c). The two kernels agree for these reductions.
static bool
is_same_in_any_tiles(const struct tsi_tile_reduce *reduce, int64_t row)
{
    enum { LONG_ROW = 16 };
    const enum tsi_reduction reduction = (enum tsi_reduction)reduce->reduction;
    const bool is_extreme = reduction == TSI_REDUCE_MIN || reduction == TSI_REDUCE_MAX;
    return row >= LONG_ROW || reduction == TSI_REDUCE_SUM || reduction == TSI_REDUCE_MEAN ||
           reduction == TSI_REDUCE_ANY || reduction == TSI_REDUCE_ALL ||
           reduction == TSI_REDUCE_ARGMIN || reduction == TSI_REDUCE_ARGMAX ||
           (is_extreme && tsi_dtype_kind((tess_dtype)reduce->dtype) != TSI_KIND_FLOAT);
}

bool
tsi_fused_may_fold_rows(const struct tsi_chunk_op *stage)
{
    const struct tsi_tile_reduce *reduce = &stage->tile.reduce;
    if (stage->work != TSI_WORK_TILE || stage->tile.sink != TSI_SINK_REDUCE || !reduce->finish ||
        reduce->axes == 0 || tsi_tile_joined(&stage->tile) != 0) {
        return false;
    }
    const int kept = __builtin_ctz(reduce->axes);
    int64_t row = 1;
    bool may = kept > 0 && kept <= stage->array.ndim && stage->array.ndim <= stage->loop.ndim;
    for (int a = 0; a < stage->loop.ndim && may; a++) {
        const struct tsi_axis *axis = &stage->loop.axis[a];
        may = a < kept ? tsi_axis_equal(axis, &stage->array.axis[a])
                       : (reduce->axes >> a & 1) != 0 && axis->count == 1;
        row *= a < kept ? 1 : axis->size;
    }
    return may && is_same_in_any_tiles(reduce, row);
}

bool
tsi_fused_describe_sources(const struct tsi_chunk_op *ops, const struct tsi_chunk_op *op)
{
    for (int i = 0; i < op->fused->source_count; i++) {
        const struct tsi_fused_source source = op->fused->sources[i];
        if (source.input >= op->input_count) {
            return false;
        }
        const struct tsi_chunk_op *from = &ops[op->inputs[source.input].op];
        const bool is_result = from->result_count > 0;
        if (source.result >= (is_result ? from->result_count : 1) || from->is_planes ||
            from->work == TSI_WORK_FILE || !tsi_chunk_op_has_output(from) ||
            (is_result && tsi_chunk_op_result_planes(from, source.result) >= 0)) {
            return false;
        }
        const struct tsi_grid *grid = is_result ? &from->results[source.result].grid : &from->array;
        op->fused->inner.ops[i] = (struct tsi_chunk_op){
            .work = from->work == TSI_WORK_FOREIGN ? TSI_WORK_FOREIGN : TSI_WORK_KEPT,
            .dtype = is_result ? from->results[source.result].dtype : from->dtype,
            .loop = *grid,
            .array = *grid};
    }
    return true;
}

void
tsi_fused_describe_outputs(struct tsi_chunk_op *op)
{
    const struct tsi_fused *fused = op->fused;
    const struct tsi_chunk_op *first = &fused->inner.ops[fused->outputs[0]];
    const bool is_one = fused->output_count == 1;
    op->dtype = is_one ? first->dtype : (uint8_t)TESS_U8;
    op->is_planes = is_one && first->is_planes;
    op->plane_reduction = first->plane_reduction;
    op->array = is_one ? first->array : op->loop;
    op->result_count = is_one ? 0 : fused->output_count;
    for (int i = 0; i < op->result_count; i++) {
        const struct tsi_chunk_op *output = &fused->inner.ops[fused->outputs[i]];
        op->results[i] = (struct tsi_result){output->dtype, output->array};
    }
}
