// SPDX-License-Identifier: Apache-2.0
//
// Operations on the windows that lie inside an array. `grid` is that of the result, and implies the
// size of the window. Failed arrays are passed on.

#ifndef TSI_OPS_SIGNAL_SLIDING_H
#define TSI_OPS_SIGNAL_SLIDING_H

#include "engine/ops/builder.h"

// Fails unless `window` has as many axes as `x`, and is not empty.
bool tsi_sliding_check(struct tsi_builder *builder, tess_array *x, tess_array *window);

// Fails unless `x` is real.
bool tsi_sliding_check_real(struct tsi_builder *builder, tess_array *x);

// Replaces TESS_NONE by the dtype of `x`. Fails if that would drop the imaginary parts of `x`.
bool tsi_sliding_dtype(struct tsi_builder *builder, tess_array *x, tess_dtype *dtype);

// A vector of weights as a window along one axis of `x`.
tess_array *tsi_sliding_along(struct tsi_builder *builder, tess_array *x, tess_array *weights,
                              int axis);

// Runs a step whose second input, if there is one, is all of `window`.
tess_array *tsi_sliding_step(struct tsi_step step, tess_array *x, tess_array *window);

// Weighted sums, as tess_window_correlate1d() or tess_window_correlate() computes them.
tess_array *tsi_sliding_sum(tess_array *x, tess_array *weights, bool is_line, tess_dtype dtype,
                            const struct tsi_grid *grid);

// Selects by `percentile`, or by `rank` if that is negative.
tess_array *tsi_sliding_select(tess_array *x, tess_array *footprint, int64_t rank,
                               double percentile, const struct tsi_grid *grid);

#endif
