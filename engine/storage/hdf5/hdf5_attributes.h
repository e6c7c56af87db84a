// SPDX-License-Identifier: Apache-2.0
//
// The attributes of objects of HDF5. All are called inside of the library (tsi_hdf5_enter()).

#ifndef TSI_STORAGE_HDF5_HDF5_ATTRIBUTES_H
#define TSI_STORAGE_HDF5_HDF5_ATTRIBUTES_H

#include "engine/storage/entry.h"
#include "engine/storage/hdf5/hdf5_library.h"

// NetCDF puts this before the name of a variable that has a dimension's name and is not its scale.
#define TSI_HDF5_NO_SCALE "_nc4_non_coord_"
// The NAME of a scale that is only a dimension begins with this.
#define TSI_HDF5_BARE_DIMENSION "This is a netCDF dimension but not a netCDF variable"

// The elements of an attribute in memory.
struct tsi_hdf5_values {
    hid_t attribute;
    hid_t type;
    hid_t space;
    bool is_converted; // `type` is the caller's
    bool is_read;
    size_t count; // 0 if there is no such attribute, or it cannot be read
    void *data;
};

// Reads an attribute as `type`, which it takes over; 0: as it is stored.
struct tsi_hdf5_values tsi_hdf5_read_values(hid_t object, const char *name, hid_t type);
void tsi_hdf5_drop_values(const struct tsi_hdf5_values *values);

// JSON's null if there is none, or it is neither numbers nor text; NULL when memory is out.
json_t *tsi_hdf5_value_of(hid_t object, const char *name, tess_dtype *dtype);

// Gives the entry those that are numbers or text, but for NetCDF's own bookkeeping.
tess_status tsi_hdf5_attributes(hid_t object, struct tsi_entry *entry, struct tsi_error *error);

// Whether an attribute of this name is such bookkeeping. It does not call the library.
bool tsi_hdf5_is_reserved(const char *name, bool is_of_scale);

// Whether it only stands for a dimension of NetCDF that has no variable.
bool tsi_hdf5_is_bare_dimension(hid_t object);

bool tsi_hdf5_is_scale(hid_t object);

// Gives the entry the labels of `type`, if that is an enumeration. Fails with TESS_ENOMEM.
tess_status tsi_hdf5_labels(hid_t type, struct tsi_entry *entry, struct tsi_error *error);

#endif
