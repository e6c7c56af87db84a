// SPDX-License-Identifier: Apache-2.0
//
// Moving windows that skip NaN.

#ifndef TSI_OPS_SCAN_WINDOW_H
#define TSI_OPS_SCAN_WINDOW_H

#include "engine/ops/builder.h"
#include "engine/ops/scan/running_kernel.h"

// Returns the sum, mean, minimum or maximum of the numbers in each complete window, or NaN if there
// are fewer than `min_count`, which is positive. `x` is float32 or float64. The window has at least
// two elements, and fits the axis.
tess_array *tsi_window_skip_nan(struct tsi_builder *builder, enum tsi_running_op op, tess_array *x,
                                int64_t window, int axis, int64_t min_count);

#endif
