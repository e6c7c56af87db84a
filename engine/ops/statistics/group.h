// SPDX-License-Identifier: Apache-2.0
//
// The stages of a group-by that make arrays of states (ops/statistics/group_kernel.h).

#ifndef TSI_OPS_STATISTICS_GROUP_H
#define TSI_OPS_STATISTICS_GROUP_H

#include "engine/ops/builder.h"

// Words of the states of one line in one task: 2 MiB.
#define TSI_GROUP_WORDS_MAX (INT64_C(1) << 18)

// Reads `x` in the chunks of `grid`, whose axes are those of `x` or regular. Tasks take their boxes
// themselves, because a new cut would be held in memory beside the old one.
struct tsi_call_input tsi_group_boxes(tess_array *x, const struct tsi_grid *grid);

// The axes of `x` in the order that they have in what it is made of, the slowest first.
tess_order tsi_group_stored_order(const tess_array *x);

// Estimates how many neighbouring rows along `axis` must be computed together with any row of `x`,
// because they share a chunk or a window somewhere in its expression.
int64_t tsi_group_tied_rows(struct tsi_builder *builder, const tess_array *x, int axis);

// The states of `groups` groups, for the labels `list` along `axis` of `x`. Labels are -1 or below
// `groups`. Returns NULL if every chunk has so many groups that knowing them saves nothing.
tess_array *tsi_group_listed(struct tsi_builder *builder, tess_array *x, int axis,
                             const int64_t *list, int64_t groups,
                             const tsi_group_sweep_parameters *parameters);

// Whether the states of `groups` groups are so large that they are merged in chains (step.h). The
// labels cover `axes` axes of `x`, from `axis` on.
bool tsi_group_is_large(const tess_array *x, int axis, int axes, int64_t groups);

// As tsi_group_listed(), but few states exist at a time: they are merged in chains, and recurring
// groups may be taken one after the other. Returns NULL if the states are too small to need that.
tess_array *tsi_group_streamed(struct tsi_builder *builder, tess_array *x, int axis,
                               const int64_t *list, int64_t groups,
                               const tsi_group_sweep_parameters *parameters);

#endif
