// SPDX-License-Identifier: Apache-2.0
//
// A box of weights slides over a box of elements, wherever it lies inside. Each weight is one
// offset in memory, so any number of axes is one loop along the rows of the result.

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/kernel/stencil.h"
#include "engine/ops/signal/sliding_kernel.h"

static bool
fits(const tess_box *x, const tess_box *weights, const tess_box *result)
{
    const tess_dtype dtype = x->dtype;
    return (dtype == TESS_F32 || dtype == TESS_F64 || dtype == TESS_I64) &&
           weights->dtype == dtype && result->dtype == dtype &&
           tsi_sliding_fits(x, weights, result);
}

struct tsi_resources
tsi_resources_correlate(const tess_task *task)
{
    enum { PRODUCTS_A_NS = 8 };
    const uint64_t weights = (uint64_t)task->inputs[1].count;
    return (struct tsi_resources){.workspace_bytes = weights * sizeof(int64_t),
                                  .cost_ns = tsi_saturate_multiply((uint64_t)task->results->count,
                                                                   weights / PRODUCTS_A_NS + 1)};
}

tess_status
tsi_function_correlate(tess_task *task)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *weights = &task->inputs[1];
    const tess_box *result = task->results;
    if (!fits(x, weights, result)) {
        return tsi_function_refuse(task);
    }
    int64_t *offsets = task->take(task, tsi_resources_correlate(task).workspace_bytes);
    if (offsets == NULL) {
        return TESS_ENOMEM;
    }
    for (int64_t k = 0; k < weights->count; k++) {
        offsets[k] = tsi_sliding_offset(x, weights, k);
    }
    const struct tsi_stencil stencil = {x->dtype, weights->count, weights->data, offsets};
    tsi_stencil_loop *loop = TSI_CHOSEN(tsi_isa_stencil);
    const int64_t bytes = (int64_t)tess_dtype_bytes(x->dtype);
    const int64_t row = tsi_sliding_row(weights, result);
    for (int64_t at = 0, run; at < result->count; at += run) {
        if (task->is_cancelled(task)) {
            return TESS_ECANCELLED;
        }
        run = tsi_number_smaller(row - at % row, TSI_SLIDING_RUN);
        loop(&stencil, run, (char *)x->data + tsi_sliding_offset(x, result, at) * bytes,
             (char *)result->data + at * bytes);
    }
    return TESS_OK;
}
