// SPDX-License-Identifier: Apache-2.0
//
// Regions: the elements of an array that a basic slice selects.

#ifndef TSI_OPTIMIZE_REGION_H
#define TSI_OPTIMIZE_REGION_H

#include "engine/graph/node.h"

// Separate regions of one node that are computed each on its own.
enum { TSI_REGIONS_MAX = 16 };

// The indices start, start + step, …, `count` in all. The step is positive, and 1 if `count` is 1.
struct tsi_range {
    int64_t start;
    int64_t step;
    int64_t count;
};

struct tsi_region {
    int ndim;
    struct tsi_range axis[TESS_NDIM_MAX];
};

static inline int64_t
tsi_range_last(const struct tsi_range *range)
{
    return range->start + range->step * (range->count - 1);
}

struct tsi_region tsi_region_whole(const struct tsi_grid *grid);
double tsi_region_size(const struct tsi_region *region);

// These take regions that are not empty.

// The smallest region that contains both.
struct tsi_region tsi_region_hull(const struct tsi_region *a, const struct tsi_region *b);
bool tsi_region_contains(const struct tsi_region *outer, const struct tsi_region *inner);

// What `region` of the view `x` shows of its operand.
struct tsi_region tsi_region_below_view(const struct tess_array *x,
                                        const struct tsi_region *region);

// Converts `view`, which shows `shown` of an array, to a view of the array's region `part`.
struct tsi_node_view tsi_region_view_within(const struct tsi_region *part,
                                            const struct tsi_region *shown,
                                            struct tsi_node_view view);

#endif
