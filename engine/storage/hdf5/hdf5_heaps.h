// SPDX-License-Identifier: Apache-2.0
//
// The part of hdf5_check.h that the check of object headers builds on.

#ifndef TSI_STORAGE_HDF5_HDF5_HEAPS_H
#define TSI_STORAGE_HDF5_HDF5_HEAPS_H

#include "engine/storage/hdf5/hdf5_check.h"
#include "engine/storage/hdf5/hdf5_messages.h"

// Addresses count from the base of the file.
struct tsi_hdf5_piece {
    uint64_t address;
    uint64_t bytes;
};

// Fails with TESS_EFORMAT, and names the structure.
tess_status tsi_hdf5_damaged(const struct tsi_hdf5_check *check, const char *what,
                             uint64_t address);

// Reads bytes of the file to `*data`, which the caller frees, after a failure too.
tess_status tsi_hdf5_load(const struct tsi_hdf5_check *check, uint64_t address, uint64_t bytes,
                          unsigned char **data);

// Fails with TESS_ENOMEM.
tess_status tsi_hdf5_note(const struct tsi_hdf5_check *check, struct tsi_map *map, uint64_t key,
                          uint64_t value);

// Checks a local heap, and finds where its data is.
tess_status tsi_hdf5_check_local_heap(const struct tsi_hdf5_check *check, uint64_t address,
                                      struct tsi_hdf5_piece *data);

// Checks the object of a global heap that lists the sources of a virtual dataset.
tess_status tsi_hdf5_check_mappings(struct tsi_hdf5_check *check, uint64_t address, uint64_t index);

#endif
