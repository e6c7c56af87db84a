// SPDX-License-Identifier: Apache-2.0
//
// Powers whose exponent is a small constant.

#ifndef TSI_GRAPH_POWER_H
#define TSI_GRAPH_POWER_H

#include "engine/graph/node.h"

// `x` raised to `y` by cheaper operations than the general power, or NULL if there are none that
// are as accurate. `x` has the dtype and the chunking of the result, and is not of a 16-bit float
// type. `y` has the dtype of `x`, or of its real part.
struct tess_array *tsi_power_by_constant(struct tess_array *x, const struct tess_array *y);

#endif
