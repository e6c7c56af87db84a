// SPDX-License-Identifier: Apache-2.0
//
// A *probe* is a small array that a program has made from the state of a loop and put aside, such
// as one point of each step. Unless it is cut with that state, it holds the state, or computes it
// again.

#ifndef TSI_RUNTIME_CUT_PROBES_H
#define TSI_RUNTIME_CUT_PROBES_H

#include "engine/graph/node.h"

// Appends the probes of the last rounds to `probes`, the oldest first. `is_passed` tells whether
// the compute makes or reads a node anyway. Returns false when memory is out.
bool tsi_cut_probes_find(struct tess_session *session,
                         bool (*is_passed)(const void *context, const struct tess_array *x),
                         const void *context, tsi_node_list *probes);

#endif
