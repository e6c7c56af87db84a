// SPDX-License-Identifier: Apache-2.0
//
// The filters of scipy.ndimage, and the operations on windows that they are made of.
//
// A filter's result has the shape and chunks of `x`. Its dtype is `dtype`, or that of `x` for
// TESS_NONE. Sums are computed in float64. As in SciPy, an integer result drops the fraction and
// wraps around, and a separable filter converts to `dtype` after each axis. The results are bitwise
// identical for every chunking and processor.
//
// `mode` says how `x` continues beyond its edges. SciPy's "reflect" is TESS_PAD_SYMMETRIC, "mirror"
// is TESS_PAD_REFLECT, "nearest" is TESS_PAD_EDGE, "wrap" is TESS_PAD_WRAP, and "constant" is
// TESS_PAD_CONSTANT with the scalar `value`, or with zero if that is NULL.
//
// A window of m elements begins m/2 + origin elements before its result. `origins` has one entry
// for each axis of `x`, or is NULL for zeros. Functions with a set of `axes` filter them in
// increasing order; to use different arguments on different axes, make one call per axis.
//
// All functions fail with TESS_EAXIS for an axis out of range, and with TESS_EINVAL for another
// mode, a size below 1, or an origin outside the window. They fail with TESS_ESHAPE if the weights
// or the footprint are empty or have the wrong number of axes. They fail with TESS_EDTYPE if they
// would have to order complex numbers or drop imaginary parts.

#ifndef TESSERA_NDIMAGE_H
#define TESSERA_NDIMAGE_H

#include "tessera/array.h"
#include "tessera/pad.h"

TESS_BEGIN

// Correlates `x` with `weights`, which have as many axes and are conjugated if they are complex.
// Weights whose magnitude is at most DBL_EPSILON are left out.
TESS_API tess_array *tess_correlate_filter(tess_array *x, tess_array *weights,
                                           const int64_t *origins, tess_pad_mode mode,
                                           tess_array *value, tess_dtype dtype);

// Correlates `x` with a vector of weights along one axis. All weights take part. If they are
// symmetric or antisymmetric to within DBL_EPSILON, the first half stands for both.
TESS_API tess_array *tess_correlate_filter1d(tess_array *x, tess_array *weights, int axis,
                                             int64_t origin, tess_pad_mode mode, tess_array *value,
                                             tess_dtype dtype);

// Convolves `x` with a Gaussian of standard deviation `sigma`, or with its derivative of the given
// `order`. The kernel ends at `truncate` standard deviations, for which SciPy's default is 4. Also
// fails with TESS_EINVAL if one of these is negative, or if `order` exceeds 64.
TESS_API tess_array *tess_gaussian_filter(tess_array *x, tess_axes axes, double sigma, int order,
                                          double truncate, tess_pad_mode mode, tess_array *value,
                                          tess_dtype dtype);

// Returns the mean of a window of `size` elements along each of `axes`. NaN and infinities affect
// only the windows that contain them.
TESS_API tess_array *tess_uniform_filter(tess_array *x, tess_axes axes, int64_t size,
                                         int64_t origin, tess_pad_mode mode, tess_array *value,
                                         tess_dtype dtype);

// Returns the minimum of a window of `size` elements along each of `axes`. A window that contains
// NaN gives NaN.
TESS_API tess_array *tess_minimum_filter(tess_array *x, tess_axes axes, int64_t size,
                                         int64_t origin, tess_pad_mode mode, tess_array *value,
                                         tess_dtype dtype);

// Returns the maximum of each window, like tess_minimum_filter().
TESS_API tess_array *tess_maximum_filter(tess_array *x, tess_axes axes, int64_t size,
                                         int64_t origin, tess_pad_mode mode, tess_array *value,
                                         tess_dtype dtype);

// Returns the element of the given `rank` among those at which `footprint` is true. Rank 0 is the
// smallest element, and −1 the largest. A window that contains NaN gives one of its elements. The
// computation fails with TESS_EINVAL if the footprint has too few elements.
TESS_API tess_array *tess_rank_filter(tess_array *x, tess_array *footprint, int64_t rank,
                                      const int64_t *origins, tess_pad_mode mode, tess_array *value,
                                      tess_dtype dtype);

// Selects like tess_rank_filter(), with the rank n·percentile/100 of n elements, rounded down. A
// negative `percentile` counts from 100. Also fails with TESS_EINVAL if it is beyond ±100.
TESS_API tess_array *tess_percentile_filter(tess_array *x, tess_array *footprint, double percentile,
                                            const int64_t *origins, tess_pad_mode mode,
                                            tess_array *value, tess_dtype dtype);

// Selects like tess_rank_filter(), with the rank n/2 of n elements.
TESS_API tess_array *tess_median_filter(tess_array *x, tess_array *footprint,
                                        const int64_t *origins, tess_pad_mode mode,
                                        tess_array *value, tess_dtype dtype);

// Correlates `x` with −1, 0, 1 along `axis`, and then with 1, 2, 1 along each other axis.
TESS_API tess_array *tess_sobel(tess_array *x, int axis, tess_pad_mode mode, tess_array *value,
                                tess_dtype dtype);

