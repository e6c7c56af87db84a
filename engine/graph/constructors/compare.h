// SPDX-License-Identifier: Apache-2.0
//
// Comparisons of integers that have no integer type in common.

#ifndef TSI_GRAPH_COMPARE_H
#define TSI_GRAPH_COMPARE_H

#include "engine/graph/node.h"

// The two sound operands of `op`, compared as the numbers that they are, in the shape and cut of
// `grid`. NULL if `op` compares nothing, or if it does so in the type in which they meet.
struct tess_array *tsi_compare_integers(enum tsi_op op, struct tess_array *const *operands,
                                        const struct tsi_grid *grid);

#endif
