// SPDX-License-Identifier: Apache-2.0
//
// The file driver through which the library writes. It opens only files that exist, and does not
// truncate them. All functions are called inside the library (tsi_hdf5_enter()).

#ifndef TSI_STORAGE_HDF5_HDF5_OUTPUT_H
#define TSI_STORAGE_HDF5_HDF5_OUTPUT_H

#include "engine/storage/hdf5/hdf5_library.h"

// New access properties with this driver. Closing such a file closes all its objects.
hid_t tsi_hdf5_output_access(void);

// Returns the errno of a system call that has failed since the last call, or 0. Call it before
// leaving the library, which does not know of failed writes.
int tsi_hdf5_output_take_failure(void);

// While this is set, writes of elements to a dataset without chunks are dropped.
void tsi_hdf5_output_skip_elements(bool skips);

#endif
