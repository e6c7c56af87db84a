// SPDX-License-Identifier: Apache-2.0
//
// Expressions in which the callback of tess_session_expand() has replaced results of functions.

#ifndef TSI_GRAPH_EXPAND_H
#define TSI_GRAPH_EXPAND_H

#include "engine/base/error.h"
#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/node.h"

// The state for one plan. Start with all zero.
struct tsi_expansion {
    struct tsi_map results;               // node → the node that is planned for it
    struct tsi_map answers;               // node → what the callback returned, or the node itself
    TSI_VEC(struct tess_array *) waiting; // nodes whose operands come first
    TSI_VEC(struct tess_array *) made;    // held until the end
};

// Replaces `*x` by the expression to plan, which may be the same one.
tess_status tsi_expand(struct tsi_expansion *expansion, struct tess_array **x,
                       struct tsi_error *error);

// Frees the new expressions. A plan that was made of them must hold their memory by then.
void tsi_expansion_fini(struct tsi_expansion *expansion);

#endif
