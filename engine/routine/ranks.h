// SPDX-License-Identifier: Apache-2.0
//
// Quantiles of lines, and of groups within lines.

#ifndef TSI_ROUTINE_RANKS_H
#define TSI_ROUTINE_RANKS_H

#include "engine/routine/making.h"

// All arrays are sound, and have elements, which are real.
struct tsi_ranks {
    tess_array *x;
    int first; // a line runs through `axes` axes from this one on, at least one
    int axes;
    tess_array *shares; // float64 along one axis; one if there are labels
    tess_array *labels; // int64, of the shape of a line; NULL: all of it is one group
    int64_t groups;
    tess_quantile_method method;
    bool skips_nan;
};

tess_dtype tsi_ranks_dtype(const tess_array *x, tess_quantile_method method);

// In the place of the axes of a line the result has one, of shares or of groups.
tess_array *tsi_ranks_quantiles(const struct tsi_ranks *wish);

#endif
