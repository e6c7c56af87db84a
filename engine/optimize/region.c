// SPDX-License-Identifier: Apache-2.0
//
// All indices are those of elements, so sums and products of them do not overflow.

#include "engine/optimize/region.h"

#include "engine/base/number.h"

struct tsi_region
tsi_region_whole(const struct tsi_grid *grid)
{
    struct tsi_region region = {.ndim = grid->ndim};
    for (int a = 0; a < grid->ndim; a++) {
        region.axis[a] = (struct tsi_range){0, 1, grid->axis[a].size};
    }
    return region;
}

double
tsi_region_size(const struct tsi_region *region)
{
    double size = 1;
    for (int a = 0; a < region->ndim; a++) {
        size *= (double)region->axis[a].count;
    }
    return size;
}

static int64_t
common_divisor(int64_t a, int64_t b)
{
    while (b != 0) {
        const int64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

static struct tsi_range
range_hull(const struct tsi_range *a, const struct tsi_range *b)
{
    const int64_t start = tsi_number_smaller(a->start, b->start);
    const int64_t last = tsi_number_larger(tsi_range_last(a), tsi_range_last(b));
    int64_t step = tsi_number_larger(a->start, b->start) - start;
    step = common_divisor(step, a->count > 1 ? a->step : 0);
    step = tsi_number_larger(common_divisor(step, b->count > 1 ? b->step : 0), 1);
    return (struct tsi_range){start, step, (last - start) / step + 1};
}

struct tsi_region
tsi_region_hull(const struct tsi_region *a, const struct tsi_region *b)
{
    struct tsi_region hull = {.ndim = a->ndim};
    for (int i = 0; i < a->ndim; i++) {
        hull.axis[i] = range_hull(&a->axis[i], &b->axis[i]);
    }
    return hull;
}

bool
tsi_region_contains(const struct tsi_region *outer, const struct tsi_region *inner)
{
    for (int a = 0; a < outer->ndim; a++) {
        if (range_hull(&outer->axis[a], &inner->axis[a]).count != outer->axis[a].count) {
            return false;
        }
    }
    return true;
}

struct tsi_region
tsi_region_below_view(const struct tess_array *x, const struct tsi_region *region)
{
    const struct tsi_node_view *view = &x->view;
    struct tsi_region below = {.ndim = x->operand[0]->grid.ndim};
    for (int a = 0; a < below.ndim; a++) {
        below.axis[a] = (struct tsi_range){view->offset[a], 1, 1};
        if (view->axis[a] >= 0) {
            const struct tsi_range *range = &region->axis[view->axis[a]];
            const int64_t stride = view->stride[a];
            below.axis[a].start += stride * (stride < 0 ? tsi_range_last(range) : range->start);
            if (range->count > 1 && stride != 0) {
                below.axis[a].step = range->step * (stride < 0 ? -stride : stride);
                below.axis[a].count = range->count;
            }
        }
    }
    return below;
}

struct tsi_node_view
tsi_region_view_within(const struct tsi_region *part, const struct tsi_region *shown,
                       struct tsi_node_view view)
{
    for (int a = 0; a < shown->ndim; a++) {
        const struct tsi_range *range = &part->axis[a];
        view.offset[a] = (view.offset[a] - range->start) / range->step;
        view.stride[a] = shown->axis[a].count > 1 ? view.stride[a] / range->step : 1;
    }
    return view;
}
