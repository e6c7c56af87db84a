// SPDX-License-Identifier: Apache-2.0
//
// Chooses the arrays that a compute cuts. The choice depends only on expressions and their marks.

#ifndef TSI_RUNTIME_CUT_CHOOSE_H
#define TSI_RUNTIME_CUT_CHOOSE_H

#include "engine/plan/plan.h"

struct tsi_cut_choice {
    tsi_node_list arrays; // the stored forms of the compute's targets, and then the cuts
    int cut_count;
    bool has_postponed; // it leaves out an array whose computation could fail
    // A source whose changes cannot be detected and that prevents a cut; NULL if there is none.
    const struct tess_array *obstacle;
};

// Fills `choice`, which is all zero. Without targets, it chooses for a program that does not
// compute. Returns false when memory is out.
bool tsi_cut_choose(struct tess_session *session, const struct tsi_plan_target *targets, int count,
                    struct tsi_cut_choice *choice);

#endif
