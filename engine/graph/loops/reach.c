// SPDX-License-Identifier: Apache-2.0
//
// One pass from the targets to the leaves hands each node's readers on to its inputs.

#include "engine/graph/loops/reach.h"

bool
tsi_cut_reach_init(struct tsi_cut_reach *reach, struct tess_array *const *targets, int target_count,
                   int cut_count)
{
    *reach = (struct tsi_cut_reach){targets, target_count, .cut_count = cut_count};
    const struct tsi_order *order = &reach->order;
    if (!tsi_order_list(&reach->order, targets, target_count) ||
        (reach->readers = tsi_calloc(order->entries.count, sizeof *reach->readers)) == NULL) {
        return false;
    }
    for (int cut = 0; cut < cut_count; cut++) {
        const size_t index = tsi_order_index(order, targets[target_count - cut_count + cut]);
        reach->readers[index].words[cut / 64] |= UINT64_C(1) << cut % 64;
    }
    for (size_t i = order->entries.count; i-- > 0;) {
        const struct tess_array *node = order->entries.items[i].array;
        for (int k = 0; k < tsi_node_input_count(node); k++) {
            tsi_cut_set_add_all(&reach->readers[tsi_order_index(order, node->operand[k])],
                                &reach->readers[i]);
        }
    }
    return true;
}

void
tsi_cut_reach_fini(struct tsi_cut_reach *reach)
{
    tsi_order_fini(&reach->order);
    tsi_free(reach->readers);
    reach->readers = NULL;
}
