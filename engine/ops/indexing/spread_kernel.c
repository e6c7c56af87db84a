// SPDX-License-Identifier: Apache-2.0
//
// Rows taken as often as a list says: of bool, which selects them, or of int64.

#include <inttypes.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/function/rows.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/indexing/mask_kernel.h"

static const struct tsi_mask_loops *
mask_loops(void)
{
    return TSI_CHOSEN(&tsi_mask_loops);
}

static tess_status
add_up(tess_task *task, const tess_box *list, int64_t *total)
{
    if (list->dtype != TESS_BOOL && list->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    *total = list->dtype == TESS_BOOL ? mask_loops()->count(list->data, list->count) : 0;
    for (int64_t k = 0; k < list->count && list->dtype == TESS_I64; k++) {
        const int64_t times = ((const int64_t *)list->data)[k];
        if (times < 0 || !tsi_add_i64(*total, times, total)) {
            return task->fail(task, times < 0 ? TESS_EINVAL : TESS_EOVERFLOW,
                              "an element cannot be repeated %" PRId64 " times", times);
        }
    }
    return TESS_OK;
}

void
tsi_rule_count_spread(const void *, const struct tsi_grid *const *inputs, struct tsi_grid *result)
{
    result->axis[0] = tsi_axis_regular(inputs[0]->axis[0].count, 1);
}

// The number of rows that a list takes.
tess_status
tsi_function_count_spread(tess_task *task)
{
    const tess_box *result = &task->results[0];
    return result->dtype == TESS_I64 && result->count == 1
               ? add_up(task, &task->inputs[0], result->data)
               : tsi_function_refuse(task);
}

TSI_ROWS_LOOP void
repeat_rows(unsigned char *out, int64_t count, const unsigned char *in, const int64_t *times,
            int64_t bytes)
{
    for (int64_t k = 0, done = 0; done < count; k++) {
        for (const int64_t end = done + times[k]; done < end; done++) {
            memcpy(out + done * bytes, in + k * bytes, (size_t)bytes);
        }
    }
}

static tess_status
fail_total(tess_task *task, int64_t total, int64_t counted)
{
    return task->fail(task, TESS_ESHAPE,
                      "%" PRId64 " elements are selected where %" PRId64 " were counted: "
                      "the source of the mask has changed since; select again, or persist it",
                      total, counted);
}

static tess_status
fail_changed(tess_task *task, const tess_box *mask, int64_t counted)
{
    return fail_total(task, mask_loops()->count(mask->data, mask->count), counted);
}

// Fails unless `list` takes `counted` rows.
static tess_status
check_total(tess_task *task, const tess_box *list, int64_t counted)
{
    int64_t total = 0;
    const tess_status status = add_up(task, list, &total);
    return status != TESS_OK || total == counted ? status : fail_total(task, total, counted);
}

// For each true element of a mask with one axis, its index / divisor % modulus.
tess_status
tsi_function_mask_indices(tess_task *task)
{
    const uint64_t divisor = (uint64_t)TSI_PARAMETERS(mask_indices, task)->divisor;
    const uint64_t modulus = (uint64_t)TSI_PARAMETERS(mask_indices, task)->modulus;
    const tess_box *mask = &task->inputs[0];
    const tess_box *result = &task->results[0];
    if (mask->dtype != TESS_BOOL || mask->ndim != 1 || result->dtype != TESS_I64 || divisor == 0 ||
        modulus == 0) {
        return tsi_function_refuse(task);
    }
    uint64_t *out = result->data;
    if (!mask_loops()->list(out, result->count, (uint64_t)mask->start[0], mask->data,
                            mask->count)) {
        return fail_changed(task, mask, result->count);
    }
    const bool stay = divisor == 1 && (uint64_t)(mask->start[0] + mask->count) <= modulus;
    for (int64_t k = 0; k < result->count && !stay; k++) {
        const uint64_t index = divisor > 1 ? out[k] / divisor : out[k];
        out[k] = index < modulus ? index : index % modulus;
    }
    return TESS_OK;
}

// Inputs: elements, the list.
tess_status
tsi_function_spread(tess_task *task)
{
    const tess_box *list = &task->inputs[1];
    struct tsi_rows in;
    struct tsi_rows out;
    if (!tsi_rows_of(task, &task->inputs[0], &in) || !tsi_rows_of(task, &task->results[0], &out) ||
        list->count != in.length) {
        return tsi_function_refuse(task);
    }
    if (list->dtype == TESS_BOOL) {
        return mask_loops()->pack(&out, &in, list->data) ? TESS_OK
                                                         : fail_changed(task, list, out.length);
    }
    const tess_status status = check_total(task, list, out.length);
    for (int64_t o = 0; status == TESS_OK && o < out.outer; o++) {
        TSI_ROWS_BY_BYTES(repeat_rows, in.bytes, tsi_rows_at(&out, o, 0), out.length,
                          tsi_rows_at(&in, o, 0), list->data);
    }
    return status;
}

// Inputs: elements, a mask, the values that replace the rows that it chooses.
tess_status
tsi_function_replace(tess_task *task)
{
    const tess_box *mask = &task->inputs[1];
    struct tsi_rows old;
    struct tsi_rows values;
    struct tsi_rows out;
    if (!tsi_rows_of(task, &task->inputs[0], &old) ||
        !tsi_rows_of(task, &task->inputs[2], &values) ||
        !tsi_rows_of(task, &task->results[0], &out) || mask->dtype != TESS_BOOL ||
        mask->count != old.length || out.length != old.length) {
        return tsi_function_refuse(task);
    }
    return mask_loops()->unpack(&out, &values, &old, mask->data)
               ? TESS_OK
               : fail_changed(task, mask, values.length);
}
