// SPDX-License-Identifier: Apache-2.0
//
// The names of groups, dimensions, variables, types and attributes in a new NetCDF file.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_NAME_H
#define TSI_STORAGE_NETCDF_NETCDF4_NAME_H

#include "engine/base/error.h"
#include "engine/base/limits.h"

#define TSI_NETCDF4_NAME_MAX 255

// Fails with TESS_EINVAL unless NetCDF allows the name.
tess_status tsi_netcdf4_check_name(const char *name, struct tsi_error *error);

// Whether the NetCDF library computes or hides an attribute of this name, and refuses to store one.
bool tsi_netcdf4_is_virtual_attribute(const char *name);

// Writes a name or a path in Unicode's normalization form C. Fails with TESS_EINVAL if it is too
// long or is not UTF-8, and as tsi_library_load() does.
tess_status tsi_netcdf4_normalize(char out[TSI_PATH_MAX], const char *name,
                                  struct tsi_error *error);

#endif
