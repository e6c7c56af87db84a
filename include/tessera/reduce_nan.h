// SPDX-License-Identifier: Apache-2.0
//
// Reductions that ignore NaN, and other derived reductions.
//
// Axes, order of operations and errors are as in reduce.h. For integers, each function with "nan"
// in its name gives the same result as the function without it.

#ifndef TESSERA_REDUCE_NAN_H
#define TESSERA_REDUCE_NAN_H

#include "tessera/array.h"
#include "tessera/axes.h"

TESS_BEGIN

// Returns the sum like tess_sum(), ignoring NaN. The result is 0 if no elements remain.
TESS_API tess_array *tess_nansum(tess_array *x, tess_axes axes);

// Returns the product like tess_prod(), ignoring NaN. The result is 1 if no elements remain.
TESS_API tess_array *tess_nanprod(tess_array *x, tess_axes axes);

// Returns the mean like tess_mean(), ignoring NaN. The result is NaN if all elements are NaN.
TESS_API tess_array *tess_nanmean(tess_array *x, tess_axes axes);

// Returns the variance, ignoring NaN. Reads `x` twice. The result is NaN if all elements are NaN or
// at most `ddof` elements remain.
TESS_API tess_array *tess_nanvar(tess_array *x, tess_axes axes, double ddof);

// Returns the standard deviation, ignoring NaN: the square root of tess_nanvar().
TESS_API tess_array *tess_nanstd(tess_array *x, tess_axes axes, double ddof);

// Returns the smallest element that is not NaN, or NaN if all elements are NaN.
TESS_API tess_array *tess_nanmin(tess_array *x, tess_axes axes);

// Returns the largest element that is not NaN, or NaN if all elements are NaN.
TESS_API tess_array *tess_nanmax(tess_array *x, tess_axes axes);

// Returns the index of the smallest element that is not NaN, or −1 if all elements are NaN.
TESS_API tess_array *tess_nanargmin(tess_array *x, tess_axes axes);

// Returns the index of the largest element that is not NaN, or −1 if all elements are NaN.
TESS_API tess_array *tess_nanargmax(tess_array *x, tess_axes axes);

// Returns the number of nonzero elements, as int64. NaN counts as nonzero.
TESS_API tess_array *tess_count_nonzero(tess_array *x, tess_axes axes);

// Returns the maximum minus the minimum, in the dtype of `x`. Not defined for bool.
TESS_API tess_array *tess_ptp(tess_array *x, tess_axes axes);

TESS_END

#define tess_nansum(...) TESS_SITED_ARRAY((tess_nansum)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanprod(...) TESS_SITED_ARRAY((tess_nanprod)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanmean(...) TESS_SITED_ARRAY((tess_nanmean)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanvar(...) TESS_SITED_ARRAY((tess_nanvar)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_nanstd(...) TESS_SITED_ARRAY((tess_nanstd)(TESS_ARGS_3(_, AXES, REAL, __VA_ARGS__)))
#define tess_nanmin(...) TESS_SITED_ARRAY((tess_nanmin)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanmax(...) TESS_SITED_ARRAY((tess_nanmax)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanargmin(...) TESS_SITED_ARRAY((tess_nanargmin)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_nanargmax(...) TESS_SITED_ARRAY((tess_nanargmax)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_count_nonzero(...)                                                                    \
    TESS_SITED_ARRAY((tess_count_nonzero)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_ptp(...) TESS_SITED_ARRAY((tess_ptp)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))

#endif
