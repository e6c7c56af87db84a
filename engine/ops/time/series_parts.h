// SPDX-License-Identifier: Apache-2.0
//
// Concatenates the parts of a variable. Consecutive local NetCDF files that are decoded and chunked
// alike form a *run*, which is a single source however long it is.

#ifndef TSI_OPS_TIME_SERIES_PARTS_H
#define TSI_OPS_TIME_SERIES_PARTS_H

#include "engine/ops/io/join_files.h"
#include "engine/ops/time/series.h"
#include "engine/storage/netcdf/cf.h"

// Set the first four fields and zero the rest.
struct tsi_series_parts {
    struct tsi_builder *builder;
    tess_chunks chunks;
    int axis;
    tess_array **arrays; // with room for one of each file; the last one begins the run
    int64_t count;
    struct tsi_join_files run;
    struct tsi_cf cf;
    char path[TSI_PATH_MAX]; // of the run's variable in its files
};

// Appends the decoded array `x` of a file. `stored` describes it, or is NULL if it was converted.
void tsi_series_parts_add(struct tsi_series_parts *parts, tess_array *x,
                          const struct tsi_series_part *stored);

// Returns the concatenation, or the builder's failure, and frees the rest.
tess_array *tsi_series_parts_join(struct tsi_series_parts *parts);

#endif
