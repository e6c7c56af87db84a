// SPDX-License-Identifier: Apache-2.0
//
// The header of a file of NetCDF-3. It is read and indexed once, and does not change afterwards.

#ifndef TSI_STORAGE_NETCDF_NETCDF3_H
#define TSI_STORAGE_NETCDF_NETCDF3_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

struct tsi_netcdf3;

// `*header` is freed after a failure too. Fails with TESS_EFORMAT, TESS_EIO and TESS_ENOMEM.
tess_status tsi_netcdf3_new(struct tsi_ranges *ranges, struct tsi_netcdf3 **header,
                            struct tsi_error *error);
void tsi_netcdf3_free(struct tsi_netcdf3 *header);

// As a tsi_entry_describe, for the file that the header is of.
tess_status tsi_netcdf3_describe(const struct tsi_netcdf3 *header, struct tsi_ranges *ranges,
                                 const char *name, struct tsi_entry *entry,
                                 struct tsi_error *error);

#endif
