// SPDX-License-Identifier: Apache-2.0
//
// Gives each node of the order the record in which the planner keeps its decisions.

#include "engine/plan/plan_build.h"

struct tsi_plan_node *
tsi_plan_node(struct tsi_plan_builder *builder, const struct tess_array *array)
{
    return &builder->nodes.items[tsi_order_index(&builder->order, array)];
}

static void
find_idle(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count)
{
    for (size_t n = 0; n < builder->nodes.count; n++) {
        builder->nodes.items[n].is_idle = true;
    }
    for (int i = 0; i < count; i++) {
        tsi_plan_node(builder, targets[i].array)->is_idle &= targets[i].is_idle;
    }
    for (size_t n = builder->nodes.count; n-- > 0;) {
        const struct tsi_plan_node *node = &builder->nodes.items[n];
        for (int i = 0; i < node->operand_count && !node->is_idle; i++) {
            builder->nodes.items[node->operand[i]].is_idle = false;
        }
    }
}

tess_status
tsi_plan_order(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets, int count)
{
    const struct tsi_order *order = &builder->order;
    if (!tsi_vec_reserve(&builder->nodes, order->entries.count)) {
        return tsi_plan_nomem(builder);
    }
    for (size_t n = 0; n < order->entries.count; n++) {
        struct tess_array *array = tsi_order_at(order, n);
        struct tsi_plan_node *node = &builder->nodes.items[builder->nodes.count++];
        *node = (struct tsi_plan_node){.array = array,
                                       .operand_count = tsi_node_input_count(array),
                                       .op = -1,
                                       .layers_op = -1};
        for (int i = 0; i < node->operand_count; i++) {
            node->operand[i] = (int32_t)tsi_order_index(order, array->operand[i]);
        }
    }
    bool has_idle = false;
    for (int i = 0; i < count; i++) {
        struct tsi_plan_node *node = tsi_plan_node(builder, targets[i].array);
        has_idle = has_idle || targets[i].is_idle;
        node->is_target = node->is_target || targets[i].mode != TSI_TARGET_RUN;
        node->is_written = node->is_written || targets[i].mode == TSI_TARGET_RUN;
    }
    if (has_idle) {
        find_idle(builder, targets, count);
    }
    return TESS_OK;
}
