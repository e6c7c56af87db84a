// SPDX-License-Identifier: Apache-2.0
//
// Divides a long expression into *segments* that can be planned one after the other.
//
// The nodes are taken in their topological order, and a segment ends where few arrays are still
// needed. These arrays are *carried* to later segments. Leaves, constants, sources and views are
// never carried: they are *shared*, and belong to every segment that reads them.
//
// The ends depend only on the kinds and sizes of the nodes around them. In an unrolled loop they
// therefore fall on the same step of an iteration, and they are the same for any workers.

#ifndef TSI_PLAN_DIVISION_H
#define TSI_PLAN_DIVISION_H

#include "engine/graph/order.h"

enum { TSI_DIVISION_CARRIED_MAX = 64 }; // arrays at the end of a segment

struct tsi_division_node {
    struct tess_array *array;
    uint32_t first_operand; // in `operands`
    uint32_t last_use;      // the last node that needs its elements; for a root, the node count
    uint8_t operand_count;
    uint8_t shared_depth; // shared nodes on the longest way down; 0 if it is not shared
};

// A division stays valid when the nodes are listed in another order.
struct tsi_division {
    uint32_t count;
    struct tsi_division_node *nodes; // in the order
    TSI_VEC(uint32_t) operands;
    TSI_VEC(uint32_t) roots;
    TSI_VEC(uint32_t) ends; // of all segments but the last; empty if the expression stays whole
};

// Divides the expression of `roots`, which `order` lists. If it stays whole, `order` remains
// usable. Returns false when memory is out. `division` must be finished in either case.
bool tsi_division_init(struct tsi_division *division, struct tsi_order *order,
                       struct tess_array *const *roots, int count);
void tsi_division_fini(struct tsi_division *division);

#endif
