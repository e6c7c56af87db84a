// SPDX-License-Identifier: Apache-2.0
//
// The optimizer rewrites expressions before they are planned. docs/internals/optimizer.md describes
// its passes. A set of passes has one bit for each row of passes.def.

#ifndef TSI_OPTIMIZE_OPTIMIZE_H
#define TSI_OPTIMIZE_OPTIMIZE_H

#include "engine/base/text.h"
#include "engine/graph/order.h"

enum {
#define TSI_PASS(name, kinds) TSI_PASS_##name,
#define TSI_PLANNER_PASS(name) TSI_PASS_##name,
#include "engine/optimize/passes.def"
#undef TSI_PASS
    TSI_PASS_COUNT
};

// Replaces each of the `count` roots, which have real dtypes and one session, by a node with the
// same elements, dtype and chunks. The new nodes are fresh (owner.h). `order` lists what the
// roots need, before and after the call. Adds the passes that changed something to `*applied`.
// Returns false when memory is out.
bool tsi_optimize(struct tess_array **roots, int count, struct tsi_order *order, uint32_t *applied);

// The same for the passes that run once, before a long expression is divided into segments.
bool tsi_optimize_whole(struct tess_array **roots, int count, struct tsi_order *order,
                        uint32_t *applied);

// Adds the names of a set of passes, separated by commas.
void tsi_optimize_name(uint32_t set, struct tsi_text *text);

#endif
