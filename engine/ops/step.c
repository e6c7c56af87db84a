// SPDX-License-Identifier: Apache-2.0
//
// A step becomes a call (engine/graph/calls/call.h) in the name of the operation that is being
// built.

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/calls/describe.h"
#include "engine/ops/builder.h"

const struct tsi_descriptor tsi_step_pass = {
    TSI_FUNCTION_PASS, &(const struct tsi_field){TSI_PARAMETER_END, 0}, .moves = true};

static struct tsi_call_result
find_result(const struct tsi_step *step, const struct tsi_call_input *inputs, int count)
{
    struct tsi_call_result result = {.dtype = step->dtype};
    if (result.dtype == TESS_NONE && step->descriptor != NULL) {
        result.dtype = step->descriptor->dtype;
    }
    if (result.dtype == TESS_NONE && count > 0) {
        result.dtype = inputs[0].array->dtype;
    }
    if (step->grid != NULL || count == 0) {
        result.grid = step->grid != NULL ? *step->grid : result.grid;
        return result;
    }
    const struct tsi_grid *grids[TSI_RULE_INPUTS_MAX] = {NULL};
    for (int i = 0; i < count && i < TSI_RULE_INPUTS_MAX; i++) {
        grids[i] = &inputs[i].array->grid;
    }
    result.grid = inputs[0].array->grid;
    if (step->descriptor != NULL && step->descriptor->rule != NULL) {
        step->descriptor->rule(step->parameters, grids, &result.grid);
    }
    return result;
}

// The failed array that is the outcome of a step, or NULL.
static tess_array *
describe(const struct tsi_step *step, struct tsi_call *call, tess_session **session,
         struct tsi_call_result *result)
{
    for (int i = 0; i < call->input_count; i++) {
        if (call->inputs[i].array->status != TESS_OK) {
            return call->inputs[i].array;
        }
        *session = call->inputs[i].array->session;
    }
    struct tsi_builder *builder = (*session)->builder;
    if (builder->failed != NULL) {
        return builder->failed;
    }
    *result =
        step->results != NULL ? *step->results : find_result(step, call->inputs, call->input_count);
    const struct tsi_grid *loop = step->loop != NULL ? step->loop : &result->grid;
    call->name = (*session)->operation;
    call->loop = step->apply != NULL || step->descriptor->by_chunk ? tsi_call_units(loop) : *loop;
    if (step->apply != NULL) {
        call->function = step->apply->function;
        call->arguments = step->apply->arguments;
        call->workspace_bytes = step->apply->workspace_bytes;
        call->tied = step->apply->tied;
        return NULL;
    }
    return tsi_describe_call(call, step->descriptor, step->parameters, &builder->arena)
               ? NULL
               : tsi_node_fail(*session, TESS_ENOMEM, call->name, "out of memory");
}

tess_array *
tsi_step_make(struct tsi_step step, const struct tsi_call_input *inputs, int count)
{
    struct tsi_call_result result;
    struct tsi_call call = {.inputs = inputs,
                            .input_count = count,
                            .results = step.results != NULL ? step.results : &result,
                            .result_count =
                                step.results != NULL ? 1 + step.descriptor->other_results : 1};
    tess_array *made = describe(&step, &call, &step.session, &result);
    // An axis without elements has one chunk, whatever it was made of, so no loop would fit it.
    if (made == NULL && call.result_count == 1 && tsi_grid_element_count(&result.grid) == 0) {
        made = tsi_array_rechunk(
            tess_zeros(step.session, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, result.dtype),
            &result.grid);
    }
    for (int i = 0; i < call.result_count && step.arrays != NULL; i++) {
        step.arrays[i] = made;
    }
    return made != NULL ? made : tsi_call_make(step.session, &call, step.arrays);
}

tess_array *
tsi_step_map(struct tsi_step step, tess_array *x)
{
    const struct tsi_call_input input = tsi_call_chunks(x);
    return tsi_step_make(step, &input, 1);
}

