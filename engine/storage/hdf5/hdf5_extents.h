// SPDX-License-Identifier: Apache-2.0
//
// Where the chunks of a dataset are in its local HDF5 file.

#ifndef TSI_STORAGE_HDF5_HDF5_EXTENTS_H
#define TSI_STORAGE_HDF5_HDF5_EXTENTS_H

#include "engine/storage/layout.h"

struct tsi_hdf5_visitor {
    void (*visit)(void *context, uint64_t offset, uint64_t bytes);
    void *context;
};

// Visits the stored chunks, or none if they are too many for the size of the file.
tess_status tsi_hdf5_extents_visit(const struct tsi_layout *layout, struct tsi_hdf5_visitor visitor,
                                   struct tsi_error *error);

#endif
