// SPDX-License-Identifier: Apache-2.0
//
// The product of two complex matrices by a primitive.

#ifndef TSI_GRAPH_MATMUL_COMPLEX_H
#define TSI_GRAPH_MATMUL_COMPLEX_H

#include "engine/graph/node.h"

// `x` and `y` have one complex dtype and the same leading axes. Returns NULL if the primitive does
// not take their shapes.
struct tess_array *tsi_matmul_complex(struct tess_array *x, struct tess_array *y);

#endif
