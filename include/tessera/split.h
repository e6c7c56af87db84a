// SPDX-License-Identifier: Apache-2.0
//
// Functions with several results. Each fills an array of the caller's and returns the status of the
// first result that failed; all results are the failed array then, so that nobody has to look at
// the status before the compute. None of them copies elements.

#ifndef TESSERA_SPLIT_H
#define TESSERA_SPLIT_H

#include "tessera/array.h"

TESS_BEGIN

// Cuts `x` along `axis` into `count` parts, which become parts[0] to parts[count − 1]. tess_split()
// fails with TESS_ESHAPE unless all can have the same size; tess_array_split() makes the first ones
// longer by one then. Fail with TESS_EAXIS for an axis that is not there, TESS_EINVAL for a count
// below 1.
TESS_API tess_status tess_split(tess_array *x, int axis, int64_t count, tess_array **parts);
TESS_API tess_status tess_array_split(tess_array *x, int axis, int64_t count, tess_array **parts);

// The same at `count` given places, so there are count + 1 parts: part i begins at places[i − 1]
// and ends before places[i], which are read as the start and stop of a slice.
TESS_API tess_status tess_split_at(tess_array *x, int axis, const int64_t *places, int64_t count,
                                   tess_array **parts);

// `count` arrays, repeated to the shape that they have together in an element-wise operation. Fails
// with TESS_ESHAPE if they have none.
TESS_API tess_status tess_broadcast_arrays(tess_array *const *arrays, int count,
                                           tess_array **results);

// A grid over the product of `count` axes of coordinates: results[i] has, at each point, the
// element of axes[i], which lies along axis i. Fails with TESS_ESHAPE for one that has more axes
// than one, or more than 16 of them.
TESS_API tess_status tess_meshgrid(tess_array *const *axes, int count, tess_array **results);

TESS_END

#define tess_split(...) TESS_SITED_STATUS((tess_split)(TESS_ARGS_4(_, AXIS, _, _, __VA_ARGS__)))
#define tess_array_split(...)                                                                      \
    TESS_SITED_STATUS((tess_array_split)(TESS_ARGS_4(_, AXIS, _, _, __VA_ARGS__)))
#define tess_split_at(...) TESS_SITED_STATUS((tess_split_at)(TESS_ARGS_AXIS_SECOND(5, __VA_ARGS__)))
#define tess_broadcast_arrays(...) TESS_SITED_STATUS((tess_broadcast_arrays)(__VA_ARGS__))
#define tess_meshgrid(...) TESS_SITED_STATUS((tess_meshgrid)(__VA_ARGS__))

#endif
