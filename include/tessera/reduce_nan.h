// SPDX-License-Identifier: Apache-2.0
//
// Reductions that leave NaN out, and some that are made of others. Axes, order and failures are as
// in reduce.h. Integers have no NaN: their results are those of the functions without "nan".

#ifndef TESSERA_REDUCE_NAN_H
#define TESSERA_REDUCE_NAN_H

#include "tessera/array.h"
#include "tessera/axes.h"

TESS_BEGIN

// The sum and the product of what is no NaN, as tess_sum() and tess_prod(): 0 and 1 of nothing.
TESS_API tess_array *tess_nansum(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_nanprod(tess_array *x, tess_axes axes);

// The mean of what is no NaN, as tess_mean(); the variance and the standard deviation around it,
// which read `x` twice. NaN where all is NaN, and where no more than `ddof` elements are left.
TESS_API tess_array *tess_nanmean(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_nanvar(tess_array *x, tess_axes axes, double ddof);
TESS_API tess_array *tess_nanstd(tess_array *x, tess_axes axes, double ddof);

// The smallest and the largest element that is no NaN; NaN where all is NaN.
TESS_API tess_array *tess_nanmin(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_nanmax(tess_array *x, tess_axes axes);

// The index of the smallest and of the largest element that is no NaN; −1 where all is NaN.
TESS_API tess_array *tess_nanargmin(tess_array *x, tess_axes axes);
TESS_API tess_array *tess_nanargmax(tess_array *x, tess_axes axes);

// How many elements are not zero, int64; NaN is not. The distance from the smallest to the largest
// element, in the dtype of `x`; not defined for bool.
TESS_API tess_array *tess_count_nonzero(tess_array *x, tess_axes axes);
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
