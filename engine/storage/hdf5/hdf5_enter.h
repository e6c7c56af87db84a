// SPDX-License-Identifier: Apache-2.0
//
// Taking turns in libhdf5 (hdf5_library.c), for code that does not have the library's headers.

#ifndef TSI_STORAGE_HDF5_HDF5_ENTER_H
#define TSI_STORAGE_HDF5_HDF5_ENTER_H

#include "engine/base/error.h"

struct tsi_hdf5_input;

// The library is called only between these two. `input` may be NULL if no file is read. Fails as
// tsi_library_load() and tsi_hdf5_lock_input(); it is not left then.
tess_status tsi_hdf5_enter(struct tsi_hdf5_input *input, struct tsi_error *error);

// Returns the failure of the input if it has one, and else `status`.
tess_status tsi_hdf5_leave(tess_status status, struct tsi_error *error);

#endif
