// SPDX-License-Identifier: Apache-2.0
//
// The description of a NetCDF-4 file: its schema, and the arrays of its variables.

#ifndef TSI_OPS_IO_NETCDF_H
#define TSI_OPS_IO_NETCDF_H

#include "engine/ops/io/store.h"
#include "engine/storage/netcdf/netcdf4.h"

struct tess_netcdf {
    tess_session *session;
    struct tsi_netcdf4 schema;
    TSI_VEC(tess_array *) arrays; // one for each variable, unless there is a failure
    struct tsi_error failure;
};

// Returns the first failure of `file`, which may be NULL, and makes it the session's last.
tess_status tsi_netcdf_status(const tess_netcdf *file);

// Returns the elements of a copy of `entry`, which describes `name` in `source`. A grid mapping of
// type `char` only carries attributes, and becomes a scalar zero.
tess_array *tsi_netcdf_elements(tess_session *session, const tess_dataset *source, const char *name,
                                const tess_entry *entry);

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
