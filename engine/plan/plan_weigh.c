// SPDX-License-Identifier: Apache-2.0
//
// Cuts expressions that are too long for one tile program.
//
// The weight of a node is first estimated as that of a tree, which counts shared values repeatedly.
// Only if the estimate is too large are the values counted. If they are too many, a node below is
// chosen to be an array: the one that leaves the fewest values, preferably one with several users.
// A loop that was unrolled is thus cut between its iterations, where nothing is computed twice.

#include "engine/plan/plan_build.h"

enum {
    WEIGHT_MAX = 60, // each value has a register in the worst case
    DEPTH_MAX = 240, // views need no instructions, but they deepen the planner's recursion
    VALUES_MAX = TSI_TILE_REGISTERS_MAX,
    FLOPS_MAX = 1 << 20,
    SEARCHED_MAX = 48,   // nodes among which a cut is looked for, nearest first
    SOLE_USER_COST = 12, // in values: the other users of a node save as much from a cut there
};

static uint32_t
own_flops(const struct tess_array *array)
{
    switch (array->kind) {
    case TSI_NODE_MAP:
        return (uint32_t)tsi_op_row(array->op)->flops;
    case TSI_NODE_SOURCE:
        return tsi_source_flops(array->source.source);
    case TSI_NODE_CAST:
        return TSI_CAST_FLOPS;
    default:
        return 0;
    }
}

// Returns the operand that is deepest if computed in place, or NULL if all are arrays.
static struct tsi_plan_node *
estimate(struct tsi_plan_builder *builder, struct tsi_plan_node *node)
{
    struct tsi_plan_node *deepest = NULL;
    node->weight = node->array->kind == TSI_NODE_VIEW && node->operand_count > 0 ? 0 : 1;
    node->flops = own_flops(node->array);
    for (int i = 0; i < node->operand_count; i++) {
        struct tsi_plan_node *operand = &builder->nodes.items[node->operand[i]];
        node->weight += operand->chosen ? 1 : operand->weight;
        node->flops += operand->chosen ? 1 : operand->flops;
        if (!operand->chosen && (deepest == NULL || operand->depth > deepest->depth)) {
            deepest = operand;
        }
    }
    node->flops = node->flops < FLOPS_MAX ? node->flops : FLOPS_MAX;
    node->depth = deepest != NULL ? deepest->depth + 1 : 1;
    return deepest;
}

// Distinct nodes, in the order in which they were found.
struct census {
    uint32_t count;
    int32_t places[VALUES_MAX + TSI_OP_INPUTS_MAX];
    uint16_t slots[4 * VALUES_MAX]; // a hash table of 1 + their positions in `places`
};

static void
add_to_census(struct census *census, int32_t place)
{
    const size_t slot_count = sizeof census->slots / sizeof census->slots[0];
    size_t slot = (size_t)place % slot_count;
    while (census->slots[slot] != 0 && census->places[census->slots[slot] - 1] != place) {
        slot = (slot + 1) % slot_count;
    }
    if (census->slots[slot] == 0) {
        census->places[census->count++] = place;
        census->slots[slot] = (uint16_t)census->count;
    }
}

// Counts the values of a tile program. If it applies only element-wise operations to constants,
// arrays and views of arrays, each node is one value, and no index maps have to be compared.
static tess_status
count_values(struct tsi_plan_builder *builder, const struct tsi_plan_node *root, uint32_t *count)
{
    const struct tsi_plan_node *nodes = builder->nodes.items;
    struct census census = {.count = 0};
    add_to_census(&census, (int32_t)(root - nodes));
    for (uint32_t next = 0; next < census.count && census.count <= VALUES_MAX; next++) {
        const struct tsi_plan_node *node = &nodes[census.places[next]];
        const enum tsi_node_kind kind = node->array->kind;
        if ((node->chosen && node != root) ||
            (kind == TSI_NODE_VIEW && nodes[node->operand[0]].chosen)) {
            continue;
        }
        if (kind != TSI_NODE_MAP && kind != TSI_NODE_CAST && kind != TSI_NODE_CONST) {
            return tsi_plan_count_values(builder, root->array, count);
        }
        for (int i = 0; i < node->operand_count; i++) {
            add_to_census(&census, node->operand[i]);
        }
    }
    *count = census.count <= VALUES_MAX ? census.count : TSI_PLAN_TOO_MANY;
    return TESS_OK;
}

struct search {
    int count;
    struct {
        int32_t place;
        bool is_near; // only views lie between it and the node that is too long
    } nodes[SEARCHED_MAX];
};

static void
add_operands(const struct tsi_plan_builder *builder, const struct tsi_plan_node *node, bool is_near,
             struct search *search)
{
    for (int i = 0; i < node->operand_count && search->count < SEARCHED_MAX; i++) {
        bool is_new = !builder->nodes.items[node->operand[i]].chosen;
        for (int k = 0; k < search->count && is_new; k++) {
            is_new = search->nodes[k].place != node->operand[i];
        }
        if (is_new) {
            search->nodes[search->count].place = node->operand[i];
            search->nodes[search->count++].is_near = is_near;
        }
    }
}

// Replaces `*cut` with the best node to choose below `node`, if choosing one is enough.
static tess_status
find_cut(struct tsi_plan_builder *builder, const struct tsi_plan_node *node,
         struct tsi_plan_node **cut)
{
    struct search search = {.count = 0};
    uint32_t least = TSI_PLAN_TOO_MANY;
    tess_status status = TESS_OK;
    add_operands(builder, node, true, &search);
    for (int k = 0; k < search.count && status == TESS_OK; k++) {
        struct tsi_plan_node *candidate = &builder->nodes.items[search.nodes[k].place];
        const bool is_view = candidate->array->kind == TSI_NODE_VIEW;
        const bool is_shared = builder->order.entries.items[search.nodes[k].place].uses > 1;
        add_operands(builder, candidate, search.nodes[k].is_near && is_view, &search);
        if (is_view || candidate->operand_count == 0 || (!is_shared && !search.nodes[k].is_near)) {
            continue;
        }
        uint32_t left = 0;
        candidate->chosen = true;
        status = count_values(builder, node, &left);
        candidate->chosen = false;
        left += is_shared ? 0 : SOLE_USER_COST;
        if (left < least) {
            least = left;
            *cut = candidate;
        }
    }
    return status;
}

tess_status
tsi_plan_weigh(struct tsi_plan_builder *builder, struct tsi_plan_node *node)
{
    // The operands of all other nodes have tile programs of their own.
    const enum tsi_node_kind kind = node->array->kind;
    const bool is_fused = kind == TSI_NODE_MAP || kind == TSI_NODE_CAST || kind == TSI_NODE_VIEW;
    for (;;) {
        struct tsi_plan_node *cut = estimate(builder, node);
        const bool is_shallow = node->depth <= DEPTH_MAX;
        tess_status status = TESS_OK;
        if (is_fused && is_shallow && node->weight > WEIGHT_MAX) {
            status = count_values(builder, node, &node->weight);
        }
        if (status != TESS_OK || !is_fused || cut == NULL ||
            (is_shallow && node->weight <= WEIGHT_MAX)) {
            return status;
        }
        status = is_shallow ? find_cut(builder, node, &cut) : TESS_OK;
        if (status != TESS_OK) {
            return status;
        }
        cut->chosen = true;
    }
}
