// SPDX-License-Identifier: Apache-2.0
//
// Assignment to slices of a chunk.

#include <string.h>

#include "engine/function/rows.h"
#include "engine/kernel/kernel.h"

TSI_ROWS_LOOP void
copy_apart(unsigned char *out, int64_t step, const unsigned char *in, int64_t count, int64_t bytes)
{
    if (step == bytes) {
        memcpy(out, in, (size_t)(count * bytes));
        return;
    }
    for (int64_t i = 0; i < count; i++) {
        memcpy(out + i * step, in + i * bytes, (size_t)bytes);
    }
}

// Copies the axes of `values` from `axis` on, whose elements begin at `in`, and returns their end.
static const unsigned char *
paste(unsigned char *out, const int64_t *steps, const unsigned char *in, const tess_box *values,
      int axis)
{
    if (axis == values->ndim - 1) {
        const int64_t bytes = (int64_t)tess_dtype_bytes(values->dtype);
        TSI_ROWS_BY_BYTES(copy_apart, bytes, out, steps[axis], in, values->size[axis]);
        return in + values->size[axis] * bytes;
    }
    for (int64_t i = 0; i < values->size[axis]; i++) {
        in = paste(out + i * steps[axis], steps, in, values, axis + 1);
    }
    return in;
}

// Copies `values` into the result. `slice` has its start and step for each axis. False if they do
// not lie in the result.
static bool
assign(const tess_box *result, const int64_t *strides, const tess_box *values, const int64_t *slice)
{
    if (values->dtype != result->dtype || values->ndim != result->ndim) {
        return false;
    }
    int64_t steps[TESS_NDIM_MAX] = {0};
    unsigned char *out = result->data;
    if (values->count == 0) {
        return true;
    }
    for (int a = result->ndim - 1; a >= 0; a--) {
        const int64_t step = slice[2 * a + 1];
        const int64_t first =
            (int64_t)((uint64_t)slice[2 * a] + (uint64_t)step * (uint64_t)values->start[a] -
                      (uint64_t)result->start[a]);
        if (step < 1 || first < 0 || first >= result->size[a] ||
            values->size[a] - 1 > (result->size[a] - 1 - first) / step) {
            return false;
        }
        out += first * strides[a];
        steps[a] = values->size[a] > 1 ? step * strides[a] : 0;
    }
    paste(out, steps, values->data, values, 0);
    return true;
}

// Copies the axes from `axis` on, in spans that are as long as the strides of both sides allow.
static void
copy_spans(const tess_box *box, int axis, unsigned char *out, const int64_t *out_strides,
           const unsigned char *in, const int64_t *in_strides, bool is_streamed)
{
    int64_t bytes = (int64_t)tess_dtype_bytes(box->dtype);
    bool is_span = true;
    for (int a = box->ndim - 1; a >= axis; a--) {
        is_span = is_span && out_strides[a] == bytes && in_strides[a] == bytes;
        bytes *= box->size[a];
    }
    if (is_span && is_streamed) {
        tsi_kernel_stream((size_t)bytes, out, in);
    } else if (is_span) {
        memcpy(out, in, (size_t)bytes);
    }
    for (int64_t i = 0; !is_span && i < box->size[axis]; i++) {
        copy_spans(box, axis + 1, out + i * out_strides[axis], out_strides,
                   in + i * in_strides[axis], in_strides, is_streamed);
    }
}

// Inputs: elements, and then the values of slices that lie among them, which are assigned in turn.
// `slices` has the start and the positive step for each slice and axis.
tess_status
tsi_function_paste(tess_task *task)
{
    const tess_box *old = &task->inputs[0];
    const tess_box *result = &task->results[0];
    const tsi_paste_parameters *list = TSI_PARAMETERS(paste, task);
    if (old->dtype != result->dtype || old->ndim != result->ndim ||
        memcmp(old->size, result->size, (size_t)old->ndim * sizeof *old->size) != 0 ||
        list->count != 2 * result->ndim * (task->input_count - 1)) {
        return tsi_function_refuse(task);
    }
    const struct tsi_function_task *own = (const struct tsi_function_task *)task;
    int64_t old_strides[TESS_NDIM_MAX] = {0};
    int64_t strides[TESS_NDIM_MAX] = {0};
    tsi_function_strides(old, own->input_strides, old_strides);
    tsi_function_strides(result, own->result_strides, strides);
    copy_spans(result, 0, result->data, strides, old->data, old_strides,
               tsi_function_is_streamed(task));
    for (int i = 1; i < task->input_count; i++) {
        if (!assign(result, strides, &task->inputs[i], list->slices + 2 * result->ndim * (i - 1))) {
            return tsi_function_refuse(task);
        }
    }
    return TESS_OK;
}

// Inputs: the parts of the result along the axis, in their order.
tess_status
tsi_function_abut(tess_task *task)
{
    enum {
        BLOCK_BYTES = 16 << 10
    }; // of the result, which all inputs fill while it is in the cache
    struct tsi_rows out = {0};
    struct tsi_rows parts[TESS_INPUTS_MAX];
    bool fits = tsi_rows_of(task, &task->results[0], &out);
    int64_t length = 0;
    for (int i = 0; i < task->input_count && fits; i++) {
        fits = tsi_rows_of(task, &task->inputs[i], &parts[i]) && parts[i].length > 0;
        length += fits ? parts[i].length : 0;
    }
    if (!fits || length != out.length) {
        return tsi_function_refuse(task);
    }
    const int64_t step = out.length * out.bytes;
    const int64_t block = BLOCK_BYTES / step + 1;
    for (int64_t o = 0; o < out.outer; o += block) {
        const int64_t lines = out.outer - o < block ? out.outer - o : block;
        unsigned char *to = tsi_rows_at(&out, o, 0);
        for (int i = 0; i < task->input_count; i++) {
            const int64_t bytes = parts[i].length * out.bytes;
            TSI_ROWS_BY_BYTES(copy_apart, bytes, to, step, tsi_rows_at(&parts[i], o, 0), lines);
            to += bytes;
        }
    }
    return TESS_OK;
}
