// SPDX-License-Identifier: Apache-2.0
//
// Datasets of strings and characters in HDF5.

#ifndef TSI_STORAGE_HDF5_HDF5_STRINGS_H
#define TSI_STORAGE_HDF5_HDF5_STRINGS_H

#include "engine/storage/hdf5/hdf5_library.h"

// Sets the string type of an entry that has its shape. As in the NetCDF library, elements of one
// byte are characters, and all others are Unicode text.
void tsi_hdf5_strings_describe(struct tsi_entry *entry, size_t item_bytes);

// Reads the strings into the details, or replaces the refusal by the reason why that fails. It is
// called inside the library.
void tsi_hdf5_strings_read(hid_t dataset, struct tsi_entry *entry);

#endif
