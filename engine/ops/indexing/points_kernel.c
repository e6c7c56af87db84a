// SPDX-License-Identifier: Apache-2.0
//
// Takes points straight from a whole array. The result has one axis in place of the indexed ones,
// and its box says which part of the other axes is wanted.

#include <inttypes.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/function/parts.h"
#include "engine/function/rows.h"
#include "engine/kernel/kernel.h"

// Points that are loaded ahead of their turn, so that many wait for memory at once.
#define AHEAD 32
// Shorter spans are not worth non-temporal stores.
#define STREAMED_SPAN_MIN tsi_threshold(4096)

enum { SPAN_NS = 4, BYTES_A_NS = 8 };

struct walk {
    const tess_box *result;
    const unsigned char *in; // the start of the box in the source
    int axis;
    int last;                     // the axes behind this one are copied as one span
    int64_t span;                 // its bytes
    int64_t steps[TESS_NDIM_MAX]; // in bytes of the source, for each axis of the result
    int64_t out_steps[TESS_NDIM_MAX];
    bool is_streamed;
    const int64_t *offsets; // of the points, followed by AHEAD zeros
};

TSI_ROWS_LOOP void
copy_points(unsigned char *out, const unsigned char *in, const int64_t *offsets, int64_t count,
            int64_t bytes)
{
    for (int64_t k = 0; k < count; k++) {
        __builtin_prefetch(in + offsets[k + AHEAD], 0, 2);
        memcpy(out + k * bytes, in + offsets[k], (size_t)bytes);
    }
}

// Copies the axes from `axis` on.
static void
copy_axis(const struct walk *walk, int axis, unsigned char *out, const unsigned char *in)
{
    if (axis > walk->last) {
        if (walk->is_streamed) {
            tsi_kernel_stream((size_t)walk->span, out, in);
        } else {
            memcpy(out, in, (size_t)walk->span);
        }
        return;
    }
    const int64_t count = walk->result->size[axis];
    if (axis == walk->axis && axis == walk->last && walk->out_steps[axis] == walk->span) {
        TSI_ROWS_BY_BYTES(copy_points, walk->span, out, in, walk->offsets, count);
        return;
    }
    for (int64_t i = 0; i < count; i++) {
        copy_axis(walk, axis + 1, out + i * walk->out_steps[axis],
                  in + (axis == walk->axis ? walk->offsets[i] : i * walk->steps[axis]));
    }
}

// An item is an index along the first axis of the result.
static void
copy_part(const void *context, struct tsi_part *part)
{
    struct walk walk = *(const struct walk *)context;
    tess_box result = *walk.result;
    result.size[0] = part->end - part->first;
    walk.result = &result;
    if (walk.axis == 0) {
        walk.offsets += part->first;
    } else {
        walk.in += part->first * walk.steps[0];
    }
    copy_axis(&walk, 0, (unsigned char *)result.data + part->first * walk.out_steps[0], walk.in);
}

// Adds the indices on one axis of `size` elements, which lie `step` bytes apart, to the offsets.
static tess_status
add_indices(tess_task *task, const tess_box *box, int64_t size, int64_t step, bool is_first,
            int64_t *offsets)
{
    const int64_t *indices = box->data;
    for (int64_t k = 0; k < box->count; k++) {
        const int64_t index = indices[k] + (indices[k] < 0 ? size : 0);
        if (index < 0 || index >= size) {
            return task->fail(task, TESS_EINDEX,
                              "index %" PRId64 " is out of bounds for an axis with size %" PRId64,
                              indices[k], size);
        }
        offsets[k] = (is_first ? 0 : offsets[k]) + index * step;
    }
    return TESS_OK;
}

// Sets the steps and the span, and returns the offset of the result's box; −1 if it is outside.
static int64_t
plan_walk(struct walk *walk, const tess_box *x, const int64_t *steps, int indexed)
{
    const tess_box *result = walk->result;
    int64_t offset = 0;
    walk->last = result->ndim - 1;
    walk->span = (int64_t)tess_dtype_bytes(x->dtype);
    for (int a = result->ndim - 1; a >= 0; a--) {
        const int own = a > walk->axis ? a + indexed - 1 : a;
        if (a == walk->axis) {
            continue;
        }
        if (result->start[a] < 0 || result->start[a] > x->size[own] - result->size[a]) {
            return -1;
        }
        offset += result->start[a] * steps[own];
        walk->steps[a] = steps[own];
        if (a == walk->last && a > walk->axis && steps[own] == walk->span &&
            walk->out_steps[a] == walk->span) {
            walk->span *= result->size[a];
            walk->last--;
        }
    }
    return offset;
}

struct tsi_resources
tsi_resources_gather_points(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes = tsi_saturate_multiply(
                                      (uint64_t)task->inputs[1].count + AHEAD, sizeof(int64_t))};
}

// Inputs: the whole array, and the indices for each indexed axis.
tess_status
tsi_function_gather_points(tess_task *task)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *result = &task->results[0];
    const int indexed = task->input_count - 1;
    struct walk walk = {result, .axis = tsi_function_axis(task)};
    if (x->dtype != result->dtype || x->count == 0 || result->count == 0 || walk.axis < 0 ||
        walk.axis >= result->ndim || x->ndim != result->ndim + indexed - 1) {
        return tsi_function_refuse(task);
    }
    int64_t steps[TESS_NDIM_MAX] = {0};
    const struct tsi_function_task *given = (const struct tsi_function_task *)task;
    tsi_function_strides(x, given->input_strides, steps);
    tsi_function_strides(result, given->result_strides, walk.out_steps);
    const int64_t first = plan_walk(&walk, x, steps, indexed);
    walk.is_streamed = walk.span >= STREAMED_SPAN_MIN && tsi_function_is_streamed(task);
    const int64_t count = result->size[walk.axis];
    int64_t *offsets = task->take(task, (size_t)(count + AHEAD) * sizeof *offsets);
    if (first < 0 || offsets == NULL) {
        return tsi_function_refuse(task);
    }
    for (int i = 0; i < indexed; i++) {
        const tess_box *indices = &task->inputs[1 + i];
        const int own = walk.axis + i;
        const tess_status status =
            indices->dtype == TESS_I64 && indices->count == count
                ? add_indices(task, indices, x->size[own], steps[own], i == 0, offsets)
                : tsi_function_refuse(task);
        if (status != TESS_OK) {
            return status;
        }
    }
    memset(offsets + count, 0, AHEAD * sizeof *offsets);
    walk.offsets = offsets;
    walk.in = (const unsigned char *)x->data + first;
    const int64_t bytes = result->count / result->size[0] * (int64_t)tess_dtype_bytes(x->dtype);
    const struct tsi_parts parts = {result->size[0],
                                    .item_ns = bytes / walk.span * SPAN_NS + bytes / BYTES_A_NS};
    return tsi_parts_run(task, parts, copy_part, &walk);
}
