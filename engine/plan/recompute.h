// SPDX-License-Identifier: Apache-2.0
//
// Computes a large array again where a linked program would otherwise have to store it.
//
// The planner does that within one plan, but it does not see across a cut. Copies of operations
// give the same bits, so this may depend on memory.

#ifndef TSI_PLAN_RECOMPUTE_H
#define TSI_PLAN_RECOMPUTE_H

#include "engine/plan/plan_build.h"

// The *phase* of an operation counts the reductions of large arrays on its longest path of inputs.
// An array that is read in two phases is held as a whole between them.
struct tsi_recompute_op {
    uint32_t phase;
    bool is_read;
};

// Set `large_bytes`, and leave the other fields zero.
struct tsi_recompute {
    uint64_t large_bytes; // from which an array should not be held
    TSI_VEC(struct tsi_recompute_op) ops;
    struct tsi_map copies; // for an operation and a phase
};

// Appends a copy of `op` that reads operation `places[i]` instead of i, and sets `*place` to its
// number. Copies of large inputs are appended first.
tess_status tsi_recompute_append(struct tsi_recompute *recompute, struct tsi_plan_builder *builder,
                                 const struct tsi_chunk_op *op, const uint16_t *places, int *place);
void tsi_recompute_fini(struct tsi_recompute *recompute);

#endif
