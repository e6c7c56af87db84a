// SPDX-License-Identifier: Apache-2.0
//
// Finds elements among sorted *edges* of the same dtype or of float64, one tile at a time.

#ifndef TSI_OPS_SORT_EDGES_KERNEL_H
#define TSI_OPS_SORT_EDGES_KERNEL_H

#include "engine/ops/sort/keys_kernel.h"

struct tsi_edges {
    tess_dtype dtype;
    uint64_t *keys; // in ascending order
    int64_t count;
    int64_t flags; // with which elements become keys
    struct tsi_keys_cells map;
    uint32_t *starts; // for each cell, the edge at which its search starts
    int64_t width;    // the number of edges that a search covers
    uint32_t only_start;
};

enum tsi_edges_kind {
    TSI_EDGES_UNCHECKED, // NaN is allowed, and edges out of order give arbitrary places
    TSI_EDGES_RISING,
    TSI_EDGES_MONOTONIC,
};

// The workspace that tsi_edges_init() takes.
uint64_t tsi_edges_bytes(int64_t count);

// `box` holds the edges for the elements of `x`. Fails with TESS_EINVAL if they are not of `kind`.
// Without `has_cells`, the workspace is one word for each edge, and every search covers all edges.
tess_status tsi_edges_init(struct tsi_edges *edges, tess_task *task, const tess_box *x,
                           const tess_box *box, enum tsi_edges_kind kind, bool has_cells);

// For the tile of `x` that starts at element `at`: its keys, and how many edges come before each.
// Edges that equal an element are counted if `or_equal` is set.
void tsi_edges_count(const struct tsi_edges *edges, const tess_box *x, int64_t at, bool or_equal,
                     uint64_t *keys, int64_t *places);

// The bin of each element of that tile, or −1. The last bin includes its upper edge.
void tsi_edges_find_bins(const struct tsi_edges *edges, const tess_box *x, int64_t at,
                         int64_t *bins);

#endif
