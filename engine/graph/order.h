// SPDX-License-Identifier: Apache-2.0
//
// The nodes that a compute evaluates, in topological order.

#ifndef TSI_GRAPH_ORDER_H
#define TSI_GRAPH_ORDER_H

#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/node.h"

// A set of one kind of node.
#define TSI_HAS(kind) (UINT32_C(1) << TSI_NODE_##kind)

struct tsi_order_entry {
    struct tess_array *array;
    uint32_t uses;                 // as an input of a node or as a root
    uint32_t kind;                 // TSI_HAS() of its kind, or 0 for a leaf
    const struct tess_array *user; // the last node that reads it; NULL if none does
};

// All zero is an empty order. A node records its own index, so listing it in a second order makes
// the first one unusable until that is listed again.
struct tsi_order {
    TSI_VEC(struct tsi_order_entry) entries; // inputs before their users
};

// Replaces the contents of `order` by the nodes that `roots` need. False when memory is out.
bool tsi_order_list(struct tsi_order *order, struct tess_array *const *roots, int count);
void tsi_order_fini(struct tsi_order *order);

// The node at `index`. A pass over a long expression mostly waits for memory, so this also
// prefetches a later node.
static inline struct tess_array *
tsi_order_at(const struct tsi_order *order, size_t index)
{
    const size_t ahead = index + 12;
    if (ahead < order->entries.count) {
        const struct tess_array *later = order->entries.items[ahead].array;
        __builtin_prefetch(&later->kind);
        __builtin_prefetch(later + 1);
        __builtin_prefetch(&later->grid);
        __builtin_prefetch(&later->view);
    }
    return order->entries.items[index].array;
}

// Whether a node is in the order. Any other has an index at which there is another node, or none.
static inline bool
tsi_order_has(const struct tsi_order *order, const struct tess_array *array)
{
    return array->order_index < order->entries.count &&
           order->entries.items[array->order_index].array == array;
}

// The index of a node that is in the order.
size_t tsi_order_index(const struct tsi_order *order, const struct tess_array *array);

// The node that reads `array`, if that is its only use; otherwise NULL.
const struct tess_array *tsi_order_sole_user(const struct tsi_order *order,
                                             const struct tess_array *array);

#endif
