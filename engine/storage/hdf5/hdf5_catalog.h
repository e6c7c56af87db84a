// SPDX-License-Identifier: Apache-2.0
//
// What is kept of a file of HDF5 between descriptions of its members. Several threads may use it.

#ifndef TSI_STORAGE_HDF5_HDF5_CATALOG_H
#define TSI_STORAGE_HDF5_HDF5_CATALOG_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

// NULL when memory is out.
struct tsi_hdf5_catalog *tsi_hdf5_catalog_new(void);
void tsi_hdf5_catalog_free(struct tsi_hdf5_catalog *catalog);

// As a tsi_entry_describe. Returns TESS_RUNNING if blocks have to be fetched first; it is then
// called again, with a new entry.
tess_status tsi_hdf5_catalog_describe(struct tsi_hdf5_catalog *catalog, struct tsi_ranges *ranges,
                                      const char *name, struct tsi_entry *entry,
                                      struct tsi_error *error);

#endif
