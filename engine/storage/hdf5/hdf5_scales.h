// SPDX-License-Identifier: Apache-2.0
//
// The dimensions that HDF5 and NetCDF-4 keep in dimension scales.

#ifndef TSI_STORAGE_HDF5_HDF5_SCALES_H
#define TSI_STORAGE_HDF5_HDF5_SCALES_H

#include "engine/base/map.h"
#include "engine/storage/hdf5/hdf5_attributes.h"

// What has been found out about the scales of one file, so that it is not searched again for each
// variable. All zero: nothing yet.
struct tsi_hdf5_scales {
    struct tsi_arena arena;
    struct tsi_map names;   // from the address of an object to its name in the arena
    struct tsi_map lengths; // from the address of an unlimited scale to its longest variable
    struct tsi_map numbers; // from NetCDF's number of a dimension to the address of its scale
    struct tsi_map groups;  // those whose members have been entered, by a checksum of their path
    bool lacks_numbers;     // a member could not be opened for its number
};

void tsi_hdf5_scales_fini(struct tsi_hdf5_scales *scales);

// Names the axes of the entry by their scales or labels. An unlimited dimension of NetCDF gets the
// size of the longest variable along it. Fails the input if these depend on a damaged object.
// It is called inside of the library.
tess_status tsi_hdf5_scales_apply(struct tsi_hdf5_scales *scales, hid_t dataset,
                                  struct tsi_entry *entry, struct tsi_error *error);

#endif
