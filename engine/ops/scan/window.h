// SPDX-License-Identifier: Apache-2.0
//
// Primitives on moving windows.

#ifndef TSI_OPS_SCAN_WINDOW_H
#define TSI_OPS_SCAN_WINDOW_H

#include "engine/ops/builder.h"
#include "engine/ops/scan/running_kernel.h"

// Runs a step that makes one element of each complete window. The window has at least two elements,
// and fits the axis.
tess_array *tsi_window_run(struct tsi_builder *builder, struct tsi_step step, tess_array *x,
                           int64_t window, int axis);

#endif
