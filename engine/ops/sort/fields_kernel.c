// SPDX-License-Identifier: Apache-2.0
//
// Packs the fields of a table (fields.h) into records, and takes them out again.

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"

void
tsi_rule_records_pack(const void *parameters, const struct tsi_grid *const *inputs,
                      struct tsi_grid *result)
{
    const int64_t words = ((const tsi_records_pack_parameters *)parameters)->words;
    const struct tsi_axis *line = &inputs[0]->axis[result->ndim - 1];
    result->axis[result->ndim - 1] =
        tsi_axis_regular(tsi_saturate_multiply_i64(line->size, words),
                         tsi_saturate_multiply_i64(tsi_axis_chunk_size(line, 0), words));
}

// `flags` has those of each input. A word beyond the inputs is the index in the line.
tess_status
tsi_function_records_pack(tess_task *task)
{
    const tsi_records_pack_parameters *pack = TSI_PARAMETERS(records_pack, task);
    const tess_box *first = &task->inputs[0];
    const int fields = task->input_count;
    struct tsi_records out;
    if (!tsi_records_of(&task->results[0], pack->words, &out) || first->ndim == 0 ||
        out.words < fields || out.words > fields + 1 || pack->count < fields) {
        return tsi_function_refuse(task);
    }
    for (int f = 0; f < fields; f++) {
        if (!tsi_dtype_is_real((int)task->inputs[f].dtype) || task->inputs[f].count != out.count) {
            return tsi_function_refuse(task);
        }
        tsi_ordinal_read(&task->inputs[f], 0, out.count, pack->flags[f], out.data + f, out.words);
    }
    const int64_t length = first->size[first->ndim - 1];
    const uint64_t start = (uint64_t)first->start[first->ndim - 1] + tsi_ordinal_missing(TESS_I64);
    for (int64_t line = 0; out.words > fields && line < out.count; line += length) {
        for (int64_t i = 0; i < length; i++) {
            out.data[(line + i) * out.words + fields] = start + (uint64_t)i;
        }
    }
    return TESS_OK;
}

void
tsi_rule_records_field(const void *parameters, const struct tsi_grid *const *inputs,
                       struct tsi_grid *result)
{
    const int64_t words = ((const tsi_records_field_parameters *)parameters)->words;
    const struct tsi_axis *line = &inputs[0]->axis[result->ndim - 1];
    result->axis[result->ndim - 1] =
        tsi_axis_regular(line->size / words, tsi_axis_chunk_size(line, 0) / words);
}

tess_status
tsi_function_records_field(tess_task *task)
{
    const tsi_records_field_parameters *field = TSI_PARAMETERS(records_field, task);
    const tess_box *out = &task->results[0];
    struct tsi_records in;
    if (!tsi_records_of(&task->inputs[0], field->words, &in) || in.count != out->count ||
        field->word < 0 || field->word >= in.words || !tsi_dtype_is_real((int)out->dtype)) {
        return tsi_function_refuse(task);
    }
    tsi_ordinal_write(out, 0, in.count, field->flags, in.data + field->word, in.words);
    return TESS_OK;
}
