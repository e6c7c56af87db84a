// SPDX-License-Identifier: Apache-2.0
//
// The tasks that only resumable writes have.

#include "engine/base/checksum.h"
#include "engine/function/function.h"

// The checksum includes the position, so that a sum of them depends on the order of the chunks.
tess_status
tsi_function_checksum_chunks(tess_task *task)
{
    const tess_box *box = &task->inputs[0];
    if (task->results[0].dtype != TESS_U64 || task->results[0].count != 1) {
        return tsi_function_refuse(task);
    }
    const uint64_t words[] = {
        tsi_checksum(box->data, (size_t)box->count * tess_dtype_bytes(box->dtype)),
        tsi_checksum(box->start, (size_t)box->ndim * sizeof box->start[0])};
    *(uint64_t *)task->results[0].data = tsi_checksum(words, sizeof words);
    return TESS_OK;
}

// Adds up a box of counts. The result may be empty.
tess_status
tsi_function_add_counts(tess_task *task)
{
    const tess_box *box = &task->inputs[0];
    const tess_box *result = task->results;
    if (box->dtype != TESS_U64 || result->dtype != TESS_U64 || result->count > 1) {
        return tsi_function_refuse(task);
    }
    uint64_t sum = 0;
    for (int64_t i = 0; i < box->count; i++) {
        sum += ((const uint64_t *)box->data)[i];
    }
    if (result->count > 0) {
        *(uint64_t *)result->data = sum;
    }
    return TESS_OK;
}
