// SPDX-License-Identifier: Apache-2.0
//
// Collects the attributes of a new group or variable, and their types, from `like` and the options.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_MERGE_H
#define TSI_STORAGE_NETCDF_NETCDF4_MERGE_H

#include "engine/storage/netcdf/netcdf4_options.h"

// Adds `attributes`, a JSON object that was derived from `like`, with the types that they have
// there.
tess_status tsi_netcdf4_inherit(const struct tsi_netcdf4_object *object, const char *attributes,
                                const tess_entry *like, struct tsi_error *error);

// Zarr does not record the types of attributes. This gives the inherited ones that describe
// elements, such as `valid_range`, the variable's `dtype` if they have none and it holds them
// exactly.
tess_status tsi_netcdf4_infer_attribute_dtypes(const struct tsi_netcdf4_object *object,
                                               tess_dtype dtype, struct tsi_error *error);

// Adds the options `attributes` and `attribute_dtypes`.
tess_status tsi_netcdf4_merge_options(const struct tsi_netcdf4_object *object,
                                      const tess_netcdf_options *options, struct tsi_error *error);

// Refuses a dtype without an attribute. Call this last, because packing and masking add attributes.
tess_status tsi_netcdf4_check_attribute_dtypes(const struct tsi_netcdf4_object *object,
                                               const tess_netcdf_options *options,
                                               struct tsi_error *error);

#endif
