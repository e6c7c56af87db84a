// SPDX-License-Identifier: Apache-2.0
//
// Functions along one axis whose result has the elements of this axis in their order. All fail with
// TESS_EAXIS for an axis that is not there.

#ifndef TESSERA_SCAN_H
#define TESSERA_SCAN_H

#include "tessera/array.h"

TESS_BEGIN

// Each element less the one before it along `axis`, `times` times over; the axis gets shorter by
// one each time. Of bool, whether the two differ. Fails with TESS_EINVAL for a negative number of
// times.
TESS_API tess_array *tess_diff(tess_array *x, int64_t times, int axis);

// The sum and the product of each element and all before it, cut as `x` is. Integers and bool run
// in the dtype of tess_sum(), floats in their own, halves in float32. The order of the operations
// is fixed by the chunks alone.
TESS_API tess_array *tess_cumsum(tess_array *x, int axis);
TESS_API tess_array *tess_cumprod(tess_array *x, int axis);

// The smallest and the largest element so far, NaN from a NaN on. Fail with TESS_EDTYPE for complex
// numbers.
TESS_API tess_array *tess_cummin(tess_array *x, int axis);
TESS_API tess_array *tess_cummax(tess_array *x, int axis);

// Each NaN replaced by the last number before it, if there is one. Fails with TESS_EDTYPE for
// complex numbers.
TESS_API tess_array *tess_fill_forward(tess_array *x, int axis);

TESS_END

#define tess_diff(...) TESS_SITED_ARRAY((tess_diff)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_cumsum(...) TESS_SITED_ARRAY((tess_cumsum)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_cumprod(...) TESS_SITED_ARRAY((tess_cumprod)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_cummin(...) TESS_SITED_ARRAY((tess_cummin)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_cummax(...) TESS_SITED_ARRAY((tess_cummax)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_fill_forward(...)                                                                     \
    TESS_SITED_ARRAY((tess_fill_forward)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))

#endif
