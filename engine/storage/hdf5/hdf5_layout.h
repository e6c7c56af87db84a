// SPDX-License-Identifier: Apache-2.0
//
// How tasks read a dataset of HDF5. A contiguous one is a flat array, which they read without the
// library. A chunked one is a layout whose codecs are its filters, if all are known here. Nothing
// in this file calls the library.

#ifndef TSI_STORAGE_HDF5_HDF5_LAYOUT_H
#define TSI_STORAGE_HDF5_HDF5_LAYOUT_H

#include "engine/storage/entry.h"

// The first step, for an entry whose dtype and shape are told. `file` is NULL on a server.
void tsi_hdf5_layout_begin(struct tsi_entry *entry, const struct tsi_disk_file *file);

// Sets the fill value from an element as it is stored.
void tsi_hdf5_layout_fill(struct tsi_entry *entry, const void *element, bool is_big_endian);

// One of these three follows. The last is for what only the library can read, and has no chunks.
void tsi_hdf5_layout_contiguous(struct tsi_entry *entry, const struct tsi_disk_file *file,
                                int64_t offset, bool is_big_endian);
void tsi_hdf5_layout_chunks(struct tsi_entry *entry, const int64_t *size, bool is_big_endian);
void tsi_hdf5_layout_pieces(struct tsi_entry *entry);

// Adds the filter with the registered `number`, whose first parameter is `first`. Returns false if
// only the library can undo it.
bool tsi_hdf5_layout_filter(struct tsi_entry *entry, int number, unsigned first);

// The last step. `needs_netcdf_fill` says that other variables have more records than this one, and
// that it has no fill value of its own.
void tsi_hdf5_layout_end(struct tsi_entry *entry, bool needs_netcdf_fill);

#endif
