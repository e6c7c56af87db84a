// SPDX-License-Identifier: Apache-2.0
//
// Operations on a batch of series, whose tasks each hold whole series (batch_kernel.h). Operands
// that several series share are not repeated.

#ifndef TSI_OPS_STATISTICS_BATCH_H
#define TSI_OPS_STATISTICS_BATCH_H

#include "engine/ops/builder.h"

struct tsi_batch {
    int axis;
    int count;
    tess_array *operands[TESS_INPUTS_MAX];
};

// Appends `x` to the operands, unless it is NULL.
void tsi_batch_add(struct tsi_batch *batch, tess_array *x);

// Returns `where` as bool, or true if it is NULL.
tess_array *tsi_batch_mask(struct tsi_builder *builder, tess_array *where);

// Gives all operands the same number of axes, and counts the axis from the first. The operands from
// `first` to below `end` must have one length along it, to which scalars among them are repeated.
// Fails for complex numbers, and for shapes that include/tessera/statistics.h does not allow.
bool tsi_batch_align(struct tsi_builder *builder, struct tsi_batch *batch, int first, int end);

// Whether the series of `x` are too long for one task.
bool tsi_batch_is_long(const tess_array *x, int axis);

// Runs a primitive that makes `length` numbers for each series of an aligned batch.
tess_array *tsi_batch_step(struct tsi_builder *builder, const struct tsi_batch *batch,
                           struct tsi_step step, int64_t length);

// The same for each part of the series. `grid` has the shape of the batch and a chunk for each
// task.
tess_array *tsi_batch_step_parts(struct tsi_builder *builder, const struct tsi_batch *batch,
                                 struct tsi_step step, const struct tsi_grid *grid, int64_t length);

#endif
