// SPDX-License-Identifier: Apache-2.0
//
// Merges the accumulators of a window of chunks, in chunk order, into accumulators that start from
// nothing; so a node of a reduction tree gives the same bits whatever made its inputs.

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/exec/threads/share.h"

// Accumulators that take all chunks before the next do, so that they stay in the second cache.
#define STRIP_COUNT 16384

// The accumulators of all chunks that make a step worth sharing, and the unit of its borders.
enum { STEP_COUNT = 1 << 17, STEP_UNIT = 1024 };

struct merge {
    const struct tsi_kernel_reduction *kernel;
    struct tsi_acc_layout layout;
    unsigned char *memory;
    int64_t steps;
};

static tess_status
merge_strip(const struct tsi_run *run, const struct merge *merge, int64_t first, int64_t count)
{
    const struct tsi_kernel_reduction *const kernel = merge->kernel;
    const struct tsi_acc_layout *const layout = &merge->layout;
    size_t offset[TSI_ACC_PLANES_MAX] = {0};
    void *planes[TSI_ACC_PLANES_MAX] = {NULL};
    const void *other[TSI_ACC_PLANES_MAX] = {NULL};
    for (int k = 0; k < layout->planes; k++) {
        offset[k] = tsi_acc_offset(layout, k, run->elements) +
                    (size_t)first * tess_dtype_bytes(layout->dtype[k]);
        planes[k] = merge->memory + offset[k];
    }
    kernel->start(count, planes);
    for (size_t i = 0; i < run->task->chunk_count; i++) {
        const tess_status status = tsi_run_check(run);
        if (status != TESS_OK) {
            return status;
        }
        for (int k = 0; k < layout->planes; k++) {
            other[k] = (const unsigned char *)run->task->chunks[i].data + offset[k];
        }
        kernel->merge(count, planes, other);
    }
    return TESS_OK;
}

static tess_status
merge_step(struct tsi_run *run, void *context, int64_t index)
{
    const struct merge *const merge = context;
    const int64_t end = tsi_team_border(run->elements, STEP_UNIT, index + 1, merge->steps);
    tess_status status = tsi_run_check(run);
    for (int64_t first = tsi_team_border(run->elements, STEP_UNIT, index, merge->steps);
         first < end && status == TESS_OK; first += STRIP_COUNT) {
        status = merge_strip(run, merge, first, tsi_number_smaller(end - first, STRIP_COUNT));
    }
    return status;
}

tess_status
tsi_run_fold(struct tsi_run *run)
{
    const struct tsi_chunk_op *const source = &run->task->program->ops[run->op->inputs[0].op];
    const enum tsi_reduction reduction = source->plane_reduction;
    const tess_dtype dtype = (tess_dtype)source->dtype;
    const struct tsi_kernel_reduction *const kernel = &run->kernel->reduction[reduction][dtype];
    const struct tsi_acc_layout layout = tsi_acc_layout(reduction, dtype);
    // Folded axes of the loop have one element a chunk, so its elements are the accumulators.
    const int64_t count = run->elements;
    void *memory = run->task->out;
    void *planes[TSI_ACC_PLANES_MAX];
    if (kernel->merge == NULL) {
        return tsi_run_internal(run, "there is no such reduction");
    }
    if (!run->op->is_planes) {
        const tess_status status =
            tsi_run_take(run, tsi_acc_offset(&layout, layout.planes, count), &memory);
        if (status != TESS_OK) {
            return status;
        }
    }
    tsi_run_planes(&layout, count, memory, planes);
    struct merge merge = {
        kernel, layout, memory,
        tsi_number_larger(count * (int64_t)run->task->chunk_count / STEP_COUNT, 1)};
    const tess_status status = tsi_share_run(run, merge.steps, merge_step, &merge);
    if (status != TESS_OK || run->op->is_planes) {
        return status;
    }
    const double *const reals = run->op->call.arguments.reals;
    const struct tsi_run_results results = {reduction, dtype, reals[0], reals[1]};
    return tsi_run_finish(run, &results, count, planes);
}
