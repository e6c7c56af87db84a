// SPDX-License-Identifier: Apache-2.0
//
// Arrays of indices: those that a plan lists, the places of points, and which chunk each one names.
// All boxes here are of int64.

#include "engine/ops/indexing/indices_kernel.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/function/function.h"

tess_status
tsi_function_listed(tess_task *task)
{
    const tsi_listed_parameters *list = TSI_PARAMETERS(listed, task);
    const tess_box *result = &task->results[0];
    if (result->dtype != TESS_I64 || result->ndim != 1 || result->start[0] < 0 ||
        result->start[0] > list->count - result->count) {
        return tsi_function_refuse(task);
    }
    memcpy(result->data, list->elements + result->start[0],
           (size_t)result->count * sizeof(int64_t));
    return TESS_OK;
}

tess_status
tsi_indices_locate(int64_t *places, int64_t count, const int64_t *const *indices, int ndim,
                   const int64_t *cuts, struct tsi_error *error)
{
    for (int64_t k = 0; k < count; k++) {
        int64_t before = 0; // elements of the chunks before the point's, on the axes so far
        int64_t inside = 0;
        int64_t volume = 1;
        for (int a = 0; a < ndim; a++) {
            const int64_t size = cuts[2 * a];
            const int64_t step = cuts[2 * a + 1];
            const int64_t index = indices[a][k] + (indices[a][k] < 0 ? size : 0);
            if (index < 0 || index >= size) {
                return tsi_error_set(error, TESS_EINDEX,
                                     "index %" PRId64
                                     " is out of bounds for an axis with size %" PRId64,
                                     indices[a][k], size);
            }
            const int64_t start = step < size ? index - index % step : 0;
            const int64_t length = tsi_number_smaller(step, size - start);
            before = before * size + start * volume;
            inside = inside * length + (index - start);
            volume *= length;
        }
        places[k] = before + inside;
    }
    return TESS_OK;
}

// Inputs: indices, for each axis. `cuts` is as for tsi_indices_locate().
tess_status
tsi_function_locate(tess_task *task)
{
    const tess_box *result = &task->results[0];
    const int64_t *cuts = TSI_PARAMETERS(locate, task)->cuts;
    const int64_t *indices[TESS_NDIM_MAX] = {NULL};
    int64_t total = 1;
    if (result->dtype != TESS_I64 || TSI_PARAMETERS(locate, task)->count != 2 * task->input_count) {
        return tsi_function_refuse(task);
    }
    for (int a = 0; a < task->input_count; a++) {
        if (task->inputs[a].dtype != TESS_I64 || task->inputs[a].count != result->count ||
            !tsi_mul_i64(total, cuts[2 * a], &total) || cuts[2 * a + 1] < 1) {
            return tsi_function_refuse(task);
        }
        indices[a] = task->inputs[a].data;
    }
    return tsi_indices_locate(result->data, result->count, indices, task->input_count, cuts,
                              ((struct tsi_function_task *)task)->error);
}

// How many places of the input lie in each of `count` chunks of `step` rows.
static bool
count_places(const tess_task *task, int64_t step, int64_t *counts, int64_t count)
{
    const int64_t *places = task->inputs[0].data;
    if (task->inputs[0].dtype != TESS_I64 || task->results[0].dtype != TESS_I64 || step < 1) {
        return false;
    }
    memset(counts, 0, (size_t)count * sizeof *counts);
    for (int64_t k = 0; k < task->inputs[0].count; k++) {
        if (places[k] < 0 || places[k] / step >= count) {
            return false;
        }
        counts[places[k] / step]++;
    }
    return true;
}

// Input: places. The result has a count for each chunk that they may name.
tess_status
tsi_function_count_places(tess_task *task)
{
    const tess_box *result = &task->results[0];
    return count_places(task, TSI_PARAMETERS(count_places, task)->step, result->data, result->count)
               ? TESS_OK
               : tsi_function_refuse(task);
}

struct tsi_resources
tsi_resources_order_places(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes =
                                      (uint64_t)TSI_PARAMETERS(order_places, task)->receivers *
                                      sizeof(int64_t)};
}

// The indices that put places in the order of the chunks that they name, or with `is_back` the
// indices that undo this. Places of one chunk keep their order. A second input has the counts that
// the places must have.
tess_status
tsi_function_order_places(tess_task *task)
{
    const tsi_order_places_parameters order = *TSI_PARAMETERS(order_places, task);
    const tess_box *result = &task->results[0];
    if (order.receivers < 1 || order.receivers > INT32_MAX ||
        result->count != task->inputs[0].count || result->ndim != 1) {
        return tsi_function_refuse(task);
    }
    int64_t *next = task->take(task, tsi_resources_order_places(task).workspace_bytes);
    if (next == NULL || !count_places(task, order.step, next, order.receivers)) {
        return tsi_function_refuse(task);
    }
    const tess_box *counted = task->input_count > 1 ? &task->inputs[1] : nullptr;
    if (counted != nullptr && (counted->dtype != TESS_I64 || counted->count != order.receivers)) {
        return tsi_function_refuse(task);
    }
    if (counted != nullptr &&
        memcmp(counted->data, next, (size_t)order.receivers * sizeof *next) != 0) {
        return task->fail(task, TESS_ESHAPE,
                          "the source of the indices has changed since they were counted; index "
                          "again, or persist the indices");
    }
    for (int64_t c = 0, sum = 0; c < order.receivers; c++) {
        sum += next[c];
        next[c] = sum - next[c];
    }
    const int64_t *places = task->inputs[0].data;
    uint64_t *out = result->data;
    for (int64_t k = 0; k < result->count; k++) {
        const int64_t rank = next[places[k] / order.step]++;
        out[order.is_back ? k : rank] =
            (uint64_t)result->start[0] + (uint64_t)(order.is_back ? rank : k);
    }
    return TESS_OK;
}
