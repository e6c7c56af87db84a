// SPDX-License-Identifier: Apache-2.0
//
// Indexing with arrays, and assignment.
//
// An assignment returns a new array and leaves the original unchanged. The assigned values are
// converted to its dtype and broadcast.
//
// Indices are integers, and negative ones count from the end. Up to 2^20 int64 indices from
// tess_from_memory() are read immediately, so that only the chunks that they refer to are computed.
// Other indices are lazy, and one that is out of range fails the computation. If the indexed axis
// is too long for a single chunk, the call computes them once to count how many fall in each chunk.
// The other axes of the result may have smaller chunks than in `x`.
//
// All functions fail with TESS_EAXIS for an axis out of range, TESS_EDTYPE for non-integer indices,
// TESS_EINDEX for an index out of range, and TESS_ESHAPE for arrays that cannot be broadcast.

#ifndef TESSERA_TAKE_H
#define TESSERA_TAKE_H

#include "tessera/operand.h"
#include "tessera/shape.h"

// Where tess_getitem() puts the broadcast axes of its index arrays in the result.
typedef enum tess_points_order {
    TESS_POINTS_NUMPY,    // in place if the arrays and integers are adjacent, otherwise first
    TESS_POINTS_FIRST,    // always first, as in Dask's vindex
    TESS_POINTS_IN_PLACE, // at the first index array, as Dask does for a single list
} tess_points_order;

TESS_BEGIN

// Returns `x[key]` for any NumPy index. In addition to the indices of tess_slice(), `indices` may
// contain one TESS_ELLIPSIS, and TESS_BY(k) to refer to `arrays[k]`, one of `count` arrays. This
// example is `x[..., i, 2:, j]`:
//
//     tess_indices key =
//         TESS_INDEX(TESS_ELLIPSIS, TESS_BY(0), TESS_RANGE(2, TESS_OPEN, 1), TESS_BY(1));
//     tess_getitem(x, key, (tess_array *[]){i, j}, 2, TESS_POINTS_NUMPY);
//
// An integer array indexes one axis. A bool array is a mask that covers as many axes as it has. If
// the only array is a mask, the result is a selection (see selection.h). Other masks are computed
// and counted immediately.
//
// Fails with TESS_EINDEX for too many indices, a mask of the wrong shape or arrays that cannot be
// broadcast, with TESS_EINVAL if k is out of range, and as tess_slice() does.
TESS_API tess_array *tess_getitem(tess_array *x, tess_indices indices, tess_array *const *arrays,
                                  int count, tess_points_order order);

// Returns `x` with the elements that tess_getitem() would select replaced by `values`.
TESS_API tess_array *tess_setitem(tess_array *x, tess_indices indices, tess_array *const *arrays,
                                  int count, tess_array *values, tess_points_order order);

// Returns the elements at `indices` along `axis`. For axis 1, this is `x[:, indices]`. The axes of
// `indices` replace `axis` in the result.
TESS_API tess_array *tess_take(tess_array *x, tess_array *indices, int axis);

// Indexes `count` consecutive axes, starting at `axis`, with one index array each. For axis 1 and
// two arrays, this is `x[:, i, j]`. The index arrays are broadcast, and their axes replace the
// indexed ones. Fails with TESS_EINVAL if there are no index arrays.
TESS_API tess_array *tess_take_points(tess_array *x, tess_array *const *indices, int64_t count,
                                      int axis);

// Indexes each one-dimensional slice of `x` along `axis` with the corresponding slice of `indices`,
// such as the result of tess_argsort(). Both arrays must have the same number of axes, and the
// other axes are broadcast.
TESS_API tess_array *tess_take_along_axis(tess_array *x, tess_array *indices, int axis);

// Returns `x` with the elements that tess_take() would select replaced by `values`. If an element
// is selected more than once, the last value in C order is used.
TESS_API tess_array *tess_put(tess_array *x, tess_array *indices, tess_array *values, int axis);

// Assigns like tess_put() to the elements that tess_take_points() would select.
TESS_API tess_array *tess_put_points(tess_array *x, tess_array *const *indices, int64_t count,
                                     tess_array *values, int axis);

// Assigns like tess_put() to the elements that tess_take_along_axis() would select.
TESS_API tess_array *tess_put_along_axis(tess_array *x, tess_array *indices, tess_array *values,
                                         int axis);

// Returns `x` with a slice replaced by `values`, like `x[start:stop:step, index, …] = values` in
// NumPy. Fails as tess_slice() does.
TESS_API tess_array *tess_assign(tess_array *x, tess_indices indices, tess_array *values);

// Returns `x` with `values` inserted before the positions `indices` along `axis`. An index equal to
// the size of the axis appends. A single index may take any number of values. `indices` has at most
// one axis and is computed immediately.
TESS_API tess_array *tess_insert(tess_array *x, tess_array *indices, tess_array *values, int axis);

// Returns `x` without the elements at `indices` along `axis`. The result is a selection (see
// selection.h).
TESS_API tess_array *tess_delete(tess_array *x, tess_array *indices, int axis);

// Converts indices into an array of `shape`, given as one array per axis, to flat int64 indices in
// C order. A negative index fails the computation with TESS_EINVAL.
TESS_API tess_array *tess_ravel_multi_index(tess_array *const *indices, tess_shape shape);

// Converts flat indices in C order into an array of `shape` to int64 indices along each axis, and
// stores one array per axis in `results`. Fails with TESS_ESHAPE if `count` is not the number of
// axes. A negative index fails the computation with TESS_EINVAL. On failure, all results are set to
// the failed array.
TESS_API tess_status tess_unravel_index(tess_array *indices, tess_shape shape, tess_array **results,
                                        int count);

TESS_END

#define tess_getitem(...) TESS_SITED_ARRAY((tess_getitem)(__VA_ARGS__))
#define tess_setitem(...) TESS_SITED_ARRAY((tess_setitem)(__VA_ARGS__))
#define tess_take(...) TESS_SITED_ARRAY((tess_take)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_take_points(...)                                                                      \
    TESS_SITED_ARRAY((tess_take_points)(TESS_ARGS_AXIS_LAST(4, __VA_ARGS__)))
#define tess_take_along_axis(...)                                                                  \
    TESS_SITED_ARRAY((tess_take_along_axis)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_put(...) TESS_SITED_ARRAY((tess_put)(TESS_ARGS_4(_, _, _, AXIS, __VA_ARGS__)))
#define tess_put_points(...)                                                                       \
    TESS_SITED_ARRAY((tess_put_points)(TESS_ARGS_AXIS_LAST(5, __VA_ARGS__)))
#define tess_put_along_axis(...)                                                                   \
    TESS_SITED_ARRAY((tess_put_along_axis)(TESS_ARGS_4(_, _, _, AXIS, __VA_ARGS__)))
#define tess_assign(...) TESS_SITED_ARRAY((tess_assign)(TESS_ARGS_3(_, _, OPERAND, __VA_ARGS__)))
#define tess_insert(...) TESS_SITED_ARRAY((tess_insert)(TESS_ARGS_4(_, _, _, AXIS, __VA_ARGS__)))
#define tess_delete(...) TESS_SITED_ARRAY((tess_delete)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_ravel_multi_index(...) TESS_SITED_ARRAY((tess_ravel_multi_index)(__VA_ARGS__))
#define tess_unravel_index(...) TESS_SITED_STATUS((tess_unravel_index)(__VA_ARGS__))

#endif
