// SPDX-License-Identifier: Apache-2.0
//
// Sorting and searching, along axes in any number of chunks.
//
// The order is NumPy's: NaN comes after all numbers, and complex numbers go by their real parts
// first. Sorts are stable, but tess_sort() puts −0 before +0 and gives all NaN the same bits. Tasks
// have sizes that are known beforehand, whatever the elements are, so nothing is computed early.
//
// All fail with TESS_EAXIS for an axis that is not there.

#ifndef TESSERA_SORT_H
#define TESSERA_SORT_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// `x` sorted along `axis`, and the indices, int64, that sort it; both are cut as `x` is. Equal
// elements keep their order also if `descending`.
TESS_API tess_array *tess_sort(tess_array *x, int axis, bool descending);
TESS_API tess_array *tess_argsort(tess_array *x, int axis, bool descending);

// The indices that sort by the last of `count` keys, what is equal there by the one before, and so
// on. Fails with TESS_ESHAPE if the keys differ in shape, TESS_EINVAL if there are none.
TESS_API tess_array *tess_lexsort(tess_array *const *keys, int count, int axis);

// `x` with the elements at the `count` places `kth` where tess_sort() would put them, no larger one
// before and no smaller one after each; and the indices that do so. Negative places count from the
// end. Fail with TESS_EINDEX for a place that is not there.
TESS_API tess_array *tess_partition(tess_array *x, const int64_t *kth, int64_t count, int axis);
TESS_API tess_array *tess_argpartition(tess_array *x, const int64_t *kth, int64_t count, int axis);

// The `k` largest elements along `axis` from the largest on, or the −k smallest from the smallest
// on, as far as there are so many; and their indices. Each chunk is read once.
TESS_API tess_array *tess_topk(tess_array *x, int64_t k, int axis);
TESS_API tess_array *tess_argtopk(tess_array *x, int64_t k, int axis);

// For each of `values`, how many elements of `sorted` are less, or with `right` not greater; int64.
// Fails with TESS_ESHAPE unless `sorted` has one axis.
TESS_API tess_array *tess_searchsorted(tess_array *sorted, tess_array *values, bool right);

// Whether each element of `x` equals one of `others`, which NaN never does.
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
#define tess_searchsorted(...) TESS_SITED_ARRAY((tess_searchsorted)(__VA_ARGS__))
#define tess_isin(...) TESS_SITED_ARRAY((tess_isin)(__VA_ARGS__))

#endif
