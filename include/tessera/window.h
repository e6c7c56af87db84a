// SPDX-License-Identifier: Apache-2.0
//
// Windows of neighbouring elements. One that slides begins at each element that has `window` − 1
// more behind it, so the axis gets shorter by so many; tess_pad() before keeps its size. It may be
// longer than chunks are.
//
// All fail with TESS_EAXIS for an axis that is not there, TESS_EINVAL for a window of less than one
// element, TESS_ESHAPE for one that does not fit the axis.

#ifndef TESSERA_WINDOW_H
#define TESSERA_WINDOW_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// The windows along `axis`, each along a new last axis. Chunks are cut finer where they would grow
// beyond the usual size.
TESS_API tess_array *tess_sliding_window_view(tess_array *x, int64_t window, int axis);

// What tess_sum(), tess_mean(), tess_min() and tess_max() make of each window, at a cost that does
// not grow with its length. A NaN or a rounding error reaches only the windows that it is in.
TESS_API tess_array *tess_moving_sum(tess_array *x, int64_t window, int axis);
TESS_API tess_array *tess_moving_mean(tess_array *x, int64_t window, int axis);
TESS_API tess_array *tess_moving_min(tess_array *x, int64_t window, int axis);
TESS_API tess_array *tess_moving_max(tess_array *x, int64_t window, int axis);

// One element for each block of the shape `window`, by a reduction such as tess_mean. What is left
// at the ends of the axes is dropped if `trims`, and an error otherwise.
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
