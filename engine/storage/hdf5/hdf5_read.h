// SPDX-License-Identifier: Apache-2.0
//
// Reads a part of a chunked dataset of HDF5, for tsi_layout_read().

#ifndef TSI_STORAGE_HDF5_HDF5_READ_H
#define TSI_STORAGE_HDF5_HDF5_READ_H

#include "engine/storage/layout.h"

// As tsi_layout_read_memory() and tsi_layout_read().
struct tsi_layout_memory tsi_hdf5_read_memory(const struct tsi_layout *layout);
tess_status tsi_hdf5_read_part(const struct tsi_layout *layout, const struct tsi_objects *objects,
                               const struct tsi_part *part, unsigned char *workspace,
                               struct tsi_error *error);

#endif
