// SPDX-License-Identifier: Apache-2.0
//
// The names of the links of a group and of the attributes of an object. All functions are called
// inside of the library (tsi_hdf5_enter()).

#ifndef TSI_STORAGE_HDF5_HDF5_NAMES_H
#define TSI_STORAGE_HDF5_HDF5_NAMES_H

#include "engine/storage/hdf5/hdf5_library.h"

struct tsi_hdf5_name {
    const char *text;
    int64_t order;    // of creation; −1 if that is not kept
    uint64_t address; // of what a hard link leads to; else 0
};

// Sorted by the order of creation, or else by name. It begins as all zero.
struct tsi_hdf5_names {
    struct tsi_arena arena;
    TSI_VEC(struct tsi_hdf5_name) list;
    bool lacks_memory;
};

// Both fail as tsi_hdf5_fail(), and with TESS_ENOMEM. The names are finished after a failure too.
tess_status tsi_hdf5_names_of_links(hid_t group, struct tsi_hdf5_names *names,
                                    struct tsi_error *error);
tess_status tsi_hdf5_names_of_attributes(hid_t object, struct tsi_hdf5_names *names,
                                         struct tsi_error *error);
void tsi_hdf5_names_fini(struct tsi_hdf5_names *names);

#endif
