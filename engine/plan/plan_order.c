// SPDX-License-Identifier: Apache-2.0
//
// Gives each node of the order the record in which the planner keeps its decisions.

#include "engine/plan/plan_build.h"

struct tsi_plan_node *
tsi_plan_node(struct tsi_plan_builder *builder, const struct tess_array *array)
{
    return &builder->nodes.items[tsi_order_index(&builder->order, array)];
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
        *node = (struct tsi_plan_node){
            .array = array, .operand_count = tsi_node_input_count(array), .op = -1};
        for (int i = 0; i < node->operand_count; i++) {
            node->operand[i] = (int32_t)tsi_order_index(order, array->operand[i]);
        }
    }
    for (int i = 0; i < count; i++) {
        struct tsi_plan_node *node = tsi_plan_node(builder, targets[i].array);
        node->is_target = node->is_target || targets[i].mode != TSI_TARGET_RUN;
        node->is_written = node->is_written || targets[i].mode == TSI_TARGET_RUN;
    }
    return TESS_OK;
}
