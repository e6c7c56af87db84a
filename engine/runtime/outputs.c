// SPDX-License-Identifier: Apache-2.0
//
// A chunk of a result goes to the caller's memory as soon as it is there, while tasks still read
// the caller's arrays, and may read them again after a worker was lost. So a result that lies over
// such an array is put aside, in memory of its own, and copied when the compute has ended.
//
// One form needs no such memory: x = x·2 + y in this process, where each element of the result lies
// on the only element of x that it is made of, and nothing else reads x or the result. A chunk then
// overwrites nothing but what made it. It must come there whole, for a task that failed half-way is
// run again. Among processes a chunk may even be made again that was brought already. A job that
// may fail would leave such memory updated in part, so its result is still put aside if there is
// room.

#include "engine/runtime/outputs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/site.h"
#include "engine/runtime/scatter.h"
#include "engine/runtime/span.h"

// The part of the memory that results may take aside although they could be written in place.
enum { OPTIONAL_PART = 2 };

struct span {
    struct tsi_span bytes;
    uintptr_t reach; // the highest end of this span and of all before it
    int index;       // of the target
};

static const struct tsi_chunk_op *
op_of(const struct tess_future *future, int index)
{
    return &future->plan.program->ops[future->plan.target_ops[index]];
}

// Returns the strides of an output, which may be written to `dense`.
static const int64_t *
strides_of(const struct tess_future *future, int index, int64_t dense[TESS_NDIM_MAX])
{
    const struct tsi_chunk_op *op = op_of(future, index);
    if (future->outputs[index].strides != NULL) {
        return future->outputs[index].strides;
    }
    tsi_scatter_strides(&op->array, tess_dtype_bytes((tess_dtype)op->dtype), dense);
    return dense;
}

static uint64_t
count_bytes(const struct tess_future *future, int index)
{
    const struct tsi_chunk_op *op = op_of(future, index);
    return (uint64_t)tsi_grid_element_count(&op->array) * tess_dtype_bytes((tess_dtype)op->dtype);
}

static struct tsi_span
span_of_output(const struct tess_future *future, int index)
{
    const struct tsi_future_output *output = &future->outputs[index];
    if (output->strides == NULL) {
        const uint64_t bytes = count_bytes(future, index);
        return (struct tsi_span){(uintptr_t)output->out, (uintptr_t)output->out + bytes, bytes, 0};
    }
    const struct tsi_chunk_op *op = op_of(future, index);
    const tess_shape shape = tsi_grid_shape(&op->array);
    return tsi_span_of(output->out, &shape, output->strides,
                       tess_dtype_bytes((tess_dtype)op->dtype));
}

static struct tsi_span
span_of_memory(const struct tess_array *array)
{
    const tess_shape shape = tsi_grid_shape(&array->grid);
    return tsi_span_of(array->memory.data, &shape, array->memory.stride,
                       tess_dtype_bytes(array->dtype));
}

static int
compare_spans(const void *a, const void *b)
{
    const struct span *x = a;
    const struct span *y = b;
    const int order = (x->bytes.low > y->bytes.low) - (x->bytes.low < y->bytes.low);
    return order != 0 ? order : x->index - y->index;
}

static const char *
place_of(const struct tess_future *future, int index, char text[TSI_PLACE_TEXT_MAX])
{
    tsi_chunk_op_place(op_of(future, index), text, TSI_PLACE_TEXT_MAX);
    return text;
}

// The same array may go to one place twice.
static bool
are_same(const struct tess_future *future, int one, int other)
{
    int64_t dense[2][TESS_NDIM_MAX];
    return op_of(future, one) == op_of(future, other) &&
           future->outputs[one].out == future->outputs[other].out &&
           memcmp(strides_of(future, one, dense[0]), strides_of(future, other, dense[1]),
                  (size_t)op_of(future, one)->array.ndim * sizeof(int64_t)) == 0;
}

static tess_status
fail_overlap(const struct tess_future *future, int one, int other, struct tsi_error *error)
{
    char first[TSI_PLACE_TEXT_MAX];
    char second[TSI_PLACE_TEXT_MAX];
    const int low = one < other ? one : other;
    const int high = one < other ? other : one;
    return tsi_error_set(error, TESS_EINVAL, "buffer %d of %s and buffer %d of %s overlap", low,
                         place_of(future, low, first), high, place_of(future, high, second));
}

