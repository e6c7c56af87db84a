// SPDX-License-Identifier: Apache-2.0
//
// The targets of a plan after the session's callbacks have replaced functions in them.

#ifndef TSI_RUNTIME_EXPANDED_H
#define TSI_RUNTIME_EXPANDED_H

#include "engine/graph/copies/expand.h"
#include "engine/graph/copies/ship.h"
#include "engine/plan/plan.h"

// Start with all zero.
struct tsi_expanded {
    uint32_t passes; // "functions", if a function has become an expression
    struct tsi_plan_target *shipped;
    struct tsi_expansion expansion;
    struct tsi_shipping shipping;
};

// Applies tess_session_expand() to the arrays of `targets`.
tess_status tsi_expanded_init(struct tsi_expanded *expanded, struct tsi_plan_target *targets,
                              int count, struct tsi_error *error);

// Replaces `*targets` by a list to which tess_session_ship() has been applied. That list lasts
// until the next call.
tess_status tsi_expanded_ship(struct tsi_expanded *expanded, const struct tsi_plan_target **targets,
                              int count, struct tsi_error *error);

// A plan that was made of the targets must hold their memory by now, or have ended.
void tsi_expanded_fini(struct tsi_expanded *expanded);

#endif