tess_array *
tsi_step_broadcast(struct tsi_builder *builder, struct tsi_step step, tess_array *const *operands,
                   int count)
{
    if (!tsi_builder_operands(builder, operands, count)) {
        return builder->failed;
    }
    struct tsi_grid grid;
    struct tsi_error error;
    const tess_status status = tsi_broadcast_grid(operands, count, 0, &grid, &error);
    if (status != TESS_OK) {
        return tsi_builder_fail(builder, nullptr, status, "%s", error.text);
    }
    struct tsi_call_input inputs[TSI_RULE_INPUTS_MAX];
    for (int i = 0; i < count; i++) {
        inputs[i] = tess_array_count(operands[i]) == 1
                        ? tsi_call_whole(operands[i])
                        : tsi_call_elements(tsi_array_rechunk(operands[i], &grid));
    }
    step.grid = &grid;
    return tsi_step_make(step, inputs, count);
}

// Reads `fan_in` chunks of `x` for each chunk of `grid`, which it sets.
static struct tsi_call_input
read_windows(tess_array *x, int axis, int64_t fan_in, struct tsi_grid *grid)
{
    struct tsi_call_input input = tsi_call_chunks(x);
    const int64_t size = tsi_axis_chunk_size(&x->grid.axis[axis], 0);
    *grid = x->grid;
    grid->axis[axis] = tsi_axis_regular(((grid->axis[axis].count - 1) / fan_in + 1) * size, size);
    input.axis[axis].stride = input.axis[axis].extent = fan_in;
    return input;
}

tess_array *
tsi_step_tree(struct tsi_step step, tess_array *x, int axis, int64_t left)
{
    struct tsi_grid grid;
    step.grid = &grid;
    while (x->status == TESS_OK && x->grid.axis[axis].count > left) {
        const struct tsi_call_input input = read_windows(x, axis, TSI_STEP_FANIN, &grid);
        x = tsi_step_make(step, &input, 1);
    }
    return x;
}

// Returns whether any chunks of the window lie behind those that `input` now reads.
static bool
narrow_window(struct tsi_call_input *input, int axis, int64_t offset, int64_t width)
{
    for (int a = 0; a < input->array->grid.ndim; a++) {
        struct tsi_map_axis *rule = &input->axis[a];
        if (rule->axis == axis) {
            rule->offset = offset;
            rule->extent = tsi_number_smaller(width, rule->stride - offset);
            return offset + width <
                   tsi_number_smaller(rule->stride, input->array->grid.axis[a].count);
        }
    }
    return false;
}

tess_array *
tsi_step_chain(struct tsi_step step, struct tsi_call_input *inputs, int count, int axis,
               int64_t width)
{
    bool goes_on = true;
    for (int64_t offset = 0; goes_on; offset += width) {
        for (int i = 0; i < count; i++) {
            goes_on = narrow_window(&inputs[i], axis, offset, width);
        }
        inputs[count].array = tsi_step_make(step, inputs, offset == 0 ? count : count + 1);
    }
    return inputs[count].array;
}

tess_array *
tsi_step_chained_tree(struct tsi_step step, tess_array *x, int axis, int64_t fan_in)
{
    struct tsi_grid grid;
    step.grid = &grid;
    while (x->status == TESS_OK && x->grid.axis[axis].count > 1) {
        struct tsi_call_input inputs[] = {read_windows(x, axis, fan_in, &grid), tsi_call_chunks(x)};
        x = tsi_step_chain(step, inputs, 1, axis, 1);
    }
    return x;
}

struct tsi_call_input
tsi_step_beside(tess_array *list, int axis)
{
    struct tsi_call_input input = tsi_call_chunks(list);
    input.axis[0].axis = axis;
    return input;
}

struct tsi_call_input
tsi_step_cut(tess_array *x, const struct tsi_grid *grid)
{
    if (x->status != TESS_OK || x->kind != TSI_NODE_MEMORY || x->kept || !x->session->is_local) {
        return tsi_call_chunks(tsi_array_rechunk(x, grid));
    }
    struct tsi_call_input input = tsi_call_chunks(x);
    // Where all axes are read by elements, the planner can cut an array that is too large.
    for (int a = 0; a < grid->ndim && !tsi_grid_equal(grid, &x->grid); a++) {
        const int64_t size = tsi_axis_chunk_size(&grid->axis[a], 0);
        const struct tsi_axis even = tsi_axis_regular(grid->axis[a].size, size);
        if (size > 0 && tsi_axis_equal(&grid->axis[a], &even)) {
            input.axis[a] = (struct tsi_map_axis){.axis = a, .stride = size, .extent = size};
        } else if (!tsi_axis_equal(&grid->axis[a], &x->grid.axis[a])) {
            return tsi_call_chunks(tsi_array_rechunk(x, grid));
        }
    }
    return input;
}
