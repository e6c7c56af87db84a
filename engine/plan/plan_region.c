// SPDX-License-Identifier: Apache-2.0
//
// Regions: the tile program that computes one node, and everything below it that is computed in
// place.
//
// A node is visited with a *frame*, which tells for each of its axes where the loop stands on it:
// offset + stride·(index of one loop axis). The root's frame is the identity; a VIEW changes the
// frame for its operand. Where the walk meets an array of its own, the frame is the index map of an
// input; where it meets a source, the frame goes into the steps of its index. So slices, transposes
// and broadcasts reach what they are views of, and cost nothing by themselves.
//
// A node visited twice with the same frame is computed once. Values are numbered as they are made;
// registers are dealt out afterwards, when the last use of each value is known.

#include <string.h>

#include "engine/base/check.h"
#include "engine/plan/plan_build.h"
#include "engine/plan/plan_registers.h"

// A tile program never exceeds these, because plan_choose.c cuts it off before.
#define VALUES_MAX TSI_TILE_REGISTERS_MAX

// Characters of the operations that a label lists.
#define LABEL_MAX 80

struct value {
    const struct tess_array *array; // what it is the value of
    struct tsi_index_map frame;     // for which loop
};

struct region {
    struct tsi_plan_builder *builder;
    const struct tess_array *root;
    const struct tsi_grid *loop;
    int value_count;
    struct value values[VALUES_MAX];
    struct tsi_plan_value instructions[VALUES_MAX];
    int input_count;
    struct tsi_input inputs[VALUES_MAX];
    uint64_t joined; // inputs, one bit each
    int constant_count;
    struct tsi_scalar constants[VALUES_MAX];
    int source_count;
    struct tsi_tile_source sources[VALUES_MAX];
    bool overflow; // of one of the tables
    bool is_trial; // nothing is emitted yet; values are only counted
};

static int visit(struct region *region, const struct tess_array *array,
                 const struct tsi_index_map *frame);

// A loop axis of one element, or a node's axis of one, needs no loop index; without it equal frames
// look equal.
static void
simplify_axis(const struct region *region, struct tsi_map_axis *axis)
{
    if (axis->axis >= 0 && region->loop->axis[axis->axis].size <= 1) {
        axis->axis = -1;
    }
    if (axis->axis < 0) {
        axis->stride = 0;
    }
}

// Where the operand of VIEW `array` is read, if the view itself is read as `above` says.
static struct tsi_index_map
map_below_view(const struct tess_array *array, const struct tsi_index_map *above)
{
    const struct tsi_node_view *view = &array->view;
    struct tsi_index_map below = {.ndim = array->operand[0]->grid.ndim};
    for (int a = 0; a < below.ndim; a++) {
        below.axis[a] = (struct tsi_map_axis){.axis = -1, .offset = view->offset[a], .extent = 1};
        if (view->axis[a] >= 0) {
            const struct tsi_map_axis *outer = &above->axis[view->axis[a]];
            below.axis[a].axis = outer->axis;
            below.axis[a].offset += view->stride[a] * outer->offset;
            below.axis[a].stride = view->stride[a] * outer->stride;
        }
    }
    return below;
}

// The frame of the operand of VIEW `array`, which is visited with `frame`.
static struct tsi_index_map
frame_below_view(const struct region *region, const struct tess_array *array,
                 const struct tsi_index_map *frame)
{
    struct tsi_index_map below = map_below_view(array, frame);
    for (int a = 0; a < below.ndim; a++) {
        simplify_axis(region, &below.axis[a]);
    }
    return below;
}

static int
find_value(const struct region *region, const struct tess_array *array,
           const struct tsi_index_map *frame)
{
    for (int i = 0; i < region->value_count; i++) {
        if (region->values[i].array == array &&
            tsi_index_map_equal(&region->values[i].frame, frame)) {
            return i;
        }
    }
    return -1;
}

