// SPDX-License-Identifier: Apache-2.0
//
// Weighted means, scans and rolling windows that skip NaN.
//
// See reduce_nan.h for plain reductions, and statistics.h for grouped ones. All functions fail with
// TESS_EAXIS for an axis out of range.

#ifndef TESSERA_MISSING_H
#define TESSERA_MISSING_H

#include "tessera/statistics.h"

TESS_BEGIN

// Returns the weighted mean like tess_average(), ignoring the elements that are NaN and their
// weights. The result is NaN if no elements remain.
TESS_API tess_array *tess_nanaverage(tess_array *x, tess_axes axes, tess_array *weights);

// Returns the cumulative sum like tess_cumsum(), treating NaN as 0.
TESS_API tess_array *tess_nancumsum(tess_array *x, int axis);

// Returns the cumulative product like tess_cumprod(), treating NaN as 1.
TESS_API tess_array *tess_nancumprod(tess_array *x, int axis);

// Returns the cumulative minimum like tess_cummin(), ignoring NaN. Only leading NaN remain.
TESS_API tess_array *tess_nancummin(tess_array *x, int axis);

// Returns the cumulative maximum like tess_cummax(), ignoring NaN. Only leading NaN remain.
TESS_API tess_array *tess_nancummax(tess_array *x, int axis);

// Returns a statistic of the window at each element, like xarray's rolling(). The result has the
// shape and chunks of `x`. A window ends at its element, or starts `window` / 2 elements before it
// if `centered` is true. NaN and positions outside the array are skipped, and the result is NaN if
// fewer than `min_count` elements remain. The cost per element does not grow with the window.
//
// The statistic is SUM, MEAN, MIN, MAX or COUNT. Integers and bool give float64, except that the
// extremes of 8-bit and 16-bit integers are float32. A count is int64, and is given for every
// window, so its `min_count` must be 0.
//
// VAR and STD are available for a window of at least 2 real numbers along one axis. They divide by
// the count, and their cost does grow with the window.
//
// Fails with TESS_EINVAL for another statistic, a window smaller than 1, or a `min_count` smaller
// than 1 (other than 0 for a count).
TESS_API tess_array *tess_rolling(tess_array *x, tess_statistic statistic, int64_t window, int axis,
                                  bool centered, int64_t min_count);

// Computes tess_rolling() with windows over several axes. `window` has a size for each of `axes`,
// and `centered` is the set of axes of `x` along which the windows are centered. Also fails with
// TESS_EINVAL if the numbers of sizes and axes differ.
TESS_API tess_array *tess_rolling_axes(tess_array *x, tess_statistic statistic, tess_shape window,
                                       tess_order axes, tess_axes centered, int64_t min_count);

TESS_END

#define tess_nanaverage(...)                                                                       \
    TESS_SITED_ARRAY((tess_nanaverage)(TESS_ARGS_3(_, AXES, _, __VA_ARGS__)))
#define tess_nancumsum(...) TESS_SITED_ARRAY((tess_nancumsum)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_nancumprod(...) TESS_SITED_ARRAY((tess_nancumprod)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_nancummin(...) TESS_SITED_ARRAY((tess_nancummin)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_nancummax(...) TESS_SITED_ARRAY((tess_nancummax)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_rolling(...)                                                                          \
    TESS_SITED_ARRAY((tess_rolling)(TESS_ARGS_6(_, _, _, AXIS, _, _, __VA_ARGS__)))
#define tess_rolling_axes(...)                                                                     \
    TESS_SITED_ARRAY((tess_rolling_axes)(TESS_ARGS_6(_, _, _, _, AXES, _, __VA_ARGS__)))

#endif
