// SPDX-License-Identifier: Apache-2.0
//
// The one constructor of all reductions.

#ifndef TSI_GRAPH_REDUCE_H
#define TSI_GRAPH_REDUCE_H

#include "engine/base/op.h"
#include "tessera/array.h"
#include "tessera/axes.h"

// Folds `axes` of `x` for the call `name`, or gives a failed array, such as `x` itself. For calls
// that are under way.
struct tess_array *tsi_reduce_of(enum tsi_reduction reduction, const char *name,
                                 struct tess_array *x, tess_axes axes, double ddof);

#endif
