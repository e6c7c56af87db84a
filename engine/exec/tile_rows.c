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
is_sum_of_chunk(const struct tsi_run *run, const struct tsi_tile_fold *fold)
{
    const struct tsi_tile *const tile = &run->op->tile;
    return run->op->input_count == 1 && tile->instruction_count == 1 &&
           tile->instructions[0].code == TSI_TILE_LOAD && fold->linear->down != NULL &&
           (tile->reduce.reduction == TSI_REDUCE_SUM ||
            tile->reduce.reduction == TSI_REDUCE_MEAN) &&
           run->task->program->ops[run->op->inputs[0].op].work != TSI_WORK_FILE;
}

// Whether the first axis alone is folded, and the others are one span that is aligned.
static bool
has_long_rows(const struct tsi_tile_fold *fold, const struct tsi_operand *view)
{
    const struct tsi_tiling *const tiling = fold->tiling;
    const int64_t bytes = fold->element_bytes;
    bool has = tiling->ndim > 1 && tiling->block[0] == 1 && fold->acc_step[tiling->axis[0]] == 0 &&
               view->data != NULL && !view->swapped && (uintptr_t)view->data % (size_t)bytes == 0 &&
               view->stride[tiling->axis[0]] % bytes == 0;
    for (int i = 1; i < tiling->ndim && has; i++) {
        const int64_t step = fold->acc_step[tiling->axis[i]];
        has = step != 0 && view->stride[tiling->axis[i]] == step * bytes;
    }
    return has;
}

tess_status
tsi_tile_rows_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                   const struct tsi_operand *views, bool *is_done)
{
    *is_done = is_sum_of_chunk(run, fold) && has_long_rows(fold, views);
    if (!*is_done) {
        return TESS_OK;
    }
    const int64_t rows = fold->tiling->size[0];
    struct tsi_kernel_term terms[2] = {{.step = views->stride[fold->tiling->axis[0]], .scale = 1}};
    for (int64_t column = 0; column < fold->accumulators; column += COLUMNS_MAX) {
        for (int64_t row = 0; row < rows; row += ROWS_MAX) {
            const tess_status status = tsi_run_check(run);
            if (status != TESS_OK) {
                return status;
            }
            terms[0].data = views->data + row * terms[0].step + column * fold->element_bytes;
            fold->linear->down(tsi_number_smaller(rows - row, ROWS_MAX),
                               tsi_number_smaller(fold->accumulators - column, COLUMNS_MAX), terms,
                               (double *)fold->planes[0] + column);
        }
    }
    return TESS_OK;
}
