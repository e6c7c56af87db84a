// SPDX-License-Identifier: Apache-2.0
//
// Calls: one operation each. A function needs its inputs in memory, so an operand that is no array
// of its own, or a file, is made by a tile program for this call alone. Its chunks then go as soon
// as the call has had them, whoever else wants the same elements later. Calls that each take
// one layer of it share that program.

#include <string.h>

#include "engine/graph/calls/call_words.h"
#include "engine/plan/plan_build.h"
#include "engine/program/builtin.h"
#include "engine/program/chunk_list.h"

// Whether a call takes one layer of chunks out of several, as each segment of a scan does.
static bool
reads_one_layer(const struct tsi_call *call, const struct tsi_call_input *input)
{
    for (int a = 0; a < input->array->grid.ndim; a++) {
        const struct tsi_map_axis *rule = &input->axis[a];
        if (rule->by_chunks && rule->extent == 1 && rule->axis >= 0 &&
            call->loop.axis[rule->axis].count == 1 && input->array->grid.axis[a].count > 1) {
            return true;
        }
    }
    return false;
}

// Fills input `index` of the operation; those before it are filled.
static tess_status
plan_input(struct tsi_plan_builder *builder, const struct tsi_call *call, int index,
           struct tsi_input *inputs)
{
    const struct tess_array *operand = call->inputs[index].array;
    struct tsi_plan_node *node = tsi_plan_node(builder, operand);
    const bool is_layer = reads_one_layer(call, &call->inputs[index]);
    int op = is_layer && node->layers_op >= 0 ? node->layers_op : node->op;
    tess_status status = TESS_OK;
    for (int i = 0; i < index; i++) {
        op = call->inputs[i].array == operand ? inputs[i].op : op;
    }
    if (op < 0 || builder->ops.items[op].work == TSI_WORK_FILE) {
        status = tsi_plan_region(builder, operand, &operand->grid, &op);
        node->layers_op = is_layer ? op : node->layers_op;
    }
    inputs[index].op = (uint16_t)op;
    inputs[index].map.ndim = operand->grid.ndim;
    memcpy(inputs[index].map.axis, call->inputs[index].axis, sizeof inputs[index].map.axis);
    return status;
}

// Each list has a zero behind it, so none is empty.
static bool
copy_arguments(struct tsi_arena *arena, tess_arguments *arguments)
{
    arguments->integers =
        tsi_arena_copy(arena, arguments->integers, arguments->integer_count * sizeof(int64_t) + 1);
    arguments->reals =
        tsi_arena_copy(arena, arguments->reals, arguments->real_count * sizeof(double) + 1);
    arguments->bytes = tsi_arena_copy(arena, arguments->bytes, arguments->byte_count + 1);
    return arguments->integers != NULL && arguments->reals != NULL && arguments->bytes != NULL;
}

static uint8_t
half_of(tess_dtype dtype)
{
    return dtype == TESS_F16 ? TSI_CALL_F16 : dtype == TESS_BF16 ? TSI_CALL_BF16 : TSI_CALL_U16;
}

static bool
set_results(struct tsi_arena *arena, const struct tsi_call *call, struct tsi_chunk_op *op)
{
    op->result_count = call->result_count > 1 ? call->result_count : 0;
    op->results = tsi_arena_alloc(arena, (size_t)op->result_count * sizeof *op->results + 1);
    bool in_memory = op->results != NULL;
    for (int i = 0; i < call->result_count && in_memory; i++) {
        const struct tsi_call_result stored = tsi_call_stored(&call->results[i]);
        op->call.complex_results |= (uint32_t)(stored.grid.ndim > call->results[i].grid.ndim) << i;
        op->call.half_results |= (uint32_t)half_of(call->results[i].dtype) << 2 * i;
        if (i < op->result_count) {
            op->results[i].dtype = (uint8_t)stored.dtype;
            in_memory = tsi_grid_copy(arena, &stored.grid, &op->results[i].grid);
        }
    }
    return in_memory;
}

