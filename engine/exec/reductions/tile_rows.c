// SPDX-License-Identifier: Apache-2.0
//
// A tile has a piece of one such row, so memory would be read in one short stream after another.
// The kernel takes several rows at once. Each accumulator gets its elements in the same order.

#include "engine/exec/reductions/tile_rows.h"

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/exec/threads/share.h"

// Their accumulators stay in the second cache.
#define COLUMNS_MAX 16384
// Strips begin at multiples of this.
#define STRIP_UNIT 512
// Between two looks at whether the task is cancelled.
#define ROWS_MAX 32

// Whether the program loads one input, or multiplies two.
static bool
is_load_or_product(const struct tsi_chunk_op *op)
{
    const struct tsi_tile_instruction *const steps = op->tile.instructions;
    if (op->input_count == 1) {
        return op->tile.instruction_count == 1 && steps[0].code == TSI_TILE_LOAD;
    }
    return op->input_count == 2 && op->tile.instruction_count == 3 &&
           steps[0].code == TSI_TILE_LOAD && steps[1].code == TSI_TILE_LOAD &&
           steps[0].operand != steps[1].operand && steps[2].code == TSI_TILE_MAP &&
           steps[2].operand == TSI_OP_MULTIPLY && steps[2].in[0] != steps[2].in[1];
}

static bool
is_sum_of_chunks(const struct tsi_run *run, const struct tsi_operand *views)
{
    const struct tsi_tile_reduce *const reduce = &run->op->tile.reduce;
    bool is = is_load_or_product(run->op) && run->kernel->sum[reduce->dtype].down != NULL &&
              (reduce->reduction == TSI_REDUCE_SUM || reduce->reduction == TSI_REDUCE_MEAN);
    for (int i = 0; i < run->op->input_count && is; i++) {
        is = views[i].data != NULL && !views[i].swapped &&
             run->task->program->ops[run->op->inputs[i].op].work != TSI_WORK_FILE;
    }
    return is;
}

// The input that has one element for each row, or NULL.
static const struct tsi_operand *
find_weights(const struct tsi_run *run, const struct tsi_tiling *tiling,
             const struct tsi_operand *views)
{
    for (int k = 0; k < 2 && run->op->input_count == 2; k++) {
        bool is_constant = true;
        for (int i = 1; i < tiling->ndim; i++) {
            is_constant = is_constant && views[k].stride[tiling->axis[i]] == 0;
        }
        if (is_constant) {
            return &views[k];
        }
    }
    return NULL;
}

static const struct tsi_operand *
find_rows(const struct tsi_operand *views, const struct tsi_operand *weights)
{
    return weights != NULL && weights == views ? &views[1] : views;
}

// The first axis alone is folded, and the others are one span that is aligned.
bool
tsi_tile_rows_are(const struct tsi_run *run, const struct tsi_tiling *tiling,
                  const struct tsi_operand *views)
{
    if (tiling->ndim < 2 || tiling->block[0] > 1 || !is_sum_of_chunks(run, views)) {
        return false;
    }
    const struct tsi_operand *const weights = find_weights(run, tiling, views);
    const struct tsi_operand *const view = find_rows(views, weights);
    const uint32_t folded = run->op->tile.reduce.axes;
    int64_t stride = (int64_t)view->bytes;
    bool are = (weights != NULL || run->op->input_count == 1) &&
               (folded >> tiling->axis[0] & 1) != 0 && (uintptr_t)view->data % view->bytes == 0 &&
               view->stride[tiling->axis[0]] % stride == 0;
    for (int i = tiling->ndim - 1; i > 0 && are; i--) {
        are = (folded >> tiling->axis[i] & 1) == 0 && view->stride[tiling->axis[i]] == stride;
        stride *= tiling->size[i];
    }
    return are;
}

struct strips {
    const struct tsi_tile_fold *fold;
    const struct tsi_operand *views;
    const struct tsi_tile_at *at;
    int64_t count;
};

static tess_status
fold_strip(struct tsi_run *run, void *context, int64_t index)
{
    const struct strips *const strips = context;
    const struct tsi_tile_fold *const fold = strips->fold;
    const struct tsi_operand *const views = strips->views;
    const int64_t first = tsi_team_border(fold->accumulators, STRIP_UNIT, index, strips->count);
    const int64_t end = tsi_team_border(fold->accumulators, STRIP_UNIT, index + 1, strips->count);
    const int64_t rows = strips->at->end[0];
    const int axis = fold->tiling->axis[0];
    const struct tsi_operand *const weights = find_weights(run, fold->tiling, views);
    const struct tsi_operand *const view = find_rows(views, weights);
    struct tsi_kernel_rows part = {.step = view->stride[axis]};
    for (int64_t column = first; column < end; column += COLUMNS_MAX) {
        const int64_t columns = tsi_number_smaller(end - column, COLUMNS_MAX);
        void *const planes[TSI_ACC_PLANES_MAX] = {(double *)fold->planes[0] + column};
        fold->kernel->start(columns, planes);
        for (int64_t row = strips->at->first[0]; row < rows; row += ROWS_MAX) {
            const tess_status status = tsi_run_check(run);
            if (status != TESS_OK) {
                return status;
            }
            part.data = view->data + row * part.step + column * fold->element_bytes;
            if (weights != NULL) {
                part.scale_step = weights->stride[axis];
                part.scales = weights->data + row * part.scale_step;
            }
            fold->rows->down(tsi_number_smaller(rows - row, ROWS_MAX), columns, &part, planes[0]);
        }
    }
    return TESS_OK;
}

tess_status
tsi_tile_rows_fold(struct tsi_run *run, const struct tsi_tile_fold *fold,
                   const struct tsi_operand *views, const struct tsi_tile_at *at)
{
    const int64_t sections = fold->partials != NULL ? fold->sections.count : 1;
    const int64_t count =
        tsi_number_smaller(tsi_share_strips(run) / sections, fold->accumulators / STRIP_UNIT);
    struct strips strips = {fold, views, at, tsi_number_larger(count, 1)};
    return tsi_share_run(run, strips.count, fold_strip, &strips);
}
