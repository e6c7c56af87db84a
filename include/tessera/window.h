// SPDX-License-Identifier: Apache-2.0
//
// Sliding windows and block reductions.
//
// A sliding window starts at every element that is followed by at least `window` − 1 more, so the
// axis shrinks by `window` − 1. To preserve its size, call tess_pad() first. A window may be longer
// than a chunk.
//
// All functions fail with TESS_EAXIS for an axis out of range, TESS_EINVAL for a window smaller
// than 1, and TESS_ESHAPE for a window that does not fit the axis.

#ifndef TESSERA_WINDOW_H
#define TESSERA_WINDOW_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// Returns the sliding windows along `axis`, with the elements of each window along a new last axis.
// Chunks are split if they would otherwise exceed the usual size.
TESS_API tess_array *tess_sliding_window_view(tess_array *x, int64_t window, int axis);

// Returns the tess_sum() of each sliding window. The cost does not grow with the length of the
// window. A NaN or a rounding error affects only the windows that contain it.
TESS_API tess_array *tess_moving_sum(tess_array *x, int64_t window, int axis);

// Returns the tess_mean() of each sliding window. See tess_moving_sum() for cost and accuracy.
TESS_API tess_array *tess_moving_mean(tess_array *x, int64_t window, int axis);

// Returns the tess_min() of each sliding window. See tess_moving_sum() for cost and NaN.
TESS_API tess_array *tess_moving_min(tess_array *x, int64_t window, int axis);

// Returns the tess_max() of each sliding window. See tess_moving_sum() for cost and NaN.
TESS_API tess_array *tess_moving_max(tess_array *x, int64_t window, int axis);

// Reduces each non-overlapping block of the shape `window` to one element, using a reduction such
// as tess_mean(). Leftover elements at the ends of the axes are dropped if `trims` is true, and are
// an error otherwise.
TESS_API tess_array *tess_coarsen(tess_array *x, tess_shape window,
                                  tess_array *(*reduce)(tess_array *x, tess_axes axes), bool trims);

TESS_END

#define tess_sliding_window_view(...)                                                              \
    TESS_SITED_ARRAY((tess_sliding_window_view)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_moving_sum(...)                                                                       \
    TESS_SITED_ARRAY((tess_moving_sum)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_moving_mean(...)                                                                      \
    TESS_SITED_ARRAY((tess_moving_mean)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_moving_min(...)                                                                       \
    TESS_SITED_ARRAY((tess_moving_min)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_moving_max(...)                                                                       \
    TESS_SITED_ARRAY((tess_moving_max)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_coarsen(...) TESS_SITED_ARRAY((tess_coarsen)(__VA_ARGS__))

#endif