static bool
set_call(struct tsi_arena *arena, const struct tsi_call_words *words, struct tsi_chunk_op *op)
{
    const struct tsi_call *call = &words->call;
    op->call = (struct tsi_work_call){
        .function = tsi_arena_strdup(arena, call->function),
        .builtin = tsi_builtin_find(call->function),
        .arguments = call->arguments,
        .sources = tsi_arena_alloc(arena, (size_t)call->input_count * sizeof *op->call.sources + 1),
        .workspace_bytes = call->workspace_bytes,
        .cost_ns = call->cost_ns,
        .uses_blas = call->uses_blas,
        .waits = call->waits,
    };
    if (strncmp(call->function, TSI_FUNCTION_OWN, strlen(TSI_FUNCTION_OWN)) != 0) {
        op->label = tsi_arena_printf(arena, "%s(%s)", call->name,
                                     call->label != NULL ? call->label : call->function);
    }
    if (op->call.function == NULL || op->call.sources == NULL || op->label == NULL) {
        return false;
    }
    for (int i = 0; i < call->input_count; i++) {
        op->call.sources[i].is_complex = tsi_dtype_part(words->dtypes[i]) != words->dtypes[i];
        op->call.sources[i].half = half_of(words->dtypes[i]);
        memcpy(op->call.sources[i].origin, call->inputs[i].origin, sizeof call->inputs[i].origin);
    }
    return copy_arguments(arena, &op->call.arguments) && set_results(arena, call, op);
}

// Moves the list of a TSI_FUNCTION_GATHER_CHUNKS from its arguments into its map. A user may name
// the function too, with any arguments, so the list is checked later with the rest of the program.
static bool
list_chunks(struct tsi_plan_builder *builder, struct tsi_chunk_op *op)
{
    tess_arguments *arguments = &op->call.arguments;
    if (!tsi_chunk_op_calls(op, TSI_FUNCTION_GATHER_CHUNKS) || op->input_count == 0 ||
        arguments->integer_count < 2 ||
        (uint64_t)arguments->integers[0] >= (uint64_t)op->inputs[0].map.ndim) {
        return true;
    }
    const int axis = (int)arguments->integers[0];
    struct tsi_budget budget = {&builder->program->arena, SIZE_MAX, TESS_OK};
    struct tsi_chunk_list *list =
        tsi_chunk_list_take(&budget, (int64_t)arguments->integer_count - 1);
    if (list == NULL) {
        return false;
    }
    for (int64_t i = 0; i < list->count; i++) {
        list->chunks[i] = (uint32_t)arguments->integers[1 + i];
    }
    tsi_chunk_list_index(list, builder->ops.items[op->inputs[0].op].array.axis[axis].count);
    op->inputs[0].map.axis[axis] =
        (struct tsi_map_axis){.axis = axis, .by_chunks = true, .extent = 1, .list = list};
    arguments->integer_count = 2;
    return true;
}

tess_status
tsi_plan_call(struct tsi_plan_builder *builder, const struct tess_array *array, int *op)
{
    struct tsi_arena *arena = &builder->program->arena;
    const int count = array->call.input_count;
    struct tsi_input *inputs = tsi_arena_alloc(arena, (size_t)count * sizeof *inputs + 1);
    struct tsi_call_words *words = inputs != NULL ? tsi_alloc(sizeof *words) : NULL;
    if (words == NULL) {
        return tsi_plan_nomem(builder);
    }
    tsi_call_words_take(array, words);
    tess_status status = TESS_OK;
    for (int i = 0; i < count && status == TESS_OK; i++) {
        status = plan_input(builder, &words->call, i, inputs);
    }
    if (status == TESS_OK) {
        status =
            tsi_plan_add_op(builder, TSI_WORK_CALL, array, &words->call.loop, &array->grid, op);
    }
    if (status == TESS_OK) {
        builder->ops.items[*op].inputs = inputs;
        builder->ops.items[*op].input_count = count;
        status = set_call(arena, words, &builder->ops.items[*op]) &&
                         list_chunks(builder, &builder->ops.items[*op])
                     ? TESS_OK
                     : tsi_plan_nomem(builder);
    }
    tsi_free(words);
    return status;
}
