// SPDX-License-Identifier: Apache-2.0
//
// Splitting and broadcasting into several arrays.
//
// Each function stores its results in an array provided by the caller, and returns the status of
// the first result that failed. On failure, all results are set to the failed array, so checking
// the status can be left to the computation. None of these functions copies data.

#ifndef TESSERA_SPLIT_H
#define TESSERA_SPLIT_H

#include "tessera/array.h"

TESS_BEGIN

// Splits `x` along `axis` into `count` equal parts and stores them in `parts`. Fails with
// TESS_ESHAPE if the size of the axis is not divisible by `count`, TESS_EAXIS for an axis out of
// range, and TESS_EINVAL if `count` is less than 1.
TESS_API tess_status tess_split(tess_array *x, int axis, int64_t count, tess_array **parts);

// Splits `x` like tess_split(), but if the size of the axis is not divisible by `count`, makes the
// first parts one element longer instead of failing.
TESS_API tess_status tess_array_split(tess_array *x, int axis, int64_t count, tess_array **parts);

// Splits `x` along `axis` at the `count` indices in `places`, which gives count + 1 parts. Part i
// is the slice from `places[i − 1]` to `places[i]`. The first part starts at the beginning of the
// axis, and the last one extends to its end.
TESS_API tess_status tess_split_at(tess_array *x, int axis, const int64_t *places, int64_t count,
                                   tess_array **parts);

// Broadcasts `count` arrays to their common shape. Fails with TESS_ESHAPE if the shapes are
// incompatible.
TESS_API tess_status tess_broadcast_arrays(tess_array *const *arrays, int count,
                                           tess_array **results);

// Creates coordinate grids from `count` coordinate vectors. In `results[i]`, the elements of
// `axes[i]` run along axis i and are repeated along the other axes. Fails with TESS_ESHAPE if an
// input has more than one axis, or if `count` exceeds 16.
TESS_API tess_status tess_meshgrid(tess_array *const *axes, int count, tess_array **results);

TESS_END

#define tess_split(...) TESS_SITED_STATUS((tess_split)(TESS_ARGS_4(_, AXIS, _, _, __VA_ARGS__)))
#define tess_array_split(...)                                                                      \
    TESS_SITED_STATUS((tess_array_split)(TESS_ARGS_4(_, AXIS, _, _, __VA_ARGS__)))
#define tess_split_at(...) TESS_SITED_STATUS((tess_split_at)(TESS_ARGS_AXIS_SECOND(5, __VA_ARGS__)))
#define tess_broadcast_arrays(...) TESS_SITED_STATUS((tess_broadcast_arrays)(__VA_ARGS__))
#define tess_meshgrid(...) TESS_SITED_STATUS((tess_meshgrid)(__VA_ARGS__))

#endif
