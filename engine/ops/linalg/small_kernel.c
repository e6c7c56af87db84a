// SPDX-License-Identifier: Apache-2.0
//
// The primitives for stacks of small real matrices. Each is a whole elimination in one pass over
// the stack, and none needs LAPACK.

#include "engine/ops/linalg/small_kernel.h"

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/linalg/dense_kernel.h"

struct tsi_resources
tsi_resources_small_solve(const tess_task *task)
{
    enum { ELEMENT_NS = 3 };
    return (struct tsi_resources){
        .cost_ns = tsi_saturate_multiply((uint64_t)task->inputs->count, ELEMENT_NS)};
}

static tess_status
run(tess_task *task, enum tsi_small_task kind)
{
    struct tsi_dense_job job = {.task = task, .dtype = task->inputs[0].dtype};
    const int64_t count = tsi_dense_match(&job);
    const struct tsi_dense result = job.matrix[task->input_count];
    const struct tsi_small stack = {
        .task = kind,
        .dtype = job.dtype,
        .count = count,
        .rows = job.matrix[0].rows,
        .columns = result.columns,
        .a = job.matrix[0].data,
        .b = job.matrix[1].data,
        .result = result.data,
    };
    if (count == 0 || (job.dtype != TESS_F32 && job.dtype != TESS_F64) ||
        stack.rows > TSI_SMALL_MAX || stack.columns > TSI_SMALL_MAX) {
        return tsi_function_refuse(task);
    }
    const int row = TSI_CHOSEN(tsi_isa_small)(&stack);
    if (row < 0) {
        return TESS_OK;
    }
    return kind == TSI_SMALL_CHOLESKY
               ? task->fail(task, TESS_EINVAL,
                            "the matrix is not positive definite in its first %d rows", row + 1)
               : task->fail(task, TESS_EINVAL, "the matrix is singular: pivot %d is 0", row);
}

tess_status
tsi_function_small_solve(tess_task *task)
{
    return run(task, TSI_SMALL_SOLVE);
}

tess_status
tsi_function_small_inv(tess_task *task)
{
    return run(task, TSI_SMALL_INVERT);
}

tess_status
tsi_function_small_pivots(tess_task *task)
{
    return run(task, TSI_SMALL_PIVOTS);
}

tess_status
tsi_function_small_det(tess_task *task)
{
    return run(task, TSI_SMALL_DETERMINANT);
}

tess_status
tsi_function_small_cholesky(tess_task *task)
{
    return run(task, TSI_SMALL_CHOLESKY);
}
