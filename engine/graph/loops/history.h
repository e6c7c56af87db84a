// SPDX-License-Identifier: Apache-2.0
//
// The history of cuts: a compact record of the compute that made them.
//
// A plan depends on all targets of its compute, so a history has them all. Planning them again
// gives each cut the same bits. A history refers to the histories of the cuts that it read. Once
// that chain is too large, it is no longer *complete*: a record is then dropped as soon as its cuts
// have been computed, and their chunks are never given up.

#ifndef TSI_GRAPH_HISTORY_H
#define TSI_GRAPH_HISTORY_H

#include "engine/graph/loops/reach.h"

// A leaf of the record: a cut of an earlier history, or a node that the record holds.
struct tsi_history_input {
    struct tsi_history *history;
    int output;
    bool is_owned; // the node is a cut, which keeps its chunks only while it has an owner
    struct tess_array *node;
};

// What a history takes together with the heaviest chain of earlier ones.
struct tsi_history_weight {
    uint64_t bytes;
    uint64_t nodes;
    uint64_t constant_bytes; // of memory that only the history needs
};

struct tsi_history {
    uint64_t refs;
    uint64_t number; // later ones have larger numbers
    struct tsi_history_weight weight;
    uint32_t disabled_passes;
    bool is_complete;
    int target_count; // the last `cut_count` are the cuts
    int cut_count;
    int input_count;
    struct tsi_history_input *inputs; // NULL once the record is dropped; the bytes follow
    size_t byte_count;
    struct tsi_history *next_gone;
    struct tess_array *cuts[]; // NULL for those that have been freed
};

// Records the targets of `reach`, of which those with `is_written` go to files. The result has one
// reference, or is NULL when memory is out.
struct tsi_history *tsi_history_new(const struct tsi_cut_reach *reach, const bool *is_written);

// Whether the history should not be complete. `has_sources` says that something behind it can
// change, so that it may be needed even though its cuts have their chunks.
bool tsi_history_is_too_large(const struct tsi_history *history, bool has_sources);

// Makes a new history complete. It then starts from the cuts that it read and that cannot be
// computed again, and holds their chunks.
void tsi_history_restart(struct tsi_history *history);

// `gone` is as for tsi_owner_drop().
void tsi_history_drop_record(struct tsi_history *history, struct tess_array **gone);
void tsi_history_unref(struct tsi_history *history, struct tess_array **gone);

// Returns the array that stands for an input, or a failed array. For a cut, `model` has its
// session, name, site, dtype and chunking.
typedef struct tess_array *tsi_history_leaf(void *context, const struct tsi_history_input *input,
                                            const struct tess_array *model);

// Builds the targets of a history that has its record, as fresh nodes of `session`. `is_written`
// may be NULL. Returns a failed array, or NULL on success.
struct tess_array *tsi_history_build(const struct tsi_history *history,
                                     struct tess_session *session, tsi_history_leaf *leaf,
                                     void *context, struct tess_array **targets, bool *is_written);

// Builds the whole expression of a cut with a complete history, as fresh nodes of `session`. `leaf`
// is called only for held nodes, and may be NULL if they are in that session.
struct tess_array *tsi_history_unfold(const struct tess_array *cut, struct tess_session *session,
                                      tsi_history_leaf *leaf, void *context);

// Whether `cut` can be unfolded to a number of nodes that is better to move than its elements.
bool tsi_history_is_short(const struct tess_array *cut);

// The tags of the entries of a record, which history.c writes and history_build.c reads.
enum tsi_history_tag {
    TSI_HISTORY_NODE,
    TSI_HISTORY_HELD,
    TSI_HISTORY_CUT,
    // Leaves that no cut depends on. Only their kinds and shapes matter for the plan.
    TSI_HISTORY_ABSENT_MEMORY,
    TSI_HISTORY_ABSENT_CHUNKS,
};

// The flags of an entry, above its tag.
enum { TSI_HISTORY_TAG_MASK = 7, TSI_HISTORY_WEAK = 8, TSI_HISTORY_SAME_GRID = 16 };

// How many words at the start of the union of a node are its parameters, apart from views and
// calls.
size_t tsi_history_parameter_words(enum tsi_node_kind kind);

#endif
