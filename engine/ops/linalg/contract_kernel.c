// SPDX-License-Identifier: Apache-2.0
//
// The product of two boxes over several axes at once. A box has no gaps, so neighbouring axes are
// one to it, and it is a stack of matrices without a copy.

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/kernel/kernel.h"
#include "engine/kernel/matmul.h"

static int64_t
count_of(const tess_box *box, int64_t first, int64_t end)
{
    int64_t count = 1;
    for (int64_t a = first; a < end; a++) {
        count *= box->size[a];
    }
    return count;
}

struct tsi_resources
tsi_resources_contract(const tess_task *task)
{
    enum { PRODUCTS_A_NS = 16 };
    const tsi_contract_parameters *axes = TSI_PARAMETERS(contract, task);
    const int64_t summed = count_of(task->inputs, axes->stack + axes->rows, task->inputs->ndim);
    return (struct tsi_resources){
        .cost_ns = tsi_saturate_multiply((uint64_t)task->results->count,
                                         (uint64_t)summed / PRODUCTS_A_NS + 1),
        .uses_blas = tsi_dtype_kind(task->inputs->dtype) == TSI_KIND_FLOAT};
}

// [stack, rows, summed] and [stack, summed, columns] to [stack, rows, columns]. The parameters are
// the numbers of axes of the stack and of the rows.
tess_status
tsi_function_contract(tess_task *task)
{
    const tsi_contract_parameters *axes = TSI_PARAMETERS(contract, task);
    const tess_box *x = &task->inputs[0];
    const tess_box *y = &task->inputs[1];
    const tess_box *result = task->results;
    const tess_dtype dtype = result->dtype;
    if (!tsi_dtype_is_real((int)dtype) || x->dtype != dtype || y->dtype != dtype || x->count == 0 ||
        y->count == 0 || axes->stack < 0 || axes->rows < 0 || axes->stack > x->ndim - axes->rows) {
        return tsi_function_refuse(task);
    }
    const int64_t stacked = count_of(x, 0, axes->stack);
    const int64_t m = count_of(x, axes->stack, axes->stack + axes->rows);
    const int64_t k = count_of(x, axes->stack + axes->rows, x->ndim);
    const int64_t n = y->count / (stacked * k);
    if (result->count % (stacked * m) != 0 || result->count / (stacked * m) != n) {
        return tsi_function_refuse(task);
    }
    struct tsi_error *error = ((struct tsi_function_task *)task)->error;
    tess_status status = tsi_kernel_matmul_begin(dtype, error);
    if (status != TESS_OK) {
        return status;
    }
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    const struct tsi_kernel_stack stack = {
        .dtype = dtype,
        .count = stacked,
        .m = m,
        .n = n,
        .k = k,
        .a = {.data = x->data, .step = k},
        .b = {.data = y->data, .step = n},
        .a_stride_bytes = m * k * bytes,
        .b_stride_bytes = k * n * bytes,
        .c = result->data,
    };
    status = tsi_kernel_matmul_stack(&stack, error);
    tsi_kernel_matmul_end(dtype);
    return status;
}
