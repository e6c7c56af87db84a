// SPDX-License-Identifier: Apache-2.0
//
// Cuts: arrays of a loop whose expressions are no longer nodes.
//
// A compute turns the arrays that a loop carries (iteration.h) into CUT nodes, which are leaves.
// Where that happens depends only on the program. The chunks of a cut are usually *cached*, but
// that may depend on memory, because a cut without chunks is computed again from its history
// (history.h) with the same bits.
//
// The operands of a cut are the sources behind it that can change. It has a stamp (stamp.h) for
// each, and its chunks are valid only while the stamps give the same digests.

#ifndef TSI_GRAPH_CUT_H
#define TSI_GRAPH_CUT_H

#include "engine/graph/node.h"

struct tsi_cut_sources;

// How many elements each chunk of a mask selects (engine/ops/indexing/counts.c).
struct tsi_cut_count {
    uint64_t mask; // its serial number; 0 if there is none
    uint64_t job;  // that made the chunks of its cut
    TSI_VEC(int64_t) sizes;
};

// The cuts of a session. All zero is none.
struct tsi_cuts {
    struct tess_array *newest; // of the cached cuts, in the order in which they were last read
    struct tess_array *oldest;
    uint64_t cached_bytes;
    uint64_t history_count;
    uint64_t plan_count;
    // The former operands of cuts. The operation that was being built may still look at them.
    tsi_node_list retired;
    struct tsi_cut_job *jobs; // that have not been seen to end (engine/runtime/cut_job.h)
    struct tsi_cut_count last_count;
};

// Turns `node` into cut `output` of `history`, and takes the contents of `sources`. Room for its
// operands must have been reserved in the list of retired nodes.
void tsi_cut_become(struct tess_array *node, struct tsi_history *history, int output,
                    struct tsi_cut_sources *sources);

// Lets go of the former operands of cuts.
void tsi_cut_free_retired(struct tess_session *session);

// A new cut with the dtype and the chunking of `model`, and without sources. `history` may be NULL.
struct tess_array *tsi_cut_new(const struct tess_array *model, struct tsi_history *history,
                               int output);

// Frees what belongs to a cut that has lost its operands. `gone` is as for tsi_owner_drop().
void tsi_cut_fini(struct tess_array *cut, struct tess_array **gone);

// For owner.c, which says when a cut gains or loses its chunks.
void tsi_cut_set_cached(struct tess_array *cut, bool is_cached);

// Notes that the current plan reads the chunks of a cut.
void tsi_cut_touch(struct tess_array *cut);

// Whether `x` is a cut that the program has not persisted.
static inline bool
tsi_cut_is(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CUT && !x->kept;
}

#endif
