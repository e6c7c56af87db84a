// SPDX-License-Identifier: Apache-2.0
//
// The tasks that fail if a conversion or the arithmetic of times gives a result that does not fit.

#include <string.h>

#include "engine/function/function.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/elementwise/time_kernel.h"

// Passes the first input on, unless the second has a true element. The argument begins the message.
tess_status
tsi_function_refuse_overflow(tess_task *task)
{
    const tess_box *values = &task->inputs[0];
    const tess_box *overflows = &task->inputs[1];
    const tess_box *out = task->results;
    if (values->dtype != out->dtype || values->count != out->count ||
        overflows->count != out->count || task->arguments.byte_count == 0) {
        return tsi_function_refuse(task);
    }
    if (memchr(overflows->data, true, (size_t)overflows->count) != nullptr) {
        return task->fail(task, TESS_EDTYPE,
                          "%.*s: they are out of range, NaN without a fill value, or would become "
                          "its fill value; choose another dtype, packing or fill value, or replace "
                          "those values",
                          (int)task->arguments.byte_count, task->arguments.bytes);
    }
    memcpy(out->data, values->data, (size_t)out->count * tess_dtype_bytes(out->dtype));
    return TESS_OK;
}

static const struct tsi_time_loops *
loops(void)
{
    return TSI_CHOSEN(&tsi_time_loops);
}

static tess_status
apply(tess_task *task, bool (*loop)(struct tsi_time_span), tess_dtype of_y)
{
    const struct tsi_time_span span = {.made = task->results->data,
                                       .count = task->results->count,
                                       .x = task->inputs[0].data,
                                       .x_step = tsi_function_step(task, 0, TESS_I64),
                                       .y = task->inputs[1].data,
                                       .y_step = tsi_function_step(task, 1, of_y)};
    if (span.x_step < 0 || span.y_step < 0 || task->results->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    return loop(span) ? task->fail(task, TESS_EOVERFLOW,
                                   "a time or a duration does not fit 64 bits in its unit; convert "
                                   "the operands to a coarser unit, such as seconds")
                      : TESS_OK;
}

tess_status
tsi_function_time_add(tess_task *task)
{
    return apply(task, loops()->add, TESS_I64);
}

tess_status
tsi_function_time_subtract(tess_task *task)
{
    return apply(task, loops()->subtract, TESS_I64);
}

tess_status
tsi_function_time_multiply(tess_task *task)
{
    return apply(task, loops()->multiply, TESS_I64);
}

tess_status
tsi_function_time_check(tess_task *task)
{
    return apply(task, loops()->check, TESS_F64);
}