// Refuses outputs of which one would write over another.
static tess_status
check_apart(const struct tess_future *future, const struct span *spans, int count,
            struct tsi_error *error)
{
    for (int i = 0; i < count; i++) {
        for (int k = i + 1; k < count && spans[k].bytes.low < spans[i].bytes.high; k++) {
            if (tsi_span_may_overlap(&spans[i].bytes, &spans[k].bytes) &&
                !are_same(future, spans[i].index, spans[k].index)) {
                return fail_overlap(future, spans[i].index, spans[k].index, error);
            }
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

// Whether the elements of `array`, in the caller's memory, lie one by one where those of an output
// go.
static bool
lies_on(const struct tess_array *array, const struct tess_future *future, int index)
{
    int64_t dense[TESS_NDIM_MAX];
    const struct tsi_chunk_op *op = op_of(future, index);
    const size_t bytes = tess_dtype_bytes(array->dtype);
    if (array->memory.data != future->outputs[index].out ||
        bytes != tess_dtype_bytes((tess_dtype)op->dtype) || array->grid.ndim != op->array.ndim) {
        return false;
    }
    const int64_t *strides = strides_of(future, index, dense);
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
        !lies_on(future->plan.foreign[program->ops[foreign].foreign.array], future, index)) {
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
        if (spans[middle].reach <= address) {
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
        const struct tsi_span memory =
            span_of_memory(future->plan.foreign[program->ops[h].foreign.array]);
        int i = find_span(spans, count, memory.low);
        for (; i < count && spans[i].bytes.low < memory.high; i++) {
            if (!tsi_span_may_overlap(&spans[i].bytes, &memory)) {
                continue;
            }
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

// Gives an output memory of its own, which counts as memory of the session. Fails with
// TESS_EMEMLIMIT if all such memory would exceed `limit`, and with TESS_ENOMEM.
static tess_status
put_aside(struct tess_future *future, int index, uint64_t limit)
{
    struct tsi_future_output *output = &future->outputs[index];
    const uint64_t bytes = count_bytes(future, index);
    const bool fits = bytes <= limit && future->aside_bytes <= limit - bytes;
    void *aside = fits ? tsi_alloc(bytes) : NULL;
    if (aside == NULL) {
        return fits ? TESS_ENOMEM : TESS_EMEMLIMIT;
    }
    future->cares[index] = (struct tsi_future_care){
        .is_aside = true, .place = output->out, .place_strides = output->strides};
    output->out = aside;
    output->strides = NULL;
    future->aside_bytes += bytes;
    return TESS_OK;
}

// Whether the job may end when only some chunks of its results have arrived, for another reason
// than a lack of memory.
static bool
may_fail_midway(const struct tess_future *future)
{
    const struct tsi_program *program = future->plan.program;
    if (future->target_count == 1 && op_of(future, 0)->task_count == 1) {
        return false;
    }
    bool may = !future->is_awaited || future->session->watch != NULL;
    for (int i = 0; i < program->op_count && !may; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const bool is_builtin = op->work == TSI_WORK_CALL && op->call.builtin != TSI_BUILTIN_NONE;
        may = op->work != TSI_WORK_FOREIGN && op->work != TSI_WORK_TILE && !is_builtin;
    }
    return may;
}

static tess_status
put_all_aside(struct tess_future *future, struct tsi_error *error)
{
    char place[TSI_PLACE_TEXT_MAX];
    struct tsi_backend *backend = future->session->backend;
    const uint64_t limit = backend->is_local ? backend->crew(backend).memory_bytes : UINT64_MAX;
    for (int i = 0; i < future->target_count; i++) {
        const tess_status status =
            future->cares[i].is_aside ? put_aside(future, i, limit) : TESS_OK;
        if (status != TESS_OK) {
            return tsi_error_set(
                error, status,
                "%s overwrites memory that it reads, which takes another %" PRIu64 " bytes: %s",
                place_of(future, i, place), count_bytes(future, i),
                status == TESS_ENOMEM ? "out of memory" : "more than the memory limit");
        }
    }
    const bool may_fail = may_fail_midway(future);
    for (int i = 0; i < future->target_count; i++) {
        if (future->cares[i].comes_whole &&
            !(may_fail && put_aside(future, i, limit / OPTIONAL_PART) == TESS_OK)) {
            future->overwrites_input = true;
        }
    }
    return TESS_OK;
}

// The outputs with elements, in the order of their addresses.
static int
sort_spans(const struct tess_future *future, struct span *spans)
{
    int count = 0;
    for (int i = 0; i < future->target_count; i++) {
        spans[count] = (struct span){span_of_output(future, i), .index = i};
        const bool is_there = future->outputs[i].out != NULL;
        count += is_there && spans[count].bytes.low < spans[count].bytes.high ? 1 : 0;
    }
    if (count > 1) {
        qsort(spans, (size_t)count, sizeof *spans, compare_spans);
    }
    for (int i = 0; i < count; i++) {
        spans[i].reach = tsi_number_larger_u64(spans[i].bytes.high, i > 0 ? spans[i - 1].reach : 0);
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
    if (status == TESS_OK && future->cares != NULL) {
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
        const struct tsi_future_care *care = &future->cares[i];
        if (care->place != NULL) {
            const struct tsi_chunk_op *op = op_of(future, i);
            struct tsi_grid whole = op->array;
            for (int a = 0; a < whole.ndim; a++) {
                whole.axis[a] = tsi_axis_regular(whole.axis[a].size, TESS_WHOLE_AXIS);
            }
            tsi_scatter_chunk(&whole, 0, tess_dtype_bytes((tess_dtype)op->dtype),
                              future->outputs[i].out, care->place, care->place_strides, NULL);
        }
    }
}

void
tsi_outputs_note_spoiled(const struct tess_future *future, struct tsi_error *error)
{
    for (int i = 0; i < future->target_count && future->overwrites_input; i++) {
        if (future->cares[i].comes_whole) {
            const struct tsi_error cause = *error;
            tsi_error_set(error, cause.status,
                          "%.800s; buffer %d is spoiled, because it was being updated in place",
                          cause.text, i);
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
