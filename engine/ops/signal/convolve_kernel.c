// SPDX-License-Identifier: Apache-2.0
//
// A box of weights slides over a box of elements, wherever it lies inside. Each weight is one
// offset in memory, so any number of axes is one loop along the rows of the result.

#include <math.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/kernel/stencil.h"
#include "engine/ops/signal/sliding_kernel.h"

enum { PRODUCTS_A_NS = 8 };

struct correlation {
    const tess_task *task;
    struct tsi_stencil stencil;
};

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
    const uint64_t weights = (uint64_t)task->inputs[1].count;
    return (struct tsi_resources){.workspace_bytes = weights * sizeof(int64_t),
                                  .cost_ns = tsi_saturate_multiply((uint64_t)task->results->count,
                                                                   weights / PRODUCTS_A_NS + 1)};
}

static void
correlate_runs(const void *context, struct tsi_part *part)
{
    const struct correlation *work = context;
    tsi_stencil_loop *loop = TSI_CHOSEN(tsi_isa_stencil);
    const int64_t row = tsi_sliding_row(&work->task->inputs[1], work->task->results);
    for (int64_t i = part->first, at = tsi_sliding_start(row, i); i < part->end; i++) {
        const struct tsi_sliding_run run = tsi_sliding_next(work->task, row, &at);
        loop(&work->stencil, run.count, run.in, run.out);
    }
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
    const struct correlation work = {task, {x->dtype, weights->count, weights->data, offsets}};
    return tsi_parts_run(task, tsi_sliding_runs(task, weights->count / PRODUCTS_A_NS + 1, 0),
                         correlate_runs, &work);
}

static double
read_float(const tess_box *box, int64_t index)
{
    return box->dtype == TESS_F32 ? ((const float *)box->data)[index]
                                  : ((const double *)box->data)[index];
}

static bool
are_finite(const tess_box *weights)
{
    bool are = true;
    for (int64_t k = 0; k < weights->count && weights->dtype != TESS_I64; k++) {
        are &= isfinite(read_float(weights, k));
    }
    return are;
}

static bool
is_padding(const tess_box *x, const int64_t *inside, int64_t offset)
{
    for (int a = x->ndim - 1; a >= 0; offset /= x->size[a--]) {
        const int64_t index = x->start[a] + offset % x->size[a];
        if (index < inside[2 * a] || index >= inside[2 * a + 1]) {
            return true;
        }
    }
    return false;
}

// Computes element `i` of the result again if its window has padding, and leaves that out.
static void
skip_padding(const tess_task *task, const int64_t *inside, int64_t i)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *weights = &task->inputs[1];
    const int64_t first = tsi_sliding_offset(x, task->results, i);
    const int64_t last = first + tsi_sliding_offset(x, weights, weights->count - 1);
    if (!is_padding(x, inside, first) && !is_padding(x, inside, last)) {
        return;
    }
    double sum = 0;
    for (int64_t k = 0; k < weights->count; k++) {
        const int64_t at = first + tsi_sliding_offset(x, weights, k);
        sum += is_padding(x, inside, at) ? 0 : read_float(x, at) * read_float(weights, k);
    }
    if (x->dtype == TESS_F32) {
        ((float *)task->results->data)[i] = (float)sum;
    } else {
        ((double *)task->results->data)[i] = sum;
    }
}

// A weight that is not finite would turn the zeros of the padding into NaN.
tess_status
tsi_function_correlate_padded(tess_task *task)
{
    const tsi_correlate_padded_parameters *frame = TSI_PARAMETERS(correlate_padded, task);
    if (frame->count != INT64_C(2) * task->inputs[0].ndim) {
        return tsi_function_refuse(task);
    }
    const tess_status status = tsi_function_correlate(task);
    if (status == TESS_OK && !are_finite(&task->inputs[1])) {
        for (int64_t i = 0; i < task->results->count; i++) {
            skip_padding(task, frame->inside, i);
        }
    }
    return status;
}

// Makes an array of weights that the caller has given as numbers.
tess_status
tsi_function_filter_taps(tess_task *task)
{
    const tsi_filter_taps_parameters *taps = TSI_PARAMETERS(filter_taps, task);
    if (task->results->dtype != TESS_F64 || task->results->count != taps->count ||
        taps->count < 1) {
        return tsi_function_refuse(task);
    }
    memcpy(task->results->data, taps->values, (size_t)taps->count * sizeof(double));
    return TESS_OK;
}
