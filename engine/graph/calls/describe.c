// SPDX-License-Identifier: Apache-2.0
//
// A primitive states its resources for one task. They are evaluated for a task whose boxes are as
// large as any on each axis, which bounds those of all real tasks.

#include "engine/graph/calls/describe.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/function.h"

static void
add_axis(tess_box *box, int64_t size)
{
    box->size[box->ndim++] = size;
    box->count = tsi_saturate_multiply_i64(box->count, size);
}

tess_box
tsi_describe_box(const struct tsi_call_input *input, const struct tsi_grid *loop)
{
    tess_box box = {.dtype = input->array->dtype, .count = 1};
    for (int a = 0; a < input->array->grid.ndim; a++) {
        const struct tsi_axis *line = &input->array->grid.axis[a];
        const struct tsi_map_axis *rule = &input->axis[a];
        uint64_t size = (uint64_t)rule->extent;
        if (rule->by_chunks) {
            size = tsi_saturate_multiply(size, (uint64_t)tsi_axis_chunk_size_max(line));
        } else if (rule->axis >= 0) {
            const int64_t own = tsi_axis_chunk_size_max(&loop->axis[rule->axis]);
            size += (uint64_t)tsi_saturate_multiply_i64(own > 0 ? own - 1 : 0, rule->stride);
        }
        add_axis(&box, (int64_t)tsi_number_smaller_u64(size, (uint64_t)line->size));
    }
    return box;
}

static struct tsi_resources
find_resources(const struct tsi_call *call, const struct tsi_descriptor *descriptor,
               const void *parameters)
{
    tess_box inputs[TSI_RULE_INPUTS_MAX];
    tess_box result = {.dtype = call->results->dtype, .count = 1};
    for (int i = 0; i < call->input_count && i < TSI_RULE_INPUTS_MAX; i++) {
        inputs[i] = tsi_describe_box(&call->inputs[i], &call->loop);
    }
    for (int a = 0; a < call->results->grid.ndim; a++) {
        result.shape[a] = call->results->grid.axis[a].size;
        add_axis(&result, tsi_axis_chunk_size_max(&call->results->grid.axis[a]));
    }
    const struct tsi_function_task largest = {
        {inputs, call->input_count, &result, 1, .arguments = call->arguments},
        .descriptor = descriptor,
        .parameters = parameters};
    return descriptor->resources(&largest.task);
}

bool
tsi_describe_call(struct tsi_call *call, const struct tsi_descriptor *descriptor,
                  const void *parameters, struct tsi_arena *arena)
{
    if (!tsi_descriptor_encode(descriptor, parameters, arena, &call->arguments)) {
        return false;
    }
    const struct tsi_resources resources = descriptor->resources != NULL
                                               ? find_resources(call, descriptor, parameters)
                                               : (struct tsi_resources){0};
    call->function = descriptor->name;
    call->keeps_halves = descriptor->moves;
    call->workspace_bytes = resources.workspace_bytes;
    call->cost_ns = resources.cost_ns;
    call->uses_blas = resources.uses_blas;
    call->waits = resources.waits;
    return true;
}

void
tsi_describe_widen_workspace(struct tsi_call *call)
{
    const struct tsi_descriptor *descriptor = tsi_descriptor_find(call->function);
    if (descriptor != NULL && descriptor->resources != NULL) {
        call->workspace_bytes = tsi_number_larger_u64(
            call->workspace_bytes, find_resources(call, descriptor, NULL).workspace_bytes);
    }
}
