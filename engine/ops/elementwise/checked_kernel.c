// SPDX-License-Identifier: Apache-2.0
//
// The tasks that fail if a conversion or the arithmetic of times gives a result that does not fit.

#include <math.h>
#include <stdckdint.h>
#include <string.h>

#include "engine/function/function.h"

static constexpr int64_t MISSING = INT64_MIN;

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

// Stores the result for element `j` of `y`, and returns whether it does not fit.
typedef bool rule(int64_t *made, int64_t x, const void *y, int64_t j);

static bool
settle(int64_t *made, int64_t result, bool overflows, bool is_missing)
{
    *made = is_missing ? MISSING : result;
    return !is_missing && (overflows || result == MISSING);
}

static bool
add(int64_t *made, int64_t x, const void *ys, int64_t j)
{
    const int64_t y = ((const int64_t *)ys)[j];
    int64_t sum;
    const bool overflows = ckd_add(&sum, x, y);
    return settle(made, sum, overflows, (x == MISSING) | (y == MISSING));
}

static bool
subtract(int64_t *made, int64_t x, const void *ys, int64_t j)
{
    const int64_t y = ((const int64_t *)ys)[j];
    int64_t difference;
    const bool overflows = ckd_sub(&difference, x, y);
    return settle(made, difference, overflows, (x == MISSING) | (y == MISSING));
}

static bool
multiply(int64_t *made, int64_t x, const void *factors, int64_t j)
{
    int64_t product;
    const bool overflows = ckd_mul(&product, x, ((const int64_t *)factors)[j]);
    return settle(made, product, overflows, x == MISSING);
}

static bool
check(int64_t *made, int64_t wrapped, const void *estimates, int64_t j)
{
    const double estimate = ((const double *)estimates)[j];
    return settle(made, wrapped, fabs(estimate - (double)wrapped) > 0x1p63, isnan(estimate));
}

[[gnu::always_inline]] static inline tess_status
apply(tess_task *task, rule *of_element, tess_dtype of_y)
{
    const int64_t x_step = tsi_function_step(task, 0, TESS_I64);
    const int64_t y_step = tsi_function_step(task, 1, of_y);
    if (x_step < 0 || y_step < 0 || task->results->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    const int64_t *x = task->inputs[0].data;
    const void *y = task->inputs[1].data;
    int64_t *made = task->results->data;
    bool overflows = false;
    for (int64_t i = 0, count = task->results->count; i < count; i++) {
        overflows |= of_element(&made[i], x[i * x_step], y, i * y_step);
    }
    return overflows ? task->fail(task, TESS_EOVERFLOW,
                                  "a time or a duration does not fit 64 bits in its unit; convert "
                                  "the operands to a coarser unit, such as seconds")
                     : TESS_OK;
}

tess_status
tsi_function_time_add(tess_task *task)
{
    return apply(task, add, TESS_I64);
}

tess_status
tsi_function_time_subtract(tess_task *task)
{
    return apply(task, subtract, TESS_I64);
}

tess_status
tsi_function_time_multiply(tess_task *task)
{
    return apply(task, multiply, TESS_I64);
}

tess_status
tsi_function_time_check(tess_task *task)
{
    return apply(task, check, TESS_F64);
}
