// SPDX-License-Identifier: Apache-2.0
//
// The lists of chunk sizes that tess_array_chunks() has returned. Each lasts as long as its array.

#ifndef TSI_GRAPH_CHUNK_LISTS_H
#define TSI_GRAPH_CHUNK_LISTS_H

#include "engine/graph/node.h"

// Frees the lists of a node, if it has any.
void tsi_chunk_lists_drop(const struct tess_array *node);

#endif
