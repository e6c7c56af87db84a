// SPDX-License-Identifier: Apache-2.0
//
// The details of an entry in HDF5: the dimensions and types of a group, and the strings of a
// dataset.

#ifndef TSI_STORAGE_HDF5_HDF5_DETAILS_H
#define TSI_STORAGE_HDF5_HDF5_DETAILS_H

#include "engine/storage/hdf5/hdf5_scales.h"

// Completes the entry that describes `object`. It is called inside the library.
tess_status tsi_hdf5_details_fill(struct tsi_hdf5_scales *scales, hid_t object,
                                  struct tsi_entry *entry, struct tsi_error *error);

#endif
