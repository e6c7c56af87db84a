// SPDX-License-Identifier: Apache-2.0
//
// Writing the elements of existing HDF5 datasets. All functions are called inside the library
// (tsi_hdf5_enter()). Handles are its hid_t.

#ifndef TSI_STORAGE_HDF5_HDF5_WRITE_H
#define TSI_STORAGE_HDF5_HDF5_WRITE_H

#include "engine/storage/hdf5/hdf5_block.h"
#include "engine/storage/hdf5/hdf5_enter.h"

// Fails with TESS_EIO if `result`, of the library's last call, is negative, or a write has failed.
tess_status tsi_hdf5_write_check(int64_t result, struct tsi_error *error);

// The library's own little-endian type, or −1 if NetCDF does not have `dtype`.
int64_t tsi_hdf5_write_type(tess_dtype dtype);

tess_status tsi_hdf5_write_open(const char *path, int64_t *file, struct tsi_error *error);

// Closes the file and all its datasets, also if it fails.
tess_status tsi_hdf5_write_close(int64_t file, struct tsi_error *error);

// Opens the dataset `name` for an array of `shape`, and completes `coding`, which has its dtype.
// Enumerations and quantized variables are refused unless the array `is_final`, because the library
// that defined them would check or round their elements.
tess_status tsi_hdf5_write_prepare(int64_t file, const char *name, const tess_shape *shape,
                                   bool is_final, int64_t *dataset, struct tsi_hdf5_coding *coding,
                                   struct tsi_error *error);

// Gives a dataset without chunks, which is not empty, its place in the file. Unless it `fills` that
// with the fill value, elements that are never written are undefined.
tess_status tsi_hdf5_write_allocate(int64_t dataset, const tess_shape *shape, tess_dtype dtype,
                                    bool fills, struct tsi_error *error);

// Writes elements of a dataset without chunks.
tess_status tsi_hdf5_write_box(int64_t dataset, const tess_box *box, struct tsi_error *error);

// Appends the encoded chunks of a block to the file.
tess_status tsi_hdf5_write_chunks(int64_t dataset, int ndim, struct tsi_span chunks,
                                  struct tsi_error *error);

#endif
