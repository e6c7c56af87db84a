// SPDX-License-Identifier: Apache-2.0
//
// The file driver through which the library reads every file. All functions are called inside of
// the library (tsi_hdf5_enter()).

#ifndef TSI_STORAGE_HDF5_HDF5_DRIVER_H
#define TSI_STORAGE_HDF5_HDF5_DRIVER_H

#include "engine/storage/hdf5/hdf5_library.h"

// Opens the file of the current input under `name`, beside which the library looks for other files.
// The handle holds no descriptor: it reads from whichever input of the same file is current.
tess_status tsi_hdf5_driver_open(const char *name, hid_t *file, struct tsi_error *error);

// Opens another local file. Returns a negative number after a failure.
hid_t tsi_hdf5_driver_open_other(const char *path);

// A number that changes when the program closes the library, and with it all handles.
unsigned tsi_hdf5_driver_generation(void);

// Whether the `count` values of variable length in an attribute or a dataset, with items of
// `item_bytes`, can be read safely. Otherwise the current input has the failure.
bool tsi_hdf5_driver_check_values(hid_t object, size_t count, size_t item_bytes);

// The same for the `count` strings that `space` selects in a dataset.
bool tsi_hdf5_driver_check_strings(hid_t dataset, hid_t space, size_t count);

#endif
