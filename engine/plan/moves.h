// SPDX-License-Identifier: Apache-2.0
//
// Rebuilds the operations of a plan with moves (engine/program/move.h) between them.

#ifndef TSI_PLAN_MOVES_H
#define TSI_PLAN_MOVES_H

#include "engine/plan/plan_build.h"

struct tsi_moves {
    struct tsi_plan_builder *builder; // which has the old operations
    TSI_VEC(struct tsi_chunk_op) ops;
    uint16_t *place; // the new number of each old operation, which the caller sets
};

tess_status tsi_moves_begin(struct tsi_moves *moves, struct tsi_plan_builder *builder);
tess_status tsi_moves_append(struct tsi_moves *moves, const struct tsi_chunk_op *op);

// Replaces the new operation `*op` by a move that reads it through `map`. An equal move that is
// there already is taken.
tess_status tsi_moves_add_mapped(struct tsi_moves *moves, const struct tsi_grid *grid,
                                 const struct tsi_index_map *map, uint16_t *op);

// The same for a move that gives all elements the chunks of `grid`, unless they have those.
tess_status tsi_moves_add(struct tsi_moves *moves, const struct tsi_grid *grid, uint16_t *op);

// Gives the builder the new operations, and returns `status`. If that is TESS_OK, the targets and
// the `count` numbers in `ops` are renumbered.
tess_status tsi_moves_end(struct tsi_moves *moves, tess_status status, uint16_t *ops, int count);

#endif