static int
add_value(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame,
          struct tsi_plan_value instruction)
{
    if (region->value_count == VALUES_MAX) {
        region->overflow = true;
        return 0;
    }
    struct value *value = &region->values[region->value_count];
    value->array = array;
    value->frame.ndim = frame->ndim;
    memcpy(value->frame.axis, frame->axis, (size_t)frame->ndim * sizeof *frame->axis);
    region->instructions[region->value_count] = instruction;
    return region->value_count++;
}

static int
add_load(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame,
         int op)
{
    int input = 0;
    while (input < region->input_count &&
           (region->inputs[input].op != op || (region->joined >> input & 1) != 0 ||
            !tsi_index_map_equal(&region->inputs[input].map, frame))) {
        input++;
    }
    if (input == VALUES_MAX) {
        region->overflow = true;
        return 0;
    }
    if (input == region->input_count) {
        region->inputs[region->input_count++] =
            (struct tsi_input){.op = (uint16_t)op, .map = *frame};
    }
    return add_value(region, array, frame,
                     (struct tsi_plan_value){.code = TSI_TILE_LOAD,
                                             .dtype = (uint8_t)array->dtype,
                                             .operand = (uint8_t)input});
}

static int
add_constant(struct region *region, const struct tess_array *array,
             const struct tsi_index_map *frame)
{
    if (region->constant_count == VALUES_MAX) {
        region->overflow = true;
        return 0;
    }
    region->constants[region->constant_count] = array->constant;
    return add_value(region, array, frame,
                     (struct tsi_plan_value){.code = TSI_TILE_CONST,
                                             .dtype = (uint8_t)array->dtype,
                                             .operand = (uint8_t)region->constant_count++});
}

static int
add_join(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame)
{
    if (region->constant_count == VALUES_MAX ||
        region->input_count + array->operand_count > VALUES_MAX) {
        region->overflow = true;
        return 0;
    }
    const struct tsi_plan_value instruction = {.code = TSI_TILE_JOIN,
                                               .dtype = (uint8_t)array->dtype,
                                               .from = (uint8_t)array->operand_count,
                                               .in = {(uint8_t)region->constant_count},
                                               .operand = (uint8_t)region->input_count};
    region->constants[region->constant_count++] = array->join.constant;
    for (int i = 0; i < array->operand_count; i++) {
        const struct tess_array *view = array->operand[i];
        region->joined |= UINT64_C(1) << region->input_count;
        region->inputs[region->input_count++] =
            (struct tsi_input){.op = (uint16_t)tsi_plan_node(region->builder, view->operand[0])->op,
                               .map = frame_below_view(region, view, frame)};
    }
    return add_value(region, array, frame, instruction);
}

static int64_t
add_scaled(int64_t sum, int64_t factor, int64_t times)
{
    return (int64_t)((uint64_t)sum + (uint64_t)factor * (uint64_t)times);
}

static int
add_source(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame)
{
    if (region->source_count == VALUES_MAX) {
        region->overflow = true;
        return 0;
    }
    struct tsi_tile_source *source = &region->sources[region->source_count];
    *source = (struct tsi_tile_source){.source = (uint8_t)array->source.source,
                                       .first = array->source.first,
                                       .params = array->source.params};
    // The steps of an array without elements may be any number, so all of this wraps.
    for (int a = 0; a < frame->ndim; a++) {
        const struct tsi_map_axis *axis = &frame->axis[a];
        source->first = add_scaled(source->first, array->source.step[a], axis->offset);
        if (axis->axis >= 0) {
            source->step[axis->axis] =
                add_scaled(source->step[axis->axis], array->source.step[a], axis->stride);
        }
    }
    return add_value(region, array, frame,
                     (struct tsi_plan_value){.code = TSI_TILE_SOURCE,
                                             .dtype = (uint8_t)array->dtype,
                                             .operand = (uint8_t)region->source_count++});
}

static int
add_map(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame)
{
    struct tsi_plan_value instruction = {.code = TSI_TILE_MAP, .operand = (uint8_t)array->op};
    for (int i = 0; i < array->operand_count; i++) {
        instruction.in[i] = (uint8_t)visit(region, array->operand[i], frame);
    }
    // The last operand has the type in which the operation computes; the first of `where` is bool.
    instruction.dtype = (uint8_t)array->operand[array->operand_count - 1]->dtype;
    return add_value(region, array, frame, instruction);
}

