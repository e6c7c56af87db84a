// SPDX-License-Identifier: Apache-2.0
//
// Differences and cumulative operations along one axis.
//
// All functions fail with TESS_EAXIS for an axis out of range.

#ifndef TESSERA_SCAN_H
#define TESSERA_SCAN_H

#include "tessera/array.h"

TESS_BEGIN

// Returns each element minus its predecessor along `axis`, applied `times` times. Each pass
// shortens the axis by one. For bool, returns true where the two differ. Fails with TESS_EINVAL if
// `times` is negative.
TESS_API tess_array *tess_diff(tess_array *x, int64_t times, int axis);

// Returns the cumulative sum along `axis`, with the chunks of `x`. Integers and bool are
// accumulated in the dtype of tess_sum(), 16-bit floats in float32, and other floats in their own
// dtype. The order of operations depends only on the chunking.
TESS_API tess_array *tess_cumsum(tess_array *x, int axis);

// Returns the cumulative product along `axis`. Dtypes and chunks are as in tess_cumsum().
TESS_API tess_array *tess_cumprod(tess_array *x, int axis);

// Returns the cumulative minimum along `axis`. A NaN propagates to all later elements. Fails with
// TESS_EDTYPE for complex numbers.
TESS_API tess_array *tess_cummin(tess_array *x, int axis);

// Returns the cumulative maximum along `axis`, with the same rules as tess_cummin().
TESS_API tess_array *tess_cummax(tess_array *x, int axis);

// Replaces each NaN with the last preceding element along `axis` that is not NaN, if there is one.
// Fails with TESS_EDTYPE for complex numbers.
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
