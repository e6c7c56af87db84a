// SPDX-License-Identifier: Apache-2.0
//
// Sorting and searching along axes with any number of chunks.
//
// The order is the same as in NumPy: NaN sorts after all numbers, and complex numbers are ordered
// by their real parts first. Sorts are stable, except that tess_sort() puts −0 before +0 and gives
// every NaN the same bit pattern. Task sizes do not depend on the values, so these functions are
// fully lazy.
//
// All functions fail with TESS_EAXIS for an axis out of range.

#ifndef TESSERA_SORT_H
#define TESSERA_SORT_H

#include <stdbool.h>

#include "tessera/array.h"
#include "tessera/operand.h"

// The rank that equal elements get.
typedef enum tess_rank_method {
    TESS_RANK_AVERAGE, // the mean of their positions in sorted order
    TESS_RANK_MIN,     // the first of those positions
    TESS_RANK_MAX,     // the last of those positions
    TESS_RANK_DENSE,   // one more than the rank of the next smaller value
    TESS_RANK_ORDINAL, // distinct ranks, in the order in which they occur
} tess_rank_method;

TESS_BEGIN

// Returns `x` sorted along `axis`, with the chunks of `x`. Equal elements keep their order, even if
// `descending` is true.
TESS_API tess_array *tess_sort(tess_array *x, int axis, bool descending);

// Returns the int64 indices that sort `x` along `axis`, with the chunks of `x`. Equal elements keep
// their order, even if `descending` is true.
TESS_API tess_array *tess_argsort(tess_array *x, int axis, bool descending);

// Returns the indices that sort by `count` keys. The last key is the primary one, and each earlier
// key breaks the remaining ties. Fails with TESS_ESHAPE if the keys differ in shape, and with
// TESS_EINVAL if there are none.
TESS_API tess_array *tess_lexsort(tess_array *const *keys, int count, int axis);

// Partitions `x` along `axis`, so that each of the `count` positions in `kth` holds the element
// that tess_sort() would put there, with no larger element before it and no smaller one after it.
// Negative positions count from the end. Fails with TESS_EINDEX for a position out of range.
TESS_API tess_array *tess_partition(tess_array *x, const int64_t *kth, int64_t count, int axis);

// Returns the indices that partition `x` as tess_partition() does.
TESS_API tess_array *tess_argpartition(tess_array *x, const int64_t *kth, int64_t count, int axis);

// Returns the `k` largest elements along `axis` in descending order. If `k` is negative, returns
// the −k smallest in ascending order. If the axis is shorter than that, returns all of its
// elements. Each chunk is read once.
TESS_API tess_array *tess_topk(tess_array *x, int64_t k, int axis);

// Returns the indices of the elements that tess_topk() selects.
TESS_API tess_array *tess_argtopk(tess_array *x, int64_t k, int axis);

// Returns the rank of each element along `axis`, starting at 1, as float64 with the chunks of `x`.
// The rank of NaN is NaN. Unless `skip_nan` is true, so are all other ranks of its series. Fails
// with TESS_EDTYPE for complex numbers, and with TESS_EINVAL for an unknown method.
TESS_API tess_array *tess_rankdata(tess_array *x, int axis, tess_rank_method method, bool skip_nan);

// Returns the int64 insertion index of each of `values` in `sorted`: the number of elements that
// are less than it, or less than or equal to it if `right` is true. Fails with TESS_ESHAPE unless
// `sorted` has one axis.
TESS_API tess_array *tess_searchsorted(tess_array *sorted, tess_array *values, bool right);

// Returns true where an element of `x` equals any element of `others`. NaN never matches.
TESS_API tess_array *tess_isin(tess_array *x, tess_array *others);

TESS_END

#define tess_sort(...) TESS_SITED_ARRAY((tess_sort)(TESS_ARGS_3(_, AXIS, _, __VA_ARGS__)))
#define tess_argsort(...) TESS_SITED_ARRAY((tess_argsort)(TESS_ARGS_3(_, AXIS, _, __VA_ARGS__)))
#define tess_lexsort(...) TESS_SITED_ARRAY((tess_lexsort)(TESS_ARGS_AXIS_LAST(3, __VA_ARGS__)))
#define tess_partition(...) TESS_SITED_ARRAY((tess_partition)(TESS_ARGS_AXIS_LAST(4, __VA_ARGS__)))
#define tess_argpartition(...)                                                                     \
    TESS_SITED_ARRAY((tess_argpartition)(TESS_ARGS_AXIS_LAST(4, __VA_ARGS__)))
#define tess_topk(...) TESS_SITED_ARRAY((tess_topk)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_argtopk(...) TESS_SITED_ARRAY((tess_argtopk)(TESS_ARGS_3(_, _, AXIS, __VA_ARGS__)))
#define tess_rankdata(...)                                                                         \
    TESS_SITED_ARRAY((tess_rankdata)(TESS_ARGS_4(_, AXIS, _, _, __VA_ARGS__)))
#define tess_searchsorted(...)                                                                     \
    TESS_SITED_ARRAY((tess_searchsorted)(TESS_ARGS_3(_, OPERAND, _, __VA_ARGS__)))
#define tess_isin(...) TESS_SITED_ARRAY((tess_isin)(__VA_ARGS__))

#endif
