// SPDX-License-Identifier: Apache-2.0
//
// Expressions whose random arrays have the seeds that a prepared compute was given.

#ifndef TSI_GRAPH_SUBSTITUTE_H
#define TSI_GRAPH_SUBSTITUTE_H

#include "engine/base/map.h"
#include "engine/graph/node.h"

// Sets `results` to the expressions of `arrays` with fixed seeds. `seeds` has a seed for the
// `seed_input` of each of their sources. The caller gives each result up with tsi_owner_leave().
// The two lists may be the same. Returns false when memory is out.
bool tsi_substitute_seeds(struct tess_array *const *arrays, int count, const struct tsi_map *seeds,
                          struct tess_array **results);

#endif
