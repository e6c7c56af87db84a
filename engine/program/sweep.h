// SPDX-License-Identifier: Apache-2.0
//
// Sweeps: several results of one tile program, so that what they share is made or read once.
// Each has the bits that it would have alone, since it gets the same tiles in the same order.

#ifndef TSI_PROGRAM_SWEEP_H
#define TSI_PROGRAM_SWEEP_H

#include "engine/program/program.h"

static inline bool
tsi_sweep_is(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_SWEEP;
}

// The operation that would make result `result` of a sweep alone. It shares the sweep's memory.
void tsi_sweep_member(const struct tsi_chunk_op *op, int result, struct tsi_chunk_op *member);

// The most elements of a tile of any TILE. The last bits of a sum depend on it.
int64_t tsi_sweep_tile_elements(const struct tsi_chunk_op *op);

#endif
