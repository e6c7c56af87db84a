// SPDX-License-Identifier: Apache-2.0
//
// Expressions as a cluster computes them, with the calls that tess_session_ship() replaces.

#ifndef TSI_GRAPH_SHIP_H
#define TSI_GRAPH_SHIP_H

#include "engine/base/error.h"
#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/node.h"

// The state for one compute. Start with all zero.
struct tsi_shipping {
    struct tess_session *session;
    struct tsi_map results;                 // node → the node that is computed for it
    TSI_VEC(struct tess_array *) waiting;   // nodes whose operands come first
    TSI_VEC(struct tess_array *) rewritten; // held until the end
    bool has_packed;
};

// Replaces `*x` by the expression to compute, which may be the same one.
tess_status tsi_ship(struct tsi_shipping *shipping, struct tess_array **x, struct tsi_error *error);

// Frees the new expressions. A plan that was made of them must hold their memory by then.
void tsi_ship_fini(struct tsi_shipping *shipping);

#endif
