// SPDX-License-Identifier: Apache-2.0
//
// Stores a box without tiles, if one generated routine can do the whole tile program.

#ifndef TSI_EXEC_TILE_WHOLE_H
#define TSI_EXEC_TILE_WHOLE_H

#include "engine/exec/inputs/operand.h"

// `stride` is that of `out` along the loop axes. `is_cached` says that the inputs are probably in
// the cache. If `*is_done` comes back false, nothing was written and a pipeline has to do the work.
// Threads may share it in `steps` steps.
tess_status tsi_tile_whole_store(struct tsi_run *run, const struct tsi_operand *views, void *out,
                                 const int64_t *stride, bool is_cached, int64_t steps,
                                 bool *is_done);

#endif
