// SPDX-License-Identifier: Apache-2.0
//
// How a new NetCDF-4 variable marks missing values.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_MASK_H
#define TSI_STORAGE_NETCDF_NETCDF4_MASK_H

#include "engine/storage/netcdf/cf.h"
#include "engine/storage/netcdf/netcdf4_options.h"

// The values other than NaN that mark missing elements, as bits of the stored dtype.
struct tsi_netcdf4_mask {
    int count;
    bool has_fill; // the first is `_FillValue`; all others are of `missing_value`
    uint64_t values[TSI_CF_MASKS_MAX + 1];
};

// Completes and returns the mask that comes from an undecoded `like`. `object` has only the
// inherited attributes. `given` is the dtype of the array, and `dtype` that of the variable.
struct tsi_netcdf4_mask tsi_netcdf4_inherit_mask(const struct tsi_netcdf4_object *object,
                                                 tess_dtype given, tess_dtype dtype,
                                                 const tess_netcdf_options *options);

// Refuses a conversion that would change the meaning of undecoded elements. They must keep their
// values to match their masks, and their width for `_Unsigned`.
tess_status tsi_netcdf4_check_conversion(const tess_netcdf_options *options, tess_dtype given,
                                         const struct tsi_netcdf4_conversion *conversion,
                                         struct tsi_error *error);

// Chooses the fill value, whether it replaces NaN, and whether it is written as `_FillValue`.
tess_status tsi_netcdf4_set_fill(const struct tsi_netcdf4_object *object, tess_dtype given,
                                 const tess_netcdf_options *options,
                                 const struct tsi_netcdf4_mask *stored,
                                 struct tsi_netcdf4_conversion *conversion,
                                 struct tsi_error *error);

#endif
