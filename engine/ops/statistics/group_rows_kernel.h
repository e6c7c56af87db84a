// SPDX-License-Identifier: Apache-2.0
//
// Sums over neighbouring rows of floats that belong to one group, for each instruction set. Each
// column is added up in the order of the rows, in float64.

#ifndef TSI_OPS_STATISTICS_GROUP_ROWS_KERNEL_H
#define TSI_OPS_STATISTICS_GROUP_ROWS_KERNEL_H

#include "tessera/function.h"

struct tsi_group_rows {
    const void *data;
    tess_dtype dtype; // float32 or float64
    int64_t rows;
    int64_t columns;
    int64_t step; // from row to row, in elements
    bool skips_nan;
};

struct tsi_group_sums {
    // Adds the elements to `sums`, and their number to `counts` unless that is NULL.
    void (*add)(const struct tsi_group_rows *x, double *sums, double *counts);

    // Adds the squared distances of the elements from `means` to `squares`.
    void (*add_squares)(const struct tsi_group_rows *x, const double *means, double *squares);
};

extern const struct tsi_group_sums tsi_group_sums_baseline, tsi_group_sums_avx2,
    tsi_group_sums_avx512;

#endif
