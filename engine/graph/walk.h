// SPDX-License-Identifier: Apache-2.0
//
// Traversal of the nodes that a compute would evaluate.

#ifndef TSI_GRAPH_WALK_H
#define TSI_GRAPH_WALK_H

#include "engine/graph/node.h"

// Calls `visit` once for each node that computing the arrays reads. Persisted nodes and their
// operands are left out. Returns false if memory runs out.
bool tsi_walk_nodes(struct tess_array *const *arrays, int count,
                    void (*visit)(void *context, const struct tess_array *node), void *context);

// The same, but the operands of a node are left out too if `visit` returns false for it.
bool tsi_walk_pruned(struct tess_array *const *arrays, int count,
                     bool (*visit)(void *context, const struct tess_array *node), void *context);

// The `user` of the tess_from_memory_with() that made `node`; NULL if that did not make it.
void *tsi_walk_lender(const struct tess_array *node);

// The lender of the array that is tied to a call; NULL for a persisted call, and any other node.
void *tsi_walk_tied_lender(const struct tess_array *node);

#endif
