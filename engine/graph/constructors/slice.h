// SPDX-License-Identifier: Apache-2.0
//
// Slices, for calls that are made of them.

#ifndef TSI_GRAPH_SLICE_H
#define TSI_GRAPH_SLICE_H

#include "engine/base/grid.h"
#include "engine/graph/node.h"
#include "tessera/shape.h"

// The cut of the elements start, start + step, … of `axis`, `count` of them, which must all be
// there: cut where `axis` is, without empty chunks. Boundaries are kept in `arena` where there is
// no closed form. Fails with TESS_ENOMEM.
tess_status tsi_slice_axis(struct tsi_arena *arena, const struct tsi_axis *axis, int64_t start,
                           int64_t count, int64_t step, struct tsi_axis *cut,
                           struct tsi_error *error);

// The elements start, start + step, … of one axis of `x`, `count` of them, which must all be there,
// and the other axes whole. A failed array when memory is out.
struct tess_array *tsi_slice_along(struct tess_array *x, int axis, int64_t start, int64_t count,
                                   int64_t step, const char *name);

// What tess_slice() makes, and in `*view` how that sees `x` unless it failed.
struct tess_array *tsi_slice_of(struct tess_array *x, const struct tess_indices *indices,
                                struct tsi_node_view *view);

#endif
