// SPDX-License-Identifier: Apache-2.0
//
// Value numbering. An instruction can only equal one that comes after its operands, so the search
// for it is short even in a long program.

#include "engine/plan/plan_merger.h"

#include <string.h>

#include "engine/graph/calls/call.h"
#include "engine/program/builtin.h"
#include "engine/program/sweep.h"

static bool
are_same_inputs(const struct tsi_input *a, const struct tsi_input *b, int count)
{
    bool are = true;
    for (int i = 0; i < count && are; i++) {
        are = a[i].op == b[i].op && tsi_index_map_equal(&a[i].map, &b[i].map);
    }
    return are;
}

static bool
is_same_source(const struct tsi_tile_source *a, const struct tsi_tile_source *b)
{
    const size_t bytes = offsetof(struct tsi_source_params, stream) + sizeof a->params.stream;
    return a->source == b->source && a->first == b->first &&
           memcmp(a->step, b->step, sizeof a->step) == 0 &&
           memcmp((const char *)&a->params, (const char *)&b->params, bytes) == 0;
}

// This function and the next four return a number in the merged program, or −1 if that is full.
static int
add_inputs(struct tsi_merger *merge, const struct tsi_input *inputs, int count, bool are_joined)
{
    const int first = merge->count.inputs;
    if (first + count > TSI_OP_INPUTS_MAX) {
        return -1;
    }
    for (int i = 0; i < count; i++) {
        merge->count.joined |= (uint64_t)are_joined << merge->count.inputs;
        merge->inputs[merge->count.inputs++] = inputs[i];
    }
    return first;
}

static int
number_input(struct tsi_merger *merge, const struct tsi_input *input)
{
    for (int i = 0; i < merge->count.inputs; i++) {
        if ((merge->count.joined >> i & 1) == 0 && are_same_inputs(&merge->inputs[i], input, 1)) {
            return i;
        }
    }
    return add_inputs(merge, input, 1, false);
}

static int
number_constant(struct tsi_merger *merge, struct tsi_scalar constant)
{
    for (int i = 0; i < TSI_MERGER_CONSTANTS_MAX; i++) {
        if (i == merge->count.constants) {
            merge->constants[merge->count.constants++] = constant;
        }
        if (merge->constants[i].bits == constant.bits) {
            return i;
        }
    }
    return -1;
}

static int
number_source(struct tsi_merger *merge, const struct tsi_tile_source *source)
{
    for (int i = 0; i < TSI_MERGER_SOURCES_MAX; i++) {
        if (i == merge->count.sources) {
            merge->sources[merge->count.sources++] = *source;
        }
        if (is_same_source(&merge->sources[i], source)) {
            return i;
        }
    }
    return -1;
}

static int
number_join(struct tsi_merger *merge, const struct tsi_chunk_op *op, struct tsi_plan_value *join)
{
    const struct tsi_input *inputs = &op->inputs[join->operand];
    const int constant = number_constant(merge, op->tile.constants[join->in[0]]);
    join->in[0] = (uint16_t)constant;
    for (int i = 0; i < merge->count.values; i++) {
        const struct tsi_plan_value *other = &merge->values[i];
        if (other->code == TSI_TILE_JOIN && other->from == join->from && other->in[0] == constant &&
            are_same_inputs(&merge->inputs[other->operand], inputs, join->from)) {
            return other->operand;
        }
    }
    return constant < 0 ? -1 : add_inputs(merge, inputs, join->from, true);
}

static int
number_operand(struct tsi_merger *merge, const struct tsi_chunk_op *op,
               struct tsi_plan_value *value)
{
    switch (value->code) {
    case TSI_TILE_LOAD:
        return number_input(merge, &op->inputs[value->operand]);
    case TSI_TILE_CONST:
        return number_constant(merge, op->tile.constants[value->operand]);
    case TSI_TILE_SOURCE:
        return number_source(merge, &op->tile.sources[value->operand]);
    case TSI_TILE_JOIN:
        return number_join(merge, op, value);
    default:
        return value->operand;
    }
}

// Finds `value` at or after `first`, or appends it.
static int
number_value(struct tsi_merger *merge, const struct tsi_plan_value *value, int first)
{
    for (int i = first; i < merge->count.values; i++) {
        if (memcmp(&merge->values[i], value, sizeof *value) == 0) {
            return i;
        }
    }
    merge->values[merge->count.values] = *value;
    return merge->count.values++;
}

// `value_of` has the value in each register of `op`.
static int
add_instruction(struct tsi_merger *merge, const struct tsi_chunk_op *op,
                const struct tsi_tile_instruction *step, const int *value_of)
{
    struct tsi_plan_value value = {
        step->code, step->dtype, step->from, step->operand, {step->in[0]}};
    const int operand = number_operand(merge, op, &value);
    int first = 0;
    if (operand < 0 || merge->count.values == TSI_TILE_INSTRUCTIONS_MAX - TESS_RESULTS_MAX) {
        return -1;
    }
    value.operand = (uint8_t)operand;
    for (int k = 0; k < tsi_tile_arity(step); k++) {
        value.in[k] = (uint16_t)value_of[step->in[k]];
        first = value.in[k] > first ? value.in[k] : first;
    }
    return number_value(merge, &value, first);
}

