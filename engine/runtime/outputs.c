// SPDX-License-Identifier: Apache-2.0
//
// A chunk of a result goes to the caller's memory as soon as it is there, while tasks still read
// the caller's arrays, and may read them again after a worker was lost. So a result that lies over
// such an array is put aside, in memory of its own, and copied when the compute has ended.
//
// One form needs no such memory: x = x·2 + y in this process, where each element of the result lies
// on the only element of x that it is made of, and nothing else reads x or the result. A chunk then
// overwrites nothing but what made it. It must come there whole, for a task that failed half-way is
// run again. Among processes a chunk may even be made again that was brought already.

#include "engine/runtime/outputs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/site.h"
#include "engine/runtime/scatter.h"

// Bytes from `low` to below `high`.
struct span {
    uintptr_t low;
    uintptr_t high;
    int index; // of the target
};

static struct span
span_of_output(const struct tess_future *future, int index)
{
    const struct tsi_chunk_op *op = &future->plan.program->ops[future->plan.target_ops[index]];
    const uintptr_t low = (uintptr_t)future->outputs[index].out;
    const uintptr_t bytes =
        (uintptr_t)tsi_grid_element_count(&op->array) * tess_dtype_bytes((tess_dtype)op->dtype);
    return (struct span){low, low + bytes, index};
}

static struct span
span_of_memory(const struct tess_array *array)
{
    uintptr_t low = (uintptr_t)array->memory.data;
    uintptr_t high = low + tess_dtype_bytes(array->dtype);
    if (tsi_node_count(array) == 0) {
        return (struct span){0, 0, 0};
    }
    for (int a = 0; a < array->grid.ndim; a++) {
        const int64_t reach = (array->grid.axis[a].size - 1) * array->memory.stride[a];
        low += reach < 0 ? (uintptr_t)reach : 0;
        high += reach > 0 ? (uintptr_t)reach : 0;
    }
    return (struct span){low, high, 0};
}

static int
compare_spans(const void *a, const void *b)
{
    const struct span *x = a;
    const struct span *y = b;
    return x->low != y->low ? (x->low > y->low) - (x->low < y->low) : x->index - y->index;
}

static const char *
place_of(const struct tess_future *future, int index, char text[TSI_PLACE_TEXT_MAX])
{
    tsi_chunk_op_place(&future->plan.program->ops[future->plan.target_ops[index]], text,
                       TSI_PLACE_TEXT_MAX);
    return text;
}

// Refuses outputs of which one would write over another. The same array may go to one place twice.
static tess_status
check_apart(const struct tess_future *future, const struct span *spans, int count,
            struct tsi_error *error)
{
    for (int i = 1; i < count; i++) {
        const int one = spans[i - 1].index;
        const int other = spans[i].index;
        const bool is_same = spans[i - 1].low == spans[i].low &&
                             future->plan.target_ops[one] == future->plan.target_ops[other];
        if (spans[i].low < spans[i - 1].high && !is_same) {
            char first[TSI_PLACE_TEXT_MAX];
            char second[TSI_PLACE_TEXT_MAX];
            const int low = one < other ? one : other;
            const int high = one < other ? other : one;
            return tsi_error_set(error, TESS_EINVAL, "buffer %d of %s and buffer %d of %s overlap",
                                 low, place_of(future, low, first), high,
                                 place_of(future, high, second));
        }
    }
    return TESS_OK;
}

// Whether `input` reads each element where the loop of `op` stands.
static bool
is_same_element(const struct tsi_chunk_op *op, const struct tsi_input *input)
{
    for (int a = 0; a < input->map.ndim; a++) {
        const struct tsi_map_axis *axis = &input->map.axis[a];
        const bool is_single = op->array.axis[a].size == 1 && axis->offset == 0;
        if (!is_single && (axis->axis != a || axis->offset != 0 || axis->stride != 1)) {
            return false;
        }
    }
    return input->map.ndim == op->array.ndim;
}

// Whether the elements of `array`, in the caller's memory, lie one by one where `out` has those of
// an array in C order of the same shape.
static bool
lies_on(const struct tess_array *array, const struct tsi_chunk_op *op, const void *out)
{
    int64_t strides[TESS_NDIM_MAX];
    const size_t bytes = tess_dtype_bytes(array->dtype);
    if (array->memory.data != out || bytes != tess_dtype_bytes((tess_dtype)op->dtype) ||
        array->grid.ndim != op->array.ndim) {
        return false;
    }
    tsi_scatter_strides(&op->array, bytes, strides);
    for (int a = 0; a < array->grid.ndim; a++) {
        const int64_t size = array->grid.axis[a].size;
        if (size != op->array.axis[a].size || (size > 1 && array->memory.stride[a] != strides[a])) {
            return false;
        }
    }
    return true;
}

// Whether target `index` may overwrite the array that operation `foreign` stands for, as the head
// of this file says.
static bool
may_overwrite(const struct tess_future *future, int index, int foreign)
{
    const struct tsi_program *program = future->plan.program;
    const int target = future->plan.target_ops[index];
    const struct tsi_chunk_op *op = &program->ops[target];
    if (!future->session->backend->is_local || op->work != TSI_WORK_TILE ||
        !lies_on(future->plan.foreign[program->ops[foreign].foreign.array], op,
                 future->outputs[index].out)) {
        return false;
    }
    for (int i = 0; i < program->op_count; i++) {
        for (int k = 0; k < program->ops[i].input_count; k++) {
            const struct tsi_input *input = &program->ops[i].inputs[k];
            if (input->op == target ||
                (input->op == foreign && (i != target || !is_same_element(op, input)))) {
                return false;
            }
        }
    }
    return true;
}

