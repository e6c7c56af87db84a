// SPDX-License-Identifier: Apache-2.0
//
// A tile has a piece of one such row, so memory would be read in one short stream after another.
// The kernel takes several rows at once. Each accumulator gets its elements in the same order.

#include "engine/exec/tile_rows.h"

#include "engine/base/number.h"

// Their accumulators stay in the second cache.
#define COLUMNS_MAX 16384
// Between two looks at whether the task is cancelled.
#define ROWS_MAX 32

static bool
is_sum_of_chunk(const struct tsi_run *run)
{
    const struct tsi_tile *const tile = &run->op->tile;
    return run->op->input_count == 1 && tile->instruction_count == 1 &&
           tile->instructions[0].code == TSI_TILE_LOAD &&
           run->kernel->linear[tile->reduce.dtype].down != NULL &&
           (tile->reduce.reduction == TSI_REDUCE_SUM ||
            tile->reduce.reduction == TSI_REDUCE_MEAN) &&
           run->task->program->ops[run->op->inputs[0].op].work != TSI_WORK_FILE;
}

// The first axis alone is folded, and the others are one span that is aligned.
bool
tsi_tile_rows_are(const struct tsi_run *run, const struct tsi_tiling *tiling,
                  const struct tsi_operand *views)
{
    if (tiling->ndim < 2 || tiling->block[0] > 1 || !is_sum_of_chunk(run) || views->data == NULL ||
        views->swapped) {
        return false;
    }
    const uint32_t folded = run->op->tile.reduce.axes;
    int64_t stride = (int64_t)views->bytes;
    bool are = (folded >> tiling->axis[0] & 1) != 0 && (uintptr_t)views->data % views->bytes == 0 &&
               views->stride[tiling->axis[0]] % stride == 0;
    for (int i = tiling->ndim - 1; i > 0 && are; i--) {
        are = (folded >> tiling->axis[i] & 1) == 0 && views->stride[tiling->axis[i]] == stride;
        stride *= tiling->size[i];
    }
    return are;
}

tess_status
tsi_tile_rows_fold(struct tsi_run *run, struct tsi_tile_fold *fold, const struct tsi_operand *views,
                   void *memory)
{
    fold->planes[0] = memory;
    const int64_t rows = fold->tiling->size[0];
    struct tsi_kernel_term terms[2] = {{.step = views->stride[fold->tiling->axis[0]], .scale = 1}};
    for (int64_t column = 0; column < fold->accumulators; column += COLUMNS_MAX) {
        const int64_t columns = tsi_number_smaller(fold->accumulators - column, COLUMNS_MAX);
        void *const planes[TSI_ACC_PLANES_MAX] = {(double *)memory + column};
        fold->kernel->start(columns, planes);
        for (int64_t row = 0; row < rows; row += ROWS_MAX) {
            const tess_status status = tsi_run_check(run);
            if (status != TESS_OK) {
                return status;
            }
            terms[0].data = views->data + row * terms[0].step + column * fold->element_bytes;
            fold->linear->down(tsi_number_smaller(rows - row, ROWS_MAX), columns, terms, planes[0]);
        }
    }
    return TESS_OK;
}
