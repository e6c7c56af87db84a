// SPDX-License-Identifier: Apache-2.0
//
// The one constructor of all element-wise operations.

#ifndef TSI_GRAPH_ELEMENTWISE_H
#define TSI_GRAPH_ELEMENTWISE_H

#include "engine/base/op.h"
#include "tessera/array.h"

// `op` of as many operands as its row says, all of one session, brought to one shape, cut and
// dtype. A failed array if an operand is one, or if they do not fit. For calls that are under way.
struct tess_array *tsi_elementwise_map(enum tsi_op op, struct tess_array *const *operands);

#endif
