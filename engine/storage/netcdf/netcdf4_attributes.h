// SPDX-License-Identifier: Apache-2.0
//
// Writing the attributes of NetCDF-4. All functions are called inside the library
// (tsi_hdf5_enter()), and do nothing if `error` already has a failure.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_ATTRIBUTES_H
#define TSI_STORAGE_NETCDF_NETCDF4_ATTRIBUTES_H

#include "engine/storage/hdf5/hdf5_library.h"
#include "engine/storage/hdf5/hdf5_write.h"
#include "engine/storage/netcdf/netcdf4.h"

// The count of an attribute without axes.
#define TSI_NETCDF4_SCALAR SIZE_MAX

// Returns a new handle of the type `string`.
hid_t tsi_netcdf4_string_type(void);

void tsi_netcdf4_put(hid_t holder, const char *name, hid_t type, size_t count, const void *values,
                     struct tsi_error *error);

void tsi_netcdf4_put_chars(hid_t holder, const char *name, const char *text, size_t bytes,
                           struct tsi_error *error);

// Writes all attributes of `object`. Unless `enumeration` is 0, it is the type of `_FillValue`.
void tsi_netcdf4_put_all(hid_t holder, const struct tsi_netcdf4_object *object, hid_t enumeration,
                         struct tsi_error *error);

#endif
