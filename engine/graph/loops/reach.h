// SPDX-License-Identifier: Apache-2.0
//
// Which nodes of a compute each of its new cuts depends on.

#ifndef TSI_GRAPH_REACH_H
#define TSI_GRAPH_REACH_H

#include "engine/graph/loops/iteration.h"
#include "engine/graph/order.h"

enum { TSI_CUT_SET_WORDS = TSI_ITERATION_CUTS_MAX / 64 };

// A set of the new cuts, by their numbers.
struct tsi_cut_set {
    uint64_t words[TSI_CUT_SET_WORDS];
};

struct tsi_cut_reach {
    struct tess_array *const *targets; // the results of the compute, and then the cuts
    int target_count;
    int cut_count;
    struct tsi_order order;
    struct tsi_cut_set *readers; // for each node of the order
};

// Returns false when memory is out. `reach` must be finished in either case.
bool tsi_cut_reach_init(struct tsi_cut_reach *reach, struct tess_array *const *targets,
                        int target_count, int cut_count);
void tsi_cut_reach_fini(struct tsi_cut_reach *reach);

static inline bool
tsi_cut_set_has(const struct tsi_cut_set *set, int cut)
{
    return (set->words[cut / 64] >> cut % 64 & 1) != 0;
}

static inline void
tsi_cut_set_add_all(struct tsi_cut_set *set, const struct tsi_cut_set *other)
{
    for (int i = 0; i < TSI_CUT_SET_WORDS; i++) {
        set->words[i] |= other->words[i];
    }
}

static inline bool
tsi_cut_set_is_empty(const struct tsi_cut_set *set)
{
    uint64_t any = 0;
    for (int i = 0; i < TSI_CUT_SET_WORDS; i++) {
        any |= set->words[i];
    }
    return any == 0;
}

#endif
