// SPDX-License-Identifier: Apache-2.0
//
// The description of a NetCDF-4 file: its schema, and the arrays of its variables.

#ifndef TSI_OPS_IO_NETCDF_H
#define TSI_OPS_IO_NETCDF_H

#include "engine/ops/io/store.h"
#include "engine/storage/netcdf/netcdf4.h"

struct tsi_netcdf_array {
    tess_array *x;
    const char *path; // of its variable
};

struct tess_netcdf {
    tess_session *session;
    struct tsi_netcdf4 schema;
    TSI_VEC(struct tsi_netcdf_array) arrays; // of the variables of numbers
    struct tsi_error failure;
};

// Returns the first failure of `file`, which may be NULL, and makes it the session's last.
tess_status tsi_netcdf_status(const tess_netcdf *file);

// Keeps a failure that the session has been told of.
tess_status tsi_netcdf_remember(tess_netcdf *file, tess_status status);

// Adds a variable like tess_netcdf_add(). `x` has the elements of `options->like`, which are kept
// as they are.
tess_status tsi_netcdf_add_copy(tess_netcdf *file, const char *name, tess_array *x,
                                const tess_netcdf_options *options);

// Opens a file of tsi_netcdf4_create() like tess_filling_open(). Of filling.c.
tess_status tsi_netcdf_open_filling(tess_session *session, const char *path,
                                    tess_filling **filling);

// Logs a warning for each variable of the complete file `path` that has values outside the valid
// range that it has inherited. Of netcdf_range.c.
tess_status tsi_netcdf_check_ranges(const tess_netcdf *file, const char *path);

#endif
