// SPDX-License-Identifier: Apache-2.0
//
// The inputs of the primitives fit and linregress, and the loop that a fit spends its time in.

#ifndef TSI_OPS_STATISTICS_FIT_KERNEL_H
#define TSI_OPS_STATISTICS_FIT_KERNEL_H

#include "tessera/statistics.h"

// The inputs. A general fit has all its columns in place of x. Weights, if any, come last.
// If the mask of a fit is not bool, the fit leaves out the points at which any input is NaN.
enum { TSI_FIT_Y, TSI_FIT_MASK, TSI_FIT_X };

// The doubles that sum up a part of a series for linregress.
enum { TSI_LINREGRESS_STATE_WORDS = 10 };

// A block has this many series and points, so a few columns of it fit the first-level cache.
enum { TSI_FIT_LANES = 32, TSI_FIT_ROWS = 32 };

// One number for each series.
typedef double tsi_fit_lanes[TSI_FIT_LANES];

// The fits of a group of series. Column `terms` is y.
struct tsi_fit_group {
    // One block. The spare row keeps the columns in different sets of the cache.
    alignas(64) tsi_fit_lanes columns[TESS_FIT_TERMS_MAX + 1][TSI_FIT_ROWS + 1];
    tsi_fit_lanes weights[TSI_FIT_ROWS];
    uint64_t mask[TSI_FIT_ROWS][TSI_FIT_LANES / 8]; // a byte for each series
    tsi_fit_lanes staging[TSI_FIT_ROWS];            // for a block in its own dtype
    tsi_fit_lanes factors[TESS_FIT_TERMS_MAX];      // that keep the squares of the columns in range
    tsi_fit_lanes triangle[TESS_FIT_TERMS_MAX][TESS_FIT_TERMS_MAX + 1]; // R of all blocks so far
    tsi_fit_lanes residual;
    tsi_fit_lanes points;
    int64_t count; // of series
    int terms;
    bool is_polynomial; // if so, only column 0 is given, and holds x
    bool has_weights;
    bool has_mask;
};

// Adds the first `rows` points of the block to the triangle, the residual and the points.
typedef void tsi_fit_add(struct tsi_fit_group *group, int64_t rows);
tsi_fit_add tsi_isa_fit_baseline, tsi_isa_fit_avx2, tsi_isa_fit_avx512;

#endif