static int
add_cast(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame)
{
    struct tsi_plan_value instruction = {.code = TSI_TILE_CAST,
                                         .dtype = (uint8_t)array->dtype,
                                         .from = (uint8_t)array->operand[0]->dtype};
    instruction.in[0] = (uint8_t)visit(region, array->operand[0], frame);
    return add_value(region, array, frame, instruction);
}

// Which operand `where` takes throughout this frame, or −1 if that is not known. Complex
// numbers are joined from their parts by such a `where`, so a view of one part computes only that.
static int
find_taken(const struct tess_array *array, const struct tsi_index_map *frame)
{
    const struct tess_array *condition = array->operand[0];
    if (array->op != TSI_OP_WHERE || condition->kind != TSI_NODE_SOURCE || condition->kept ||
        condition->source.source != TSI_SOURCE_ARANGE || condition->source.params.a != 0 ||
        condition->source.params.b != 1) {
        return -1;
    }
    int64_t index = condition->source.first;
    for (int a = 0; a < frame->ndim; a++) {
        if (frame->axis[a].axis >= 0 && condition->source.step[a] != 0) {
            return -1;
        }
        index = add_scaled(index, condition->source.step[a], frame->axis[a].offset);
    }
    return index == 0 || index == 1 ? 2 - (int)index : -1;
}

// The value of `array` where the loop stands, made if it is not there yet. The depth is bounded by
// the weight that plan_choose.c allows.
static int
visit(struct region *region, const struct tess_array *array, const struct tsi_index_map *frame)
{
    const int known = find_value(region, array, frame);
    if (known >= 0 || region->overflow) {
        return known >= 0 ? known : 0;
    }
    const struct tsi_plan_node *node = tsi_plan_node(region->builder, array);
    if (node->chosen && (region->is_trial ? array != region->root : node->op >= 0)) {
        return add_load(region, array, frame, node->op);
    }
    switch (array->kind) {
    case TSI_NODE_CONST:
        return add_constant(region, array, frame);
    case TSI_NODE_SOURCE:
        return add_source(region, array, frame);
    case TSI_NODE_MAP: {
        const int taken = find_taken(array, frame);
        return taken < 0 ? add_map(region, array, frame)
                         : visit(region, array->operand[taken], frame);
    }
    case TSI_NODE_CAST:
        return tsi_node_is_stored(array) ? visit(region, array->operand[0], frame)
                                         : add_cast(region, array, frame);
    case TSI_NODE_JOIN:
        return add_join(region, array, frame);
    case TSI_NODE_VIEW: {
        const struct tsi_index_map below = frame_below_view(region, array, frame);

        return visit(region, array->operand[0], &below);
    }
    default:
        TSI_CHECK(false && "leaves, reductions and products have been emitted before");
    }
    return 0;
}

// "random_normal+mean": what the program computes, in order, as far as it fits.
static char *
make_label(const struct region *region, struct tsi_arena *arena)
{
    char label[LABEL_MAX];
    size_t used = 0;
    for (int i = 0; i < region->value_count; i++) {
        const struct tess_array *array = region->values[i].array;
        const size_t length = strlen(array->name);
        const bool loaded = region->instructions[i].code == TSI_TILE_LOAD;
        if (loaded || array == region->root || array->kind == TSI_NODE_CONST ||
            array->kind == TSI_NODE_CAST || used + length + 2 > sizeof label) {
            continue;
        }
        memcpy(label + used, array->name, length);
        used += length;
        label[used++] = '+';
    }
    const size_t name_bytes = strlen(region->root->name) + 1;
    char *whole = tsi_arena_alloc(arena, used + name_bytes);
    if (whole != NULL) {
        memcpy(whole, label, used);
        memcpy(whole + used, region->root->name, name_bytes);
    }
    return whole;
}

