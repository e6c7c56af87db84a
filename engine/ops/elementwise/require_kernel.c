// SPDX-License-Identifier: Apache-2.0
//
// Copies a box, and fails or warns unless a second box is true throughout.

#include <string.h>

#include "engine/base/log.h"
#include "engine/function/function.h"

static tess_status
copy_input(tess_task *task)
{
    const tess_box *in = &task->inputs[0];
    const tess_box *holds = &task->inputs[1];
    const tess_box *out = task->results;
    if (in->dtype != out->dtype || in->count != out->count || holds->dtype != TESS_BOOL ||
        holds->count != in->count || in->count == 0) {
        return tsi_function_refuse(task);
    }
    memcpy(out->data, in->data, (size_t)in->count * tess_dtype_bytes(in->dtype));
    return TESS_OK;
}

static bool
is_violated(const tess_task *task)
{
    return memchr(task->inputs[1].data, 0, (size_t)task->inputs[1].count) != NULL;
}

tess_status
tsi_function_require(tess_task *task)
{
    const tess_status status = copy_input(task);
    if (status == TESS_OK && is_violated(task)) {
        return task->fail(task, TESS_EINVAL, "%.200s", TSI_PARAMETERS(require, task)->message);
    }
    return status;
}

tess_status
tsi_function_warn_unless(tess_task *task)
{
    const tess_status status = copy_input(task);
    if (status == TESS_OK && is_violated(task)) {
        tsi_log_for_user(TSI_PARAMETERS(warn_unless, task)->message);
    }
    return status;
}
