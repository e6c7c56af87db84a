// SPDX-License-Identifier: Apache-2.0
//
// Slices of one stored array, grouped so that those that need the same grains share a
// read. Planes across the fastest axis of a file, for example, all need every page of it.

#ifndef TSI_OPTIMIZE_READ_GROUPS_H
#define TSI_OPTIMIZE_READ_GROUPS_H

#include "engine/base/excerpt.h"
#include "engine/optimize/rewrite.h"

// Evenly spaced indices along each axis, upwards.
struct tsi_read_box {
    int64_t start[TESS_NDIM_MAX];
    int64_t step[TESS_NDIM_MAX];
    int64_t count[TESS_NDIM_MAX];
};

struct tsi_read_group {
    struct tsi_read_group *next; // of the same array
    struct tsi_read_box box;     // the smallest that has all slices
    double grains;               // that are read for it
    double used_share;           // of the elements in them, by all slices
    uint32_t slice_count;
    bool has_own_call;
};

// Returns the share of the elements in its grains that a slice has.
double tsi_read_groups_used_share(const struct tsi_read_box *slice,
                                  const struct tsi_excerpt_axis *excerpt, int ndim);

// Adds a slice to a group of the list, or to a new one, and returns that group. `excerpt` has the
// first `ndim` axes, and all slices agree on the others.
struct tsi_read_group *tsi_read_groups_add(struct tsi_rewrite *rewrite,
                                           struct tsi_read_group **list,
                                           const struct tsi_excerpt_axis *excerpt, int ndim,
                                           const struct tsi_read_box *slice);

#endif
