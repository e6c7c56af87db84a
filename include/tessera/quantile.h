// SPDX-License-Identifier: Apache-2.0
//
// Exact medians and quantiles over any axes, however these are cut. Axes are as in reduce.h.
//
// A method that takes one element gives the dtype of `x`, the others that of tess_mean(). The
// result is NaN where there is a NaN, or no element; the functions with "nan" leave NaN out.
// Between a number and an infinity lies that infinity. Complex numbers have a median, in the order
// of tess_sort().
//
// They fail with TESS_EDTYPE for their other quantiles, TESS_EINVAL for a method that is none, and
// TESS_ESHAPE where an integer is to be taken of no elements.

#ifndef TESSERA_QUANTILE_H
#define TESSERA_QUANTILE_H

#include "tessera/array.h"

// What a quantile between two elements is: NumPy's methods.
typedef enum tess_quantile_method {
    TESS_QUANTILE_LINEAR,
    TESS_QUANTILE_MIDPOINT,
    TESS_QUANTILE_AVERAGED_INVERTED_CDF,
    TESS_QUANTILE_INTERPOLATED_INVERTED_CDF,
    TESS_QUANTILE_HAZEN,
    TESS_QUANTILE_WEIBULL,
    TESS_QUANTILE_MEDIAN_UNBIASED,
    TESS_QUANTILE_NORMAL_UNBIASED,
    TESS_QUANTILE_LOWER, // this one and those after it take one element
    TESS_QUANTILE_HIGHER,
    TESS_QUANTILE_NEAREST,
    TESS_QUANTILE_INVERTED_CDF,
    TESS_QUANTILE_CLOSEST_OBSERVATION,
} tess_quantile_method;

TESS_BEGIN

// The middle element, or the mean of the two in the middle.
TESS_API tess_array *tess_median(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_nanmedian(tess_array *x, tess_axes axes);

// The values below which the shares `q` of the elements lie; the axes of `q` come first in the
// result. A share that is not from 0 to 1 fails the compute with TESS_EINVAL.
TESS_API tess_array *tess_quantile(tess_array *x, tess_array *q, tess_axes axes,
                                   tess_quantile_method method);
TESS_API tess_array *tess_nanquantile(tess_array *x, tess_array *q, tess_axes axes,
                                      tess_quantile_method method);

// Quantiles of shares from 0 to 100.
TESS_API tess_array *tess_percentile(tess_array *x, tess_array *q, tess_axes axes,
                                     tess_quantile_method method);
TESS_API tess_array *tess_nanpercentile(tess_array *x, tess_array *q, tess_axes axes,
                                        tess_quantile_method method);

TESS_END

#define tess_median(...) TESS_SITED_ARRAY((tess_median)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanmedian(...) TESS_SITED_ARRAY((tess_nanmedian)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_quantile(...)                                                                         \
    TESS_SITED_ARRAY((tess_quantile)(TESS_ARGS_4(_, _, AXES, _, __VA_ARGS__)))
#define tess_nanquantile(...)                                                                      \
    TESS_SITED_ARRAY((tess_nanquantile)(TESS_ARGS_4(_, _, AXES, _, __VA_ARGS__)))
#define tess_percentile(...)                                                                       \
    TESS_SITED_ARRAY((tess_percentile)(TESS_ARGS_4(_, _, AXES, _, __VA_ARGS__)))
#define tess_nanpercentile(...)                                                                    \
    TESS_SITED_ARRAY((tess_nanpercentile)(TESS_ARGS_4(_, _, AXES, _, __VA_ARGS__)))

#endif
