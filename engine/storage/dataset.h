// SPDX-License-Identifier: Apache-2.0
//
// A store of any format, to be read.

#ifndef TSI_STORAGE_DATASET_H
#define TSI_STORAGE_DATASET_H

#include "engine/storage/zarr/zarr.h"

struct tess_dataset {
    char path[TSI_PATH_MAX];
    char given[TSI_PATH_MAX];  // of a file: absolute, but with its links
    char inner[TSI_PATH_MAX];  // the name that followed a file in the location
    char folder[TSI_PATH_MAX]; // of a zip file that has the store in one
    struct tsi_location location;
    uint64_t opened; // tsi_shared_fs_now() before its path was resolved
    // At most one of the next three is set; with none it is Zarr.
    tsi_entry_describe *describe;
    struct tsi_netcdf3 *netcdf3;
    struct tsi_hdf5_catalog *hdf5;
    struct tsi_zarr_node root;         // of Zarr on a server, or the array whose metadata was given
    struct tsi_references *references; // of Zarr that kerchunk describes
    bool decodes_cf;
    bool missing_is_error;
    bool salvages;
    bool has_no_records; // its user has just looked for them, which saves requests to a server
};

// Finds out what is at `location`. The dataset is all zero before, and is closed after a failure
// too.
tess_status tsi_dataset_open(struct tess_dataset *dataset, const char *location,
                             const tess_open_options *options, struct tsi_error *error);

// Whether it is a file of NetCDF-3 or of HDF5.
bool tsi_dataset_is_netcdf(const struct tess_dataset *dataset);

// `*entry` is freed after a failure too. Its layout and file are good as long as the dataset is.
tess_status tsi_dataset_describe(const struct tess_dataset *dataset, const char *name,
                                 struct tsi_entry **entry, struct tsi_error *error);

// The same, but the entry also gets its `details`.
tess_status tsi_dataset_inspect(const struct tess_dataset *dataset, const char *name,
                                struct tsi_entry **entry, struct tsi_error *error);

// Like tsi_dataset_describe(), for a caller that only wants to know where the elements are.
tess_status tsi_dataset_find_elements(const struct tess_dataset *dataset, const char *name,
                                      struct tsi_entry **entry, struct tsi_error *error);

// `name`, which may be NULL, without slashes at its ends or doubled. Fails with TESS_EINVAL for
// "..".
tess_status tsi_dataset_name(char out[TSI_PATH_MAX], const char *name, struct tsi_error *error);

// The fields for servers that tess_open_options and tess_store_options have in common.
struct tsi_dataset_server {
    tess_server_options options;
    int requests_max;
    struct tsi_bucket_options given;
};

#define TSI_DATASET_SERVER(all)                                                                    \
    ((struct tsi_dataset_server){                                                                  \
        (all)->server, (all)->requests_max, {(all)->s3, (all)->s3_profile, (all)->environment}})

// Resolves the options for the address `url` into `location`. Fails with TESS_EINVAL, and as
// tsi_bucket_choose().
tess_status tsi_dataset_set_server(struct tsi_location *location, const char *url,
                                   struct tsi_dataset_server server, struct tsi_error *error);

// The location of what the user calls `text`, with its path in `path`: of a server, or else of a
// directory, by an absolute path, whether it is there or not.
tess_status tsi_dataset_locate(struct tsi_location *location, char path[TSI_PATH_MAX],
                               const char *text, struct tsi_dataset_server server,
                               struct tsi_error *error);

#endif
