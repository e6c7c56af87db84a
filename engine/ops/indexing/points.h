// SPDX-License-Identifier: Apache-2.0
//
// What taking and putting share: several arrays of indices become one list of *places* along one
// axis, and rows go to and from places chunk by chunk.

#ifndef TSI_OPS_INDEXING_POINTS_H
#define TSI_OPS_INDEXING_POINTS_H

#include "engine/ops/builder.h"

struct tsi_points {
    tess_array *cut;       // the array, cut as it is before its axes are lined up
    tess_array *line;      // the same with the indexed axes as one
    struct tsi_grid grid;  // of the indices, broadcast
    int64_t count;         // of the points
    const int64_t *listed; // their places in C order, if the indices lie in memory
    tess_array *places;    // otherwise: an array that is cut by `grid`
};

// Fails unless `count` arrays of integers can index the axes of `x` from `axis` on.
bool tsi_points_check(struct tsi_builder *builder, tess_array *x, tess_array *const *indices,
                      int64_t count, int axis);

// Fails if `indices` can be read at once and one of them is out of bounds for `axis` of `x`. It
// describes the failure of a step that has numbered the axes differently or does not know them.
void tsi_points_check_bounds(struct tsi_builder *builder, tess_array *x, const tess_array *indices,
                             int axis);

// No place is negative or beyond the line.
bool tsi_points_find(struct tsi_builder *builder, tess_array *x, tess_array *const *indices,
                     int count, int axis, struct tsi_points *points);

// The elements of `indices` if they are few and lie in the caller's memory; else NULL.
int64_t *tsi_points_read(struct tsi_builder *builder, const tess_array *indices);

// A list as an array that is cut by `cut`. It is a part of the plan.
tess_array *tsi_points_array(struct tsi_builder *builder, const int64_t *list, struct tsi_axis cut);

// The numbers of the places in `list` by rising value, equals in their order; NULL after a
// failure.
int64_t *tsi_points_order(struct tsi_builder *builder, const int64_t *list, int64_t count);

// An axis with as many elements in each chunk as `list` has places in that of `line`, whose end
// belongs to its last chunk.
struct tsi_axis tsi_points_cut(struct tsi_builder *builder, const struct tsi_axis *line,
                               const int64_t *list, int64_t count);

// The rows of `x` at `places`, and `x` with `values` there. Either `x` has one chunk along `axis`,
// or each has the places of one chunk. `places` has one axis, or is cut as the values are.
tess_array *tsi_points_gather(tess_array *x, tess_array *places, int axis);
tess_array *tsi_points_scatter(struct tsi_builder *builder, tess_array *x, tess_array *places,
                               tess_array *values, int axis);

#endif
