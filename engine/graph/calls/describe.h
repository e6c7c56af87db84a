// SPDX-License-Identifier: Apache-2.0
//
// Calls of primitives (engine/function/descriptor.h).

#ifndef TSI_GRAPH_DESCRIBE_H
#define TSI_GRAPH_DESCRIBE_H

#include "engine/function/descriptor.h"
#include "engine/graph/calls/call.h"

// Completes a call that has its loop, inputs and results: sets the function, the arguments, the
// workspace and the cost. Returns false if memory runs out.
bool tsi_describe_call(struct tsi_call *call, const struct tsi_descriptor *descriptor,
                       const void *parameters, struct tsi_arena *arena);

// Enlarges the workspace of a call if its new loop or arguments need that. Its resource rule gets
// only the encoded arguments, and no parameters.
void tsi_describe_widen_workspace(struct tsi_call *call);

// The dtype of `input`, and on each axis the most elements that a task of `loop` reads.
tess_box tsi_describe_box(const struct tsi_call_input *input, const struct tsi_grid *loop);

#endif
