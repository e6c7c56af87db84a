// SPDX-License-Identifier: Apache-2.0
//
// The sources behind a cut that can change: the caller's memory, files, stores and persisted
// arrays.
//
// A *stamp* names the part of one source that cuts were computed from. The runtime computes its
// digest for each plan that needs it (engine/runtime/stamp_digest.h). The cuts of a loop share
// their stamps, so each source is checked once.

#ifndef TSI_GRAPH_STAMP_H
#define TSI_GRAPH_STAMP_H

#include "engine/graph/loops/reach.h"

struct tsi_stamp {
    uint64_t refs;
    struct tess_array *source;    // the cuts hold it, as an operand
    int64_t start[TESS_NDIM_MAX]; // the part of it, if it is memory
    int64_t end[TESS_NDIM_MAX];
    uint64_t plan; // for which the digest was computed
    uint64_t digest;
    uint64_t change_count;        // how often the digest of the memory has changed
    bool is_doubtful;             // the source may change without a change of the digest
    bool is_unsearchable;         // it is a store of too many files
    struct tsi_page_watch *watch; // of the memory; may be NULL
    struct tess_array *mirror;    // a cut with the memory's chunks on a cluster; may be NULL
};

// The sources of one cut. Both lists are one piece of memory, which begins with the stamps.
struct tsi_cut_sources {
    struct tsi_stamp **stamps;
    struct tess_array **nodes;
    int count;
    struct tsi_cut_functions *functions; // see cut_functions.h; may be NULL
};

// Fills `sources`, which has an item without stamps for each new cut. Returns false when memory is
// out. All items must be finished in either case.
bool tsi_cut_sources_init(struct tsi_cut_sources *sources, const struct tsi_cut_reach *reach);

// `gone` is as for tsi_owner_drop().
void tsi_cut_sources_fini(struct tsi_cut_sources *sources, struct tess_array **gone);

// Gives up one reference. `gone` is as for tsi_owner_drop().
void tsi_stamp_release(struct tsi_stamp *stamp, struct tess_array **gone);

// Whether `x` reads a store with the library's own readers.
bool tsi_stamp_is_store(const struct tess_array *x);

// Finds the table of chunks of such an array. Returns false if it has none in this process.
struct tsi_section;
bool tsi_stamp_find_section(const struct tess_array *x, struct tsi_section *section);

// Whether the stamp covers all of its source.
bool tsi_stamp_is_whole(const struct tsi_stamp *stamp);

#endif
