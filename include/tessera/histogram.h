// SPDX-License-Identifier: Apache-2.0
//
// Histograms and binning.
//
// Counts are int64. `weights` may be NULL; otherwise it has the shape of the input, and each bin
// holds the sum of its weights, in the dtype of tess_sum(). Edges are a vector. Bin i includes edge
// i and excludes edge i + 1, except that the last bin includes both of its edges. NaN and values
// outside all bins are ignored.
//
// These functions fail with TESS_ESHAPE for mismatched shapes, and with TESS_EDTYPE for complex
// elements or edges. Edges that are unsorted or NaN fail the computation with TESS_EINVAL.

#ifndef TESSERA_HISTOGRAM_H
#define TESSERA_HISTOGRAM_H

#include <stdbool.h>

#include "tessera/array.h"

// A rule for estimating the bin width. The names follow NumPy.
typedef enum tess_bin_rule {
    // The smaller of the Sturges and Freedman-Diaconis widths, where the latter is raised to at
    // least half the width of TESS_BINS_SQRT.
    TESS_BINS_AUTO,
    TESS_BINS_FD,      // Freedman-Diaconis: based on the interquartile range
    TESS_BINS_DOANE,   // based on the skewness
    TESS_BINS_SCOTT,   // based on the standard deviation
    TESS_BINS_STONE,   // based on cross-validation; sorts the data
    TESS_BINS_RICE,    // based on the cube root of the number of elements
    TESS_BINS_STURGES, // based on the logarithm of the number of elements
    TESS_BINS_SQRT,    // based on the square root of the number of elements
} tess_bin_rule;

TESS_BEGIN

// Returns the edges of `bins` equal bins from `low` to `high`, in the dtype of tess_mean(). If the
// two are equal, the range is extended by ½ on each side. `low` and `high` have no axes. NULL
// selects the minimum or maximum of `x`, or 0 and 1 if `x` is empty.
//
// Fails with TESS_EINVAL unless `bins` is positive. A reversed or non-finite range fails the
// computation with the same status.
TESS_API tess_array *tess_histogram_bin_edges(tess_array *x, int64_t bins, tess_array *low,
                                              tess_array *high);

// Returns the number of bins that `rule` chooses for the range from `low` to `high`, as an int64
// without axes. If either limit is given, the call immediately counts the elements in the range.
// Fails with TESS_EINVAL for an invalid rule.
TESS_API tess_array *tess_histogram_bin_count(tess_array *x, tess_bin_rule rule, tess_array *low,
                                              tess_array *high);

// Returns the number of elements of `x` in each bin. If `density` is true, each count is divided by
// the total and by the width of its bin.
TESS_API tess_array *tess_histogram(tess_array *x, tess_array *edges, tess_array *weights,
                                    bool density);

// Returns the two-dimensional histogram of the points with the coordinates `x` and `y`, which must
// have the same shape.
TESS_API tess_array *tess_histogram2d(tess_array *x, tess_array *y, tess_array *x_edges,
                                      tess_array *y_edges, tess_array *weights, bool density);

// Returns the histogram of points with `count` coordinates, given as arrays of the same shape. The
// result has one axis per coordinate.
TESS_API tess_array *tess_histogramdd(tess_array *const *coordinates, tess_array *const *edges,
                                      int count, tess_array *weights, bool density);

// Counts the occurrences of each value from 0 to length − 1 in the integer array `x`. If `length`
// is negative, the call immediately computes the largest element and uses that plus one; it then
// fails with TESS_EINVAL if an element is negative.
TESS_API tess_array *tess_bincount(tess_array *x, tess_array *weights, int64_t length);

// Counts like tess_bincount() along the last axis of `x`, separately for each index of the other
// axes, which keep their chunks. The last axis of the result has `length` elements. The result is
// int64, or float64 with `weights`, which must be real. Elements outside the bins are not counted.
// Fails with TESS_EINVAL if `length` is negative.
TESS_API tess_array *tess_bincount_rows(tess_array *x, tess_array *weights, int64_t length);

// Returns the bin index of each element as int64: the number of `edges` that it has passed. The
// edges may be increasing or decreasing. An element equal to an edge belongs to the bin with the
// larger values, or to the one with the smaller values if `right` is true.
TESS_API tess_array *tess_digitize(tess_array *x, tess_array *edges, bool right);

TESS_END

#define tess_histogram_bin_edges(...) TESS_SITED_ARRAY((tess_histogram_bin_edges)(__VA_ARGS__))
#define tess_histogram_bin_count(...) TESS_SITED_ARRAY((tess_histogram_bin_count)(__VA_ARGS__))
#define tess_histogram(...) TESS_SITED_ARRAY((tess_histogram)(__VA_ARGS__))
#define tess_histogram2d(...) TESS_SITED_ARRAY((tess_histogram2d)(__VA_ARGS__))
#define tess_histogramdd(...) TESS_SITED_ARRAY((tess_histogramdd)(__VA_ARGS__))
#define tess_bincount(...) TESS_SITED_ARRAY((tess_bincount)(__VA_ARGS__))
#define tess_bincount_rows(...) TESS_SITED_ARRAY((tess_bincount_rows)(__VA_ARGS__))
#define tess_digitize(...) TESS_SITED_ARRAY((tess_digitize)(__VA_ARGS__))

#endif
