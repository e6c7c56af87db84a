// SPDX-License-Identifier: Apache-2.0
//
// Unique elements and set operations.
//
// Each set is returned as a vector of distinct elements, in the order of tess_sort(). Its size
// depends on the values, so these functions compute their operands immediately and can fail as
// tess_persist() does. The computed data stays persisted as long as the results exist.

#ifndef TESSERA_UNIQUE_H
#define TESSERA_UNIQUE_H

#include <stdbool.h>

#include "tessera/array.h"

// The positions of the results of tess_unique_all(). All results except the values are int64.
enum {
    TESS_UNIQUE_VALUES,  // the distinct values
    TESS_UNIQUE_INDEX,   // flat index, in C order, of each value's first occurrence
    TESS_UNIQUE_INVERSE, // index of each element among the values, in the operand's shape
    TESS_UNIQUE_COUNTS,  // number of occurrences of each value
    TESS_UNIQUE_RESULTS  // the number of results
};

TESS_BEGIN

// Returns the distinct elements of `x`. If `equal_nan` is true, all NaNs count as one value, as in
// NumPy. Otherwise each NaN is distinct, as in the array API standard. If there are few distinct
// values, each chunk is read only once.
TESS_API tess_array *tess_unique(tess_array *x, bool equal_nan);

// Computes the distinct elements like tess_unique(), together with their indices, inverse indices
// and counts. The caller owns each result. On failure, all results are failed arrays.
TESS_API tess_status tess_unique_all(tess_array *x, bool equal_nan,
                                     tess_array *results[TESS_UNIQUE_RESULTS]);

// Returns the distinct elements that are in `x` or `y`.
TESS_API tess_array *tess_union1d(tess_array *x, tess_array *y);

// Returns the distinct elements that are in both `x` and `y`.
TESS_API tess_array *tess_intersect1d(tess_array *x, tess_array *y);

// Returns the distinct elements of `x` that are not in `y`.
TESS_API tess_array *tess_setdiff1d(tess_array *x, tess_array *y);

// Returns the distinct elements that are in exactly one of `x` and `y`.
TESS_API tess_array *tess_setxor1d(tess_array *x, tess_array *y);

TESS_END

#define tess_unique(...) TESS_SITED_ARRAY((tess_unique)(__VA_ARGS__))
#define tess_unique_all(...) TESS_SITED_STATUS((tess_unique_all)(__VA_ARGS__))
#define tess_union1d(...) TESS_SITED_ARRAY((tess_union1d)(__VA_ARGS__))
#define tess_intersect1d(...) TESS_SITED_ARRAY((tess_intersect1d)(__VA_ARGS__))
#define tess_setdiff1d(...) TESS_SITED_ARRAY((tess_setdiff1d)(__VA_ARGS__))
#define tess_setxor1d(...) TESS_SITED_ARRAY((tess_setxor1d)(__VA_ARGS__))

#endif
