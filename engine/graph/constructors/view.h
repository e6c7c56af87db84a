// SPDX-License-Identifier: Apache-2.0
//
// Making views: other shapes and cuts of the same elements.

#ifndef TSI_GRAPH_VIEW_H
#define TSI_GRAPH_VIEW_H

#include "engine/graph/node.h"

// The view that names each axis of an array of `ndim` axes and changes nothing.
struct tsi_node_view tsi_view_identity(int ndim);

// The view `outer` of an array that is itself the view `inner` of an array with `ndim` axes.
struct tsi_node_view tsi_view_compose(const struct tsi_node_view *inner, int ndim,
                                      const struct tsi_node_view *outer);

// `x` seen through `view`, cut by `grid`, whose boundaries may be in any memory. It is `x` where
// nothing changes; otherwise a node of the kind that node.h says.
struct tess_array *tsi_view_of(struct tess_array *x, const struct tsi_node_view *view,
                               const struct tsi_grid *grid, const char *name);

// The same for the optimizer: if `x` is a view that is not persisted, the two become one view of
// its operand. `x` has a real dtype, and the new node has the name and source line of `origin`.
struct tess_array *tsi_view_merged(const struct tess_array *origin, struct tess_array *x,
                                   const struct tsi_node_view *view, const struct tsi_grid *grid);

// `*draft` is a node whose operands were exchanged. Returns the node that must stand for it if it
// is a view or a cast of a constant or a source (node.h), and NULL otherwise.
struct tess_array *tsi_view_folded(const struct tess_array *draft);

// `x` repeated to the shape of `grid`, which it must fit, and cut by it.
struct tess_array *tsi_view_repeat(struct tess_array *x, const struct tsi_grid *grid,
                                   const char *name);

#endif
