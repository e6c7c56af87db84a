// SPDX-License-Identifier: Apache-2.0
//
// Counting elements by bins.
//
// Counts are int64. With `weights`, which may be NULL and else have the shape of what is counted,
// they are sums of these, in the dtype of tess_sum(). Edges have one axis; bin i is from edge i to
// below edge i + 1, the last one with its end. What is in no bin is left out, as NaN is.
//
// They fail with TESS_ESHAPE for shapes that do not fit, TESS_EDTYPE for complex elements or edges.
// Edges that are out of order or NaN fail the compute with TESS_EINVAL.

#ifndef TESSERA_HISTOGRAM_H
#define TESSERA_HISTOGRAM_H

#include <stdbool.h>

#include "tessera/array.h"

// How wide bins are: NumPy's estimators.
typedef enum tess_bin_rule {
    TESS_BINS_AUTO,  // the narrower of Sturges' and the next, which counts as half of the last at
                     // least
    TESS_BINS_FD,    // Freedman and Diaconis: by the quartiles
    TESS_BINS_DOANE, // by the skewness
    TESS_BINS_SCOTT, // by the deviation
    TESS_BINS_STONE, // by cross-validation; it sorts
    TESS_BINS_RICE,  // this one and those after it: by the number of elements
    TESS_BINS_STURGES,
    TESS_BINS_SQRT,
} tess_bin_rule;

TESS_BEGIN

// The edges of `bins` equal bins from `low` to `high`, in the dtype of tess_mean(); ½ further out
// if the two are equal. These have no axes; NULL is the smallest or the largest element, 0 or 1 of
// nothing. Fails with TESS_EINVAL unless `bins` is positive; the compute does if the range runs
// backwards or is not finite.
TESS_API tess_array *tess_histogram_bin_edges(tess_array *x, int64_t bins, tess_array *low,
                                              tess_array *high);

// How many bins a rule asks for in such a range: int64 without axes. If an end is given, the
// elements in the range are counted now. Fails with TESS_EINVAL for a rule that is none.
TESS_API tess_array *tess_histogram_bin_count(tess_array *x, tess_bin_rule rule, tess_array *low,
                                              tess_array *high);

// How many elements of `x` are in each bin. With `density` that is divided by the total and by the
// width of the bin.
TESS_API tess_array *tess_histogram(tess_array *x, tess_array *edges, tess_array *weights,
                                    bool density);

// The histogram of points with two coordinates, or with `count`, each in an array of the same
// shape; it has an axis for each.
TESS_API tess_array *tess_histogram2d(tess_array *x, tess_array *y, tess_array *x_edges,
                                      tess_array *y_edges, tess_array *weights, bool density);
TESS_API tess_array *tess_histogramdd(tess_array *const *coordinates, tess_array *const *edges,
                                      int count, tess_array *weights, bool density);

// How often each of 0 … length − 1 is among the integers `x`. A negative `length` stands for one
// more than the largest, which is computed now; a negative element fails with TESS_EINVAL then.
TESS_API tess_array *tess_bincount(tess_array *x, tess_array *weights, int64_t length);

// How many of `edges`, which rise or fall, each element has passed; int64. An element on an edge is
// with the larger numbers, or with `right` with the smaller ones.
TESS_API tess_array *tess_digitize(tess_array *x, tess_array *edges, bool right);

TESS_END

#define tess_histogram_bin_edges(...) TESS_SITED_ARRAY((tess_histogram_bin_edges)(__VA_ARGS__))
#define tess_histogram_bin_count(...) TESS_SITED_ARRAY((tess_histogram_bin_count)(__VA_ARGS__))
#define tess_histogram(...) TESS_SITED_ARRAY((tess_histogram)(__VA_ARGS__))
#define tess_histogram2d(...) TESS_SITED_ARRAY((tess_histogram2d)(__VA_ARGS__))
#define tess_histogramdd(...) TESS_SITED_ARRAY((tess_histogramdd)(__VA_ARGS__))
#define tess_bincount(...) TESS_SITED_ARRAY((tess_bincount)(__VA_ARGS__))
#define tess_digitize(...) TESS_SITED_ARRAY((tess_digitize)(__VA_ARGS__))

#endif
