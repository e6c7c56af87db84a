// SPDX-License-Identifier: Apache-2.0
//
// What is kept of a file of HDF5 between descriptions of its members. Several threads may use it.

#ifndef TSI_STORAGE_HDF5_HDF5_CATALOG_H
#define TSI_STORAGE_HDF5_HDF5_CATALOG_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

// NULL when memory is out.
struct tsi_hdf5_catalog *tsi_hdf5_catalog_new(struct tsi_ranges *ranges);
void tsi_hdf5_catalog_free(struct tsi_hdf5_catalog *catalog);

// As a tsi_entry_describe. `*entry` is replaced if the description has to start again, for
// example after waiting for a server.
tess_status tsi_hdf5_catalog_describe(struct tsi_hdf5_catalog *catalog, struct tsi_ranges *ranges,
                                      const char *name, struct tsi_entry **entry,
                                      struct tsi_error *error);

#endif