// Correlates `x` with −1, 0, 1 along `axis`, and then with 1, 1, 1 along each other axis.
TESS_API tess_array *tess_prewitt(tess_array *x, int axis, tess_pad_mode mode, tess_array *value,
                                  tess_dtype dtype);

// Returns the sum of the second differences along `axes`.
TESS_API tess_array *tess_laplace(tess_array *x, tess_axes axes, tess_pad_mode mode,
                                  tess_array *value, tess_dtype dtype);

// Correlates like tess_correlate_filter() with real weights, but without padding. This and the
// following functions have one result for each window that lies inside `x`, and fail with
// TESS_ESHAPE if there is none.
TESS_API tess_array *tess_window_correlate(tess_array *x, tess_array *weights, tess_dtype dtype);

// Correlates like tess_correlate_filter1d() with real weights, but without padding.
TESS_API tess_array *tess_window_correlate1d(tess_array *x, tess_array *weights, int axis,
                                             tess_dtype dtype);

// Selects like tess_rank_filter(), but without padding.
TESS_API tess_array *tess_window_rank(tess_array *x, tess_array *footprint, int64_t rank);

// Returns the mean of each window of a real array exactly as SciPy computes it, by one running sum
// for each line. A task therefore reads whole lines along `axis`, and NaN or an infinity affects
// the rest of its line. tess_moving_mean() has neither drawback.
TESS_API tess_array *tess_window_mean(tess_array *x, int64_t size, int axis, tess_dtype dtype);

// Returns the minimum of each window. Near NaN, the result is SciPy's, which depends on the earlier
// elements of the line. For floats, a task therefore reads whole lines along `axis`, which
// tess_moving_min() does not.
TESS_API tess_array *tess_window_minimum(tess_array *x, int64_t size, int axis);

// Returns the maximum of each window, like tess_window_minimum().
TESS_API tess_array *tess_window_maximum(tess_array *x, int64_t size, int axis);

TESS_END

#define tess_correlate_filter(...) TESS_SITED_ARRAY((tess_correlate_filter)(__VA_ARGS__))
#define tess_correlate_filter1d(...)                                                               \
    TESS_SITED_ARRAY((tess_correlate_filter1d)(TESS_ARGS_7(_, _, AXIS, _, _, _, _, __VA_ARGS__)))
#define tess_gaussian_filter(...)                                                                  \
    TESS_SITED_ARRAY(                                                                              \
        (tess_gaussian_filter)(TESS_ARGS_8(_, AXES, REAL, _, REAL, _, _, _, __VA_ARGS__)))
#define tess_uniform_filter(...)                                                                   \
    TESS_SITED_ARRAY((tess_uniform_filter)(TESS_ARGS_7(_, AXES, _, _, _, _, _, __VA_ARGS__)))
#define tess_minimum_filter(...)                                                                   \
    TESS_SITED_ARRAY((tess_minimum_filter)(TESS_ARGS_7(_, AXES, _, _, _, _, _, __VA_ARGS__)))
#define tess_maximum_filter(...)                                                                   \
    TESS_SITED_ARRAY((tess_maximum_filter)(TESS_ARGS_7(_, AXES, _, _, _, _, _, __VA_ARGS__)))
#define tess_rank_filter(...) TESS_SITED_ARRAY((tess_rank_filter)(__VA_ARGS__))
#define tess_percentile_filter(...)                                                                \
    TESS_SITED_ARRAY((tess_percentile_filter)(TESS_ARGS_7(_, _, REAL, _, _, _, _, __VA_ARGS__)))
#define tess_median_filter(...) TESS_SITED_ARRAY((tess_median_filter)(__VA_ARGS__))
#define tess_sobel(...) TESS_SITED_ARRAY((tess_sobel)(TESS_ARGS_5(_, AXIS, _, _, _, __VA_ARGS__)))
#define tess_prewitt(...)                                                                          \
    TESS_SITED_ARRAY((tess_prewitt)(TESS_ARGS_5(_, AXIS, _, _, _, __VA_ARGS__)))
#define tess_laplace(...)                                                                          \
    TESS_SITED_ARRAY((tess_laplace)(TESS_ARGS_5(_, AXES, _, _, _, __VA_ARGS__)))
#define tess_window_correlate(...) TESS_SITED_ARRAY((tess_window_correlate)(__VA_ARGS__))
#define tess_window_correlate1d(...)                                                               \
    TESS_SITED_ARRAY((tess_window_correlate1d)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_window_rank(...) TESS_SITED_ARRAY((tess_window_rank)(__VA_ARGS__))
#define tess_window_mean(...)                                                                      \
    TESS_SITED_ARRAY((tess_window_mean)(TESS_ARGS_4(_, _, AXIS, _, __VA_ARGS__)))
#define tess_window_minimum(...)                                                                   \
    TESS_SITED_ARRAY((tess_window_minimum)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_window_maximum(...)                                                                   \
    TESS_SITED_ARRAY((tess_window_maximum)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))

#endif
