// SPDX-License-Identifier: Apache-2.0
//
// Views that need a shuffle.

#ifndef TSI_OPTIMIZE_SHUFFLES_H
#define TSI_OPTIMIZE_SHUFFLES_H

#include "engine/graph/node.h"

// Whether a node is a large view, each of whose chunks takes a small part of many chunks of its
// operand.
bool tsi_shuffles_is_needed(const struct tess_array *view);

#endif
