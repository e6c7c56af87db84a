// SPDX-License-Identifier: Apache-2.0
//
// The task that checks a conversion to a narrower type. A reduction beside the write would run
// ahead of it, and fill the memory with the chunks that they share.

#include <string.h>

#include "engine/function/function.h"

// Passes the first input on, unless the second has a true element. The argument names the variable.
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
    if (memchr(overflows->data, true, (size_t)overflows->count) != NULL) {
        return task->fail(task, TESS_EDTYPE,
                          "the variable '%.*s' has values that do not fit %s, or that would become "
                          "its fill value",
                          (int)task->arguments.byte_count, task->arguments.bytes,
                          tess_dtype_name(out->dtype));
    }
    memcpy(out->data, values->data, (size_t)out->count * tess_dtype_bytes(out->dtype));
    return TESS_OK;
}