// The first of `count` spans, which are in order, that ends behind `address`.
static int
find_span(const struct span *spans, int count, uintptr_t address)
{
    int low = 0;
    int high = count;
    while (low < high) {
        const int middle = low + (high - low) / 2;
        if (spans[middle].high <= address) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

// Notes for each output that lies over an array in the caller's memory what is to be done with it.
static tess_status
find_sources(struct tess_future *future, const struct span *spans, int count,
             struct tsi_error *error)
{
    const struct tsi_program *program = future->plan.program;
    for (int h = 0; h < program->op_count; h++) {
        if (program->ops[h].work != TSI_WORK_FOREIGN) {
            continue;
        }
        const struct span memory =
            span_of_memory(future->plan.foreign[program->ops[h].foreign.array]);
        int i = find_span(spans, count, memory.low);
        for (; i < count && spans[i].low < memory.high; i++) {
            if (future->cares == NULL) {
                future->cares = tsi_calloc((size_t)future->target_count, sizeof *future->cares);
            }
            if (future->cares == NULL) {
                return tsi_error_set(error, TESS_ENOMEM, "out of memory");
            }
            struct tsi_future_care *care = &future->cares[spans[i].index];
            if (may_overwrite(future, spans[i].index, h)) {
                care->comes_whole = true;
            } else {
                care->is_aside = true;
            }
        }
    }
    return TESS_OK;
}

// Gives an output memory of its own, which counts as memory of the session.
static tess_status
put_aside(struct tess_future *future, int index, uint64_t limit, struct tsi_error *error)
{
    char place[TSI_PLACE_TEXT_MAX];
    struct tsi_future_output *output = &future->outputs[index];
    const struct span span = span_of_output(future, index);
    const uint64_t bytes = span.high - span.low;
    const bool fits = bytes <= limit && future->aside_bytes <= limit - bytes;
    void *aside = fits ? tsi_alloc(bytes) : NULL;
    if (aside == NULL) {
        return tsi_error_set(error, fits ? TESS_ENOMEM : TESS_EMEMLIMIT,
                             "%s overwrites memory that it reads, which takes another "
                             "%" PRIu64 " bytes: %s",
                             place_of(future, index, place), bytes,
                             fits ? "out of memory" : "more than the memory limit");
    }
    future->cares[index].place = output->out;
    output->out = aside;
    future->aside_bytes += bytes;
    return TESS_OK;
}

static tess_status
put_all_aside(struct tess_future *future, struct tsi_error *error)
{
    struct tsi_backend *backend = future->session->backend;
    const uint64_t limit = backend->is_local ? backend->crew(backend).memory_bytes : UINT64_MAX;
    tess_status status = TESS_OK;
    for (int i = 0; i < future->target_count && status == TESS_OK && future->cares != NULL; i++) {
        if (future->cares[i].is_aside) {
            status = put_aside(future, i, limit, error);
        }
    }
    return status;
}

// The outputs with elements, in the order of their addresses.
static int
sort_spans(const struct tess_future *future, struct span *spans)
{
    int count = 0;
    for (int i = 0; i < future->target_count; i++) {
        spans[count] = span_of_output(future, i);
        const bool is_there = future->outputs[i].out != NULL;
        count += is_there && spans[count].low < spans[count].high ? 1 : 0;
    }
    if (count > 1) {
        qsort(spans, (size_t)count, sizeof *spans, compare_spans);
    }
    return count;
}

static tess_status
settle(struct tess_future *future, struct tsi_error *error)
{
    struct span few[4];
    struct span *spans = few;
    if ((size_t)future->target_count > sizeof few / sizeof few[0]) {
        spans = tsi_calloc((size_t)future->target_count, sizeof *spans);
    }
    if (spans == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "out of memory");
    }
    const int count = sort_spans(future, spans);
    tess_status status = check_apart(future, spans, count, error);
    if (status == TESS_OK) {
        status = find_sources(future, spans, count, error);
    }
    if (status == TESS_OK) {
        status = put_all_aside(future, error);
    }
    if (spans != few) {
        tsi_free(spans);
    }
    return status;
}

static void
submit(struct tsi_backend *backend, struct tess_future *future)
{
    char text[TSI_ERROR_TEXT_MAX];
    struct tsi_error error = {.status = TESS_OK};
    const tess_status status = settle(future, &error);
    if (status == TESS_OK) {
        backend->run(backend, future);
        return;
    }
    const char *site = tsi_site_now();
    snprintf(text, sizeof text, site != NULL ? "compute: %.700s (at %s)" : "compute: %.700s",
             error.text, site);
    tsi_future_end(future, status, text);
    tsi_future_unref(future);
}

void
tsi_outputs_guard(struct tsi_backend *backend)
{
    backend->run = backend->submit;
    backend->submit = submit;
}

void
tsi_outputs_finish(struct tess_future *future)
{
    for (int i = 0; i < future->target_count && future->cares != NULL; i++) {
        if (future->cares[i].place != NULL) {
            const struct span aside = span_of_output(future, i);
            memcpy(future->cares[i].place, future->outputs[i].out, aside.high - aside.low);
        }
    }
}

void
tsi_outputs_free(struct tess_future *future)
{
    for (int i = 0; i < future->target_count && future->cares != NULL; i++) {
        if (future->cares[i].place != NULL) {
            tsi_free(future->outputs[i].out);
        }
    }
    tsi_free(future->cares);
}
