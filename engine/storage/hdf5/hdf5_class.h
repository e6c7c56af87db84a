// SPDX-License-Identifier: Apache-2.0
//
// Registering a file driver with any version of the library.

#ifndef TSI_STORAGE_HDF5_HDF5_CLASS_H
#define TSI_STORAGE_HDF5_HDF5_CLASS_H

#include "engine/storage/hdf5/hdf5_library.h"

// In the range that the library leaves to drivers that are not registered with its makers.
enum { TSI_HDF5_CLASS_INPUT = 470, TSI_HDF5_CLASS_OUTPUT };

// The members of H5FD_class_t that all versions have, before and after those that later ones
// insert.
struct tsi_hdf5_class_start {
    const char *name;
    haddr_t address_max;
    H5F_close_degree_t degree;
    herr_t (*terminate)(void);
    void *unused_for_settings[10];
    H5FD_t *(*open)(const char *, unsigned, hid_t, haddr_t);
    herr_t (*close)(H5FD_t *);
    int (*compare)(const H5FD_t *, const H5FD_t *);
    herr_t (*query)(const H5FD_t *, unsigned long *);
    void *unused_for_allocation[3];
    haddr_t (*get_end)(const H5FD_t *, H5FD_mem_t);
    herr_t (*set_end)(H5FD_t *, H5FD_mem_t, haddr_t);
    haddr_t (*get_size)(const H5FD_t *, H5FD_mem_t);
    herr_t (*get_handle)(H5FD_t *, hid_t, void **);
    herr_t (*read)(H5FD_t *, H5FD_mem_t, hid_t, haddr_t, size_t, void *);
    herr_t (*write)(H5FD_t *, H5FD_mem_t, hid_t, haddr_t, size_t, const void *);
};

struct tsi_hdf5_class_end {
    void *unused_for_flushing;
    herr_t (*truncate)(H5FD_t *, hid_t, bool);
    herr_t (*lock)(H5FD_t *, bool);
    herr_t (*unlock)(H5FD_t *);
    void *unused[8]; // later functions and the map of free lists
};

hid_t tsi_hdf5_class_register(int number, const struct tsi_hdf5_class_start *start,
                              const struct tsi_hdf5_class_end *end);

#endif
