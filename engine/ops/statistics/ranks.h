// SPDX-License-Identifier: Apache-2.0
//
// Quantiles of lines, and of groups within lines.

#ifndef TSI_OPS_STATISTICS_RANKS_H
#define TSI_OPS_STATISTICS_RANKS_H

#include "engine/ops/builder.h"

// All arrays are sound, and have elements. Of complex numbers there is the median alone.
struct tsi_ranks {
    tess_array *x;
    int first; // a line runs through `axes` axes from this one on, at least one
    int axes;
    tess_array *shares; // float64 along one axis; one if there are labels
    tess_array *labels; // int64, of the shape of a line; NULL: all of it is one group
    int64_t groups;
    tess_quantile_method method;
    bool skips_nan;
    bool widens; // the result is float64 for any dtype; only for methods that interpolate
};

tess_dtype tsi_ranks_dtype(const tess_array *x, tess_quantile_method method);

// In the place of the axes of a line the result has one, of shares or of groups.
tess_array *tsi_ranks_quantiles(const struct tsi_ranks *options);

// The place in a sort of each element of tsi_array_lines(), in float64; NaN for NaN.
tess_array *tsi_ranks_of(tess_array *lines, bool descending);

// The elements of such lines at `places`; NaN where that is NaN or negative.
tess_array *tsi_ranks_take(tess_array *lines, tess_array *places);

#endif
