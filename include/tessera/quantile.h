// SPDX-License-Identifier: Apache-2.0
//
// Exact medians and quantiles over any axes, with any chunking.
//
// Axes are given as in reduce.h. Methods that select an element return the dtype of `x`, and the
// others return the dtype of tess_mean(). The result is NaN if the input contains NaN or is empty.
// The functions with "nan" in their names ignore NaN. Interpolating between a number and an
// infinity gives that infinity. Complex numbers have a median, based on the order of tess_sort().
//
// These functions fail with TESS_EDTYPE for other quantiles of complex numbers, TESS_EINVAL for an
// invalid method, and TESS_ESHAPE if an integer would have to be selected from an empty input.

#ifndef TESSERA_QUANTILE_H
#define TESSERA_QUANTILE_H

#include "tessera/array.h"
#include "tessera/operand.h"

// How to estimate a quantile that lies between two elements. The methods are those of NumPy.
typedef enum tess_quantile_method {
    TESS_QUANTILE_LINEAR,
    TESS_QUANTILE_MIDPOINT,
    TESS_QUANTILE_AVERAGED_INVERTED_CDF,
    TESS_QUANTILE_INTERPOLATED_INVERTED_CDF,
    TESS_QUANTILE_HAZEN,
    TESS_QUANTILE_WEIBULL,
    TESS_QUANTILE_MEDIAN_UNBIASED,
    TESS_QUANTILE_NORMAL_UNBIASED,
    TESS_QUANTILE_LOWER, // this and the following methods select an element
    TESS_QUANTILE_HIGHER,
    TESS_QUANTILE_NEAREST,
    TESS_QUANTILE_INVERTED_CDF,
    TESS_QUANTILE_CLOSEST_OBSERVATION,
} tess_quantile_method;

TESS_BEGIN

// Returns the median: the middle element, or the mean of the two middle elements.
TESS_API tess_array *tess_median(tess_array *x, tess_axes axes);

// Returns the median, ignoring NaN.
TESS_API tess_array *tess_nanmedian(tess_array *x, tess_axes axes);

// Returns the quantiles `q` of `x`. The axes of `q` come first in the result. A value of `q`
// outside the range from 0 to 1 fails the computation with TESS_EINVAL.
TESS_API tess_array *tess_quantile(tess_array *x, tess_array *q, tess_axes axes,
                                   tess_quantile_method method);

// Returns quantiles like tess_quantile(), ignoring NaN.
TESS_API tess_array *tess_nanquantile(tess_array *x, tess_array *q, tess_axes axes,
                                      tess_quantile_method method);

// Returns quantiles like tess_quantile(), with `q` in the range from 0 to 100.
TESS_API tess_array *tess_percentile(tess_array *x, tess_array *q, tess_axes axes,
                                     tess_quantile_method method);

// Returns percentiles like tess_percentile(), ignoring NaN.
TESS_API tess_array *tess_nanpercentile(tess_array *x, tess_array *q, tess_axes axes,
                                        tess_quantile_method method);

TESS_END

#define tess_median(...) TESS_SITED_ARRAY((tess_median)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanmedian(...) TESS_SITED_ARRAY((tess_nanmedian)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_quantile(...)                                                                         \
    TESS_SITED_ARRAY((tess_quantile)(TESS_ARGS_4(_, OPERAND, AXES, _, __VA_ARGS__)))
#define tess_nanquantile(...)                                                                      \
    TESS_SITED_ARRAY((tess_nanquantile)(TESS_ARGS_4(_, OPERAND, AXES, _, __VA_ARGS__)))
#define tess_percentile(...)                                                                       \
    TESS_SITED_ARRAY((tess_percentile)(TESS_ARGS_4(_, OPERAND, AXES, _, __VA_ARGS__)))
#define tess_nanpercentile(...)                                                                    \
    TESS_SITED_ARRAY((tess_nanpercentile)(TESS_ARGS_4(_, OPERAND, AXES, _, __VA_ARGS__)))

#endif
