// SPDX-License-Identifier: Apache-2.0
//
// The chunk grid "rectilinear" of Zarr 3.

#ifndef TSI_STORAGE_ZARR_ZARR_EDGES_H
#define TSI_STORAGE_ZARR_ZARR_EDGES_H

#include "engine/storage/entry.h"

// Reads the configuration of the grid into a layout that has its shape. A failure is the entry's
// refusal.
tess_status tsi_zarr_edges_read(json_t *configuration, struct tsi_entry *entry);

// Fails with TESS_EFORMAT unless the chunks divide every shard, and with TESS_ELIMIT if the grid
// has too many edges. The layout must have been measured.
tess_status tsi_zarr_edges_check(const struct tsi_layout *layout, struct tsi_error *error);

// Makes the edges of the entry's layout cover `shape`, and measures it again. As in zarr-python, an
// axis that is too short gets one more edge.
tess_status tsi_zarr_edges_cover(struct tsi_entry *entry, const tess_shape *shape,
                                 struct tsi_error *error);

// Replaces the edges of `axis` in an array's document, unless the axis is regular.
tess_status tsi_zarr_edges_update(json_t *document, const struct tsi_layout *layout, int axis,
                                  struct tsi_error *error);

// Returns the grid that has the lists of `wish`, and `steps` on the other axes. NULL when memory is
// out.
json_t *tsi_zarr_edges_new(const tess_chunks *wish, const tess_shape *steps);

#endif
