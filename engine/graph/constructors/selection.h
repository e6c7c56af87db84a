// SPDX-License-Identifier: Apache-2.0
//
// Selections that are still to be counted (tessera/selection.h).
//
// The operands of a SELECTION are all elements and the mask, of bool. Its grid has 0 for the size
// that is not known. It is never an operand itself and never planned: tsi_node_bad() and computes
// settle it first, by which it becomes a view of the array that it stands for. What that takes lies
// in a higher layer, so the node carries it.

#ifndef TSI_GRAPH_SELECTION_H
#define TSI_GRAPH_SELECTION_H

#include "engine/graph/node.h"

// Both are as public calls: the caller owns what they return.
struct tsi_selection_rules {
    struct tess_array *(*count)(const struct tess_array *x);
    // NULL if it has to be settled for that.
    struct tess_array *(*reduce)(struct tess_array *x, enum tsi_reduction reduction, tess_axes axes,
                                 double ddof);
};

// The selection of `all`, whose axes from `how.axis` on `mask` fits. Failed arrays are handed on.
struct tess_array *tsi_selection_of(struct tess_array *all, struct tess_array *mask,
                                    struct tsi_node_selection how);

// Whether `x`, which may be NULL, is a SELECTION of a session that can be used.
bool tsi_selection_is(const struct tess_array *x);

// Settles a SELECTION. The failed array if it could not be counted, else NULL.
struct tess_array *tsi_selection_settle(struct tess_array *x);

// `op` of operands that are not checked yet, as a selection; NULL if it is none.
struct tess_array *tsi_selection_map(enum tsi_op op, struct tess_array *const *operands);

#endif
