// SPDX-License-Identifier: Apache-2.0
//
// The functions behind a cut, as tess_visit_cut_functions() reports them.
//
// A cut does not run its functions again when something that they read has changed. It remembers
// the version that each of them had, so that a binding can warn of such a change.

#ifndef TSI_GRAPH_CUT_FUNCTIONS_H
#define TSI_GRAPH_CUT_FUNCTIONS_H

#include "engine/graph/node.h"

enum { TSI_CUT_FUNCTIONS_MAX = 16 };

struct tsi_cut_function {
    struct tess_array *tied; // the memory that is tied to the call
    uint64_t version;
};

// The versions are distinct and increasing. The list holds its nodes.
struct tsi_cut_functions {
    int count;
    struct tsi_cut_function items[TSI_CUT_FUNCTIONS_MAX];
};

struct tsi_cut_sources;

// Sets the `functions` of the sources of arrays that are about to be cut, and whose functions have
// not been expanded. Returns false when memory is out.
bool tsi_cut_functions_find(struct tsi_cut_sources *sources, struct tess_array *const *cuts,
                            int count);

// Accepts NULL. `gone` is as for tsi_owner_drop().
void tsi_cut_functions_free(struct tsi_cut_functions *functions, struct tess_array **gone);

#endif
