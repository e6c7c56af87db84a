// SPDX-License-Identifier: Apache-2.0
//
// Slices of stored arrays that read less than the chunks that they touch.

#ifndef TSI_GRAPH_NARROW_H
#define TSI_GRAPH_NARROW_H

#include "engine/graph/node.h"

// An array of which `*view`, changed for it, shows what it showed of `x` as an array of `grid`.
// Where `x` is read from a store (engine/base/excerpt.h), perhaps through a few element-wise
// operations, and at least a tenth of the reading can be saved, it has only the elements that are
// seen. Where all are seen in chunks of a very different shape, it may be cut nearer to that.
// Otherwise it is `x`.
struct tess_array *tsi_narrow(struct tess_array *x, struct tsi_node_view *view,
                              const struct tsi_grid *grid);

#endif
