// SPDX-License-Identifier: Apache-2.0
//
// Chunks for reading and writing an array whose elements lie in a file as they are.

#ifndef TSI_OPS_IO_RUNS_H
#define TSI_OPS_IO_RUNS_H

#include "engine/ops/builder.h"

// If the chunks of `grid` would be short runs of the file, joins them along the fastest axes and
// splits them along the others. Returns whether it has changed the grid.
bool tsi_runs_lengthen(struct tsi_builder *builder, struct tsi_grid *grid, tess_dtype dtype,
                       bool is_fortran);

#endif
