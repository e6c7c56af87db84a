// SPDX-License-Identifier: Apache-2.0
//
// From the public options to the schema of a NetCDF-4 file.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_OPTIONS_H
#define TSI_STORAGE_NETCDF_NETCDF4_OPTIONS_H

#include "engine/storage/netcdf/netcdf4.h"
#include "engine/storage/zarr/zarr.h"
#include "tessera/netcdf.h"

// How the elements of an array become those of its variable.
struct tsi_netcdf4_conversion {
    tess_dtype dtype;
    bool is_copy; // the array has the very elements of `like`
    bool is_packed;
    bool replaces_nan;
    uint64_t fill[2];
};

tess_status tsi_netcdf4_define_group(struct tsi_netcdf4 *schema, const char *path,
                                     const tess_netcdf_options *options, struct tsi_error *error);

// Adds a variable for the array that `draft` describes, and completes `conversion`, of which only
// `is_copy` is set.
tess_status tsi_netcdf4_define_variable(struct tsi_netcdf4 *schema, const char *path,
                                        const struct tsi_zarr_draft *draft,
                                        const tess_netcdf_options *options,
                                        struct tsi_netcdf4_conversion *conversion,
                                        struct tsi_error *error);

// Gives the last variable, which has its dtype, its dimensions, chunks and filters.
tess_status tsi_netcdf4_define_axes(struct tsi_netcdf4 *schema, tess_shape shape,
                                    const tess_netcdf_options *options, struct tsi_error *error);

// Adds a variable with a copy of checked strings. Of netcdf4_strings.c.
tess_status tsi_netcdf4_define_strings(struct tsi_netcdf4 *schema, const char *path,
                                       tess_strings strings, const tess_netcdf_options *options,
                                       struct tsi_error *error);

// Whether NetCDF can filter the copy of an entry. It cannot for the type `string`.
bool tsi_netcdf4_takes_filters(const tess_entry *entry);

// The options that keep the metadata, the chunks and the filters of an entry.
tess_netcdf_options tsi_netcdf4_options_like(const tess_entry *entry);

#endif