// The length of tiles on which the bits of `op` depend; 0 if they do not.
static int64_t
tile_elements_of(const struct tsi_chunk_op *op)
{
    if (op->tile.sink != TSI_SINK_REDUCE) {
        return 0;
    }
    const struct tsi_acc_layout layout = tsi_acc_layout(
        (enum tsi_reduction)op->tile.reduce.reduction, (tess_dtype)op->tile.reduce.dtype);
    const bool is_exact = layout.planes == 1 && layout.dtype[0] != TESS_F64;
    return is_exact ? 0 : tsi_sweep_tile_elements(op);
}

int
tsi_merger_add(struct tsi_merger *merge, const struct tsi_chunk_op *op, const int *given)
{
    int value_of[TSI_TILE_REGISTERS_MAX] = {0};
    const int known = merge->count.values;
    const int64_t elements = tile_elements_of(op);
    if (merge->count.tile_elements == 0) {
        merge->count.tile_elements = elements;
    }
    int value = elements == 0 || elements == merge->count.tile_elements ? 0 : -1;
    for (int i = 0; i < op->tile.instruction_count && value >= 0; i++) {
        const struct tsi_tile_instruction *step = &op->tile.instructions[i];
        const bool is_given =
            given != NULL && step->code == TSI_TILE_LOAD && given[step->operand] >= 0;
        value = is_given ? given[step->operand] : add_instruction(merge, op, step, value_of);
        value_of[step->out] = value;
        merge->count.reused += value < known && step->code != TSI_TILE_CONST;
    }
    return value;
}

void
tsi_merger_add_result(struct tsi_merger *merge, const struct tsi_chunk_op *op, int value)
{
    merge->taps[merge->count.results] =
        (struct tsi_tile_tap){.value = (uint16_t)value,
                              .reduce = op->tile.reduce,
                              .is_stored = op->tile.sink == TSI_SINK_STORE};
    merge->results[merge->count.results++] = (struct tsi_result){op->dtype, op->array};
}

// Unless all results take the last value, each takes a copy at the end, as tile.h requires.
static void
copy_taps(struct tsi_merger *merge)
{
    const int first = merge->count.values;
    bool are_last = true;
    for (int i = 0; i < merge->count.results; i++) {
        are_last = are_last && merge->taps[i].value == first - 1;
    }
    for (int i = 0; i < merge->count.results && !are_last; i++) {
        struct tsi_tile_tap *tap = &merge->taps[i];
        const uint8_t dtype = tap->is_stored ? merge->results[i].dtype : tap->reduce.dtype;
        const struct tsi_plan_value copy = {
            .code = TSI_TILE_CAST, .dtype = dtype, .from = dtype, .in = {tap->value}};
        tap->value = (uint16_t)number_value(merge, &copy, first);
    }
}

static bool
make_sweep(const struct tsi_merger *merge, struct tsi_arena *arena, struct tsi_chunk_op *op)
{
    const size_t count = (size_t)merge->count.results;
    const int64_t free_choice =
        merge->taps[0].is_stored ? tsi_sweep_tile_elements(op) : TSI_TILE_ELEMENTS;
    op->tile.sweep_elements =
        merge->count.tile_elements != 0 ? merge->count.tile_elements : free_choice;
    op->tile.sink = TSI_SINK_SWEEP;
    op->tile.tap_count = op->result_count = merge->count.results;
    op->tile.taps = tsi_arena_copy(arena, merge->taps, count * sizeof *merge->taps);
    op->results = tsi_arena_copy(arena, merge->results, count * sizeof *merge->results);
    op->dtype = TESS_U8;
    op->is_planes = false;
    op->array = tsi_call_units(&op->loop);
    return op->tile.taps != NULL && op->results != NULL;
}

bool
tsi_merger_finish(struct tsi_merger *merge, struct tsi_arena *arena, struct tsi_chunk_op *op)
{
    const struct tsi_merger_counts *count = &merge->count;
    const int first_tap = count->values;
    struct tsi_tile *tile = &op->tile;
    copy_taps(merge);
    op->input_count = count->inputs;
    op->inputs = tsi_arena_copy(arena, merge->inputs, (size_t)count->inputs * sizeof *op->inputs);
    *tile = (struct tsi_tile){
        .instruction_count = count->values,
        .constant_count = count->constants,
        .source_count = count->sources,
        .instructions = tsi_arena_alloc(arena, (size_t)count->values * sizeof *tile->instructions),
        .constants = tsi_arena_copy(arena, merge->constants,
                                    (size_t)count->constants * sizeof *tile->constants),
        .sources =
            tsi_arena_copy(arena, merge->sources, (size_t)count->sources * sizeof *tile->sources),
        .sink = TSI_SINK_STORE};
    if (op->inputs == NULL || tile->instructions == NULL || tile->constants == NULL ||
        tile->sources == NULL) {
        return false;
    }
    tile->register_count =
        tsi_plan_registers(merge->values, count->values, first_tap, tile->instructions);
    return (count->results == 1 && merge->taps[0].is_stored) || make_sweep(merge, arena, op);
}

bool
tsi_merger_pick(struct tsi_arena *arena, const struct tsi_chunk_op *ops, int from, int64_t result,
                struct tsi_chunk_op *op)
{
    op->loop = ops[from].array;
    op->tile = (struct tsi_tile){0};
    tsi_builtin_set(op, TSI_BUILTIN_PICK,
                    (tess_arguments){.integers = tsi_arena_copy(arena, &result, sizeof result),
                                     .integer_count = 1});
    const struct tsi_input input = {(uint16_t)from, tsi_index_map_identity(&op->loop)};
    op->inputs = tsi_arena_copy(arena, &input, sizeof input);
    op->input_count = 1;
    return op->inputs != NULL && op->call.arguments.integers != NULL;
}
