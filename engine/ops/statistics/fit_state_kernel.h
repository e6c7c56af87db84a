// SPDX-License-Identifier: Apache-2.0
//
// The *state* of a fit sums up a part of a series: its number of points, its residual, the factors
// of its columns, and its triangle row by row. The rows of a triangle are points of an equivalent
// problem, so states are merged by the same reflections that made them.

#ifndef TSI_OPS_STATISTICS_FIT_STATE_KERNEL_H
#define TSI_OPS_STATISTICS_FIT_STATE_KERNEL_H

#include "engine/ops/statistics/batch_kernel.h"
#include "engine/ops/statistics/fit_kernel.h"

// The number of doubles in a state.
static inline int64_t
tsi_fit_state_words(int terms)
{
    return 2 + terms + terms * (terms + 3) / 2;
}

void tsi_fit_state_store(const struct tsi_fit_group *group, struct tsi_batch_group state);

// Merges `count` states into a group whose triangle, residual and points are zero.
void tsi_fit_state_merge(struct tsi_fit_group *group, const struct tsi_batch_group *states,
                         int count);

#endif