static tess_status
finish_region(struct region *region, int op)
{
    struct tsi_plan_builder *builder = region->builder;
    struct tsi_arena *arena = &builder->program->arena;
    struct tsi_chunk_op *target = &builder->ops.items[op];
    struct tsi_tile *tile = &target->tile;
    const size_t count = (size_t)region->value_count;

    tile->sink = TSI_SINK_STORE;
    tile->instruction_count = region->value_count;
    tile->constant_count = region->constant_count;
    tile->source_count = region->source_count;
    tile->instructions = tsi_arena_alloc(arena, count * sizeof *tile->instructions);
    tile->constants = tsi_arena_copy(arena, region->constants,
                                     (size_t)region->constant_count * sizeof *tile->constants);
    tile->sources = tsi_arena_copy(arena, region->sources,
                                   (size_t)region->source_count * sizeof *tile->sources);
    target->label = make_label(region, arena);
    if (tile->instructions == NULL || (tile->constants == NULL && tile->constant_count > 0) ||
        (tile->sources == NULL && tile->source_count > 0) || target->label == NULL) {
        return tsi_plan_nomem(builder);
    }
    tile->register_count = tsi_plan_registers(region->instructions, region->value_count,
                                              region->value_count, tile->instructions);
    return tsi_plan_set_inputs(builder, op, region->inputs, region->input_count);
}

// Visits `array` with the identity for its frame. NULL when memory is out.
static struct region *
explore(struct tsi_plan_builder *builder, const struct tess_array *array,
        const struct tsi_grid *loop, bool is_trial)
{
    struct region *region = tsi_alloc(sizeof *region);
    if (region == NULL) {
        return NULL;
    }
    // The tables are large, and what is in use of them is written.
    region->builder = builder;
    region->root = array;
    region->loop = loop;
    region->value_count = 0;
    region->input_count = 0;
    region->joined = 0;
    region->constant_count = 0;
    region->source_count = 0;
    region->overflow = false;
    region->is_trial = is_trial;

    struct tsi_index_map frame = tsi_index_map_identity(loop);
    for (int a = 0; a < frame.ndim; a++) {
        simplify_axis(region, &frame.axis[a]);
    }
    visit(region, array, &frame);
    return region;
}

tess_status
tsi_plan_region(struct tsi_plan_builder *builder, const struct tess_array *array,
                const struct tsi_grid *loop, int *op)
{
    tess_status status = tsi_plan_add_op(builder, TSI_WORK_TILE, array, loop, loop, op);
    struct region *region = status == TESS_OK ? explore(builder, array, loop, false) : NULL;
    if (region == NULL) {
        return status != TESS_OK ? status : tsi_plan_nomem(builder);
    }
    TSI_CHECK(!region->overflow);
    status = finish_region(region, *op);
    tsi_free(region);
    return status;
}

tess_status
tsi_plan_count_values(struct tsi_plan_builder *builder, const struct tess_array *array,
                      uint32_t *count)
{
    struct region *region = explore(builder, array, &array->grid, true);
    if (region == NULL) {
        return tsi_plan_nomem(builder);
    }
    const int values = region->value_count + __builtin_popcountll(region->joined);
    *count = region->overflow ? TSI_PLAN_TOO_MANY : (uint32_t)values;
    tsi_free(region);
    return TESS_OK;
}

struct tsi_index_map
tsi_plan_view_map(struct tsi_plan_builder *builder, struct tess_array *array, const int *axes,
                  struct tess_array **base)
{
    struct tsi_index_map map = {.ndim = array->grid.ndim};
    for (int a = 0; a < map.ndim; a++) {
        map.axis[a] =
            (struct tsi_map_axis){.axis = axes[a], .stride = axes[a] >= 0 ? 1 : 0, .extent = 1};
    }
    while (!tsi_plan_node(builder, array)->chosen) {
        TSI_CHECK(array->kind == TSI_NODE_VIEW);
        map = map_below_view(array, &map);
        array = array->operand[0];
    }
    *base = array;
    return map;
}
