// SPDX-License-Identifier: Apache-2.0
//
// Describes groups and datasets of HDF5.

#ifndef TSI_STORAGE_HDF5_HDF5_ENTRY_H
#define TSI_STORAGE_HDF5_HDF5_ENTRY_H

#include "engine/storage/hdf5/hdf5_scales.h"

// Fills a new entry, whose layout has the location of `file`, with what is called `name` there. It
// is called inside of the library.
tess_status tsi_hdf5_entry_fill(struct tsi_hdf5_scales *scales, hid_t file, const char *name,
                                struct tsi_entry *entry, struct tsi_error *error);

// Opens the group or dataset that NetCDF calls `name`. The result is negative if that fails.
hid_t tsi_hdf5_entry_open(hid_t file, const char *name);

#endif
