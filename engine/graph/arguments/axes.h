// SPDX-License-Identifier: Apache-2.0
//
// The axes that a caller named, as those that an array has. Negative ones count from the last.

#ifndef TSI_GRAPH_AXES_H
#define TSI_GRAPH_AXES_H

#include "engine/graph/node.h"

// The set `axes` of an array of `ndim` axes as one bit for each in `*set`. `x` is the operand of
// the call `name`, for the message. A failed array if there is no such axis, else NULL.
struct tess_array *tsi_axes_resolve(struct tess_array *x, int ndim, const char *name,
                                    tess_axes axes, uint32_t *set);

// The same for `count` axes of `x` in a row, none of which may be named twice, in found[i].
struct tess_array *tsi_axes_find(struct tess_array *x, const char *name, const int *axes, int count,
                                 int *found);

#endif
