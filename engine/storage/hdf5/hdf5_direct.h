// SPDX-License-Identifier: Apache-2.0
//
// Describes the root group of a local NetCDF-4 file, and its usual variables, without the library.
// The entries equal those of hdf5_entry.h, but they cost a tenth as much and need no lock.

#ifndef TSI_STORAGE_HDF5_HDF5_DIRECT_H
#define TSI_STORAGE_HDF5_HDF5_DIRECT_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

// Reads the links of the root group. Returns NULL if the file is left to the library. Several
// threads may use the result.
struct tsi_hdf5_direct *tsi_hdf5_direct_new(struct tsi_ranges *ranges);
void tsi_hdf5_direct_free(struct tsi_hdf5_direct *direct);

// Fills a new entry with what is called `name`. Returns false, after which the entry must be
// discarded, for anything unusual: other groups, other types and filters, damage, or a missing
// name.
bool tsi_hdf5_direct_describe(struct tsi_hdf5_direct *direct, struct tsi_ranges *ranges,
                              const char *name, struct tsi_entry *entry);

#endif
