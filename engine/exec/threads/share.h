// SPDX-License-Identifier: Apache-2.0
//
// Lets idle threads share the work of one task (engine/base/team.h).

#ifndef TSI_EXEC_SHARE_H
#define TSI_EXEC_SHARE_H

#include "engine/exec/tiles/tiling.h"

typedef tess_status tsi_share_step(struct tsi_run *run, void *context, int64_t index);

// Calls `step` for each index below `count`. If there are several, each call gets its own copy of
// the run, and what it takes of the scratch lasts only until it returns.
tess_status tsi_share_run(struct tsi_run *run, int64_t count, tsi_share_step *step, void *context);

// Limits the run's box to part `index` of `count` along one axis. Returns that axis, and in
// `*first` how far the box has moved along it. The part may be empty.
int tsi_share_limit(struct tsi_run *run, int64_t index, int64_t count, int64_t *first);

// The number of steps for the run's tile program, if dividing it costs next to nothing. It depends
// on the number of threads.
int64_t tsi_share_steps(const struct tsi_run *run);

// The same if the steps are strips of columns, which are slower to read the narrower they are.
int64_t tsi_share_strips(const struct tsi_run *run);

// Such steps or strips of the run's tiles, along an axis that is not in the set `reduced`.
struct tsi_sections tsi_share_divide(const struct tsi_run *run, const struct tsi_tiling *tiling,
                                     uint32_t reduced);

#endif
