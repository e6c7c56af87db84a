// SPDX-License-Identifier: Apache-2.0
//
// Writing NetCDF-4 files. To read them, see store.h.
//
// Describe the file first, and then save it. All variables are computed together:
//
//     tess_netcdf *file = tess_netcdf_new(session);
//     tess_netcdf_add(file, "mean", mean, TESS_NETCDF(.dimensions = "lat,lon"));
//     tess_netcdf_copy_coordinates(file, input);
//     tess_status status = tess_netcdf_save(file, "mean.nc");
//     tess_netcdf_free(file);
//
// A description remembers its first failure, and all later calls return it. It is therefore enough
// to check tess_netcdf_save(). tess_session_error() returns the message.

#ifndef TESSERA_NETCDF_H
#define TESSERA_NETCDF_H

#include "tessera/series.h"
#include "tessera/store.h"

TESS_BEGIN

// The description of a NetCDF-4 file.
typedef struct tess_netcdf tess_netcdf;

// The metadata and the storage of a variable. Set `struct_bytes` to the size of the struct, and
// leave other fields zero for their defaults.
typedef struct tess_netcdf_options {
    size_t struct_bytes;
    // A name for each axis, separated by commas, such as "time,lat,lon". The default is the name in
    // `like`, or else "dim_AXIS_SIZE".
    const char *dimensions;
    // The dimensions that are unlimited, in the same form. The default is those of `like`. In
    // NetCDF, an empty dimension is always unlimited.
    const char *unlimited;
    // A JSON object of strings, numbers and lists of either. Other values are stored as JSON text,
    // except that null removes an attribute of `like` or the default `_FillValue`. NaN is stored as
    // the `_FillValue` or `missing_value` given here. No other attribute changes the elements.
    const char *attributes;
    // A JSON object with the dtypes of numeric attributes, such as {"height": "float32"}. The
    // default is int64 or float64, but the stored dtype for `_FillValue` and `missing_value`.
    const char *attribute_dtypes;
    // An array whose attributes and dimensions are inherited, as in tess_store_options. Many
    // readers mask values outside `valid_range`, `valid_min` and `valid_max`, so remove these if
    // they do not hold for the new array. tess_netcdf_save() warns of values outside them.
    const tess_entry *like;

    // The stored dtype. The default is that of the array. Floats are rounded to the nearest integer
    // if this is an integer type. Booleans are stored as int8, with the attribute that xarray uses.
    tess_dtype dtype;
    // Packing: (x − `add_offset`) / `scale_factor` is stored, and each of the two that is not zero
    // becomes an attribute. The valid range of `like` is then not inherited.
    double scale_factor;
    double add_offset;
    // One element of the stored dtype, which replaces NaN and becomes `_FillValue`. The default for
    // an array of floats is NaN, or NetCDF's default fill value if it is stored as integers. It
    // must be a mask of `like` if that has any and was opened without `decode_cf`.
    const void *fill_value;

    // The stored chunk shape, which need not match the chunks of the array. If it has no axes, the
    // variable is contiguous unless a filter or an unlimited dimension needs chunks. Automatic
    // chunks are those of the array, divided until they have at most 4 MiB.
    tess_chunks chunks;
    int deflate_level; // zlib compression from 1 to 9; 0: none
    bool no_shuffle;   // do not shuffle the bytes before compressing them
    bool fletcher32;   // add a checksum to each chunk
} tess_netcdf_options;

#ifndef __cplusplus
// A pointer to options with the given fields, such as `TESS_NETCDF(.deflate_level = 1)`.
#define TESS_NETCDF(...)                                                                           \
    (&(tess_netcdf_options){.struct_bytes = sizeof(tess_netcdf_options), __VA_ARGS__})
#endif

// Returns an empty description, which must be freed before `session` is closed. Returns NULL if
// memory is out or `session` is NULL. The other calls then fail with TESS_EINVAL.
TESS_API tess_netcdf *tess_netcdf_new(tess_session *session);

// Frees a description. Accepts NULL.
TESS_API void tess_netcdf_free(tess_netcdf *file);

// Adds `x` as the variable `name`, which may include groups, as in "ocean/salt". A variable that
// has the name of its only dimension is the coordinate of that dimension. The description keeps
// what it needs of `x` and of the options, which may be NULL. All names are normalized to NFC.
//
// Fails with TESS_EINVAL for invalid options and for a name that is invalid or taken, with
// TESS_ESHAPE if a dimension already has another size, and with TESS_EDTYPE for complex numbers and
// 16-bit floats, which NetCDF lacks.
TESS_API tess_status tess_netcdf_add(tess_netcdf *file, const char *name, tess_array *x,
                                     const tess_netcdf_options *options);

// Adds attributes to the group `name`, and creates it if necessary. NULL names the root, which has
// the global attributes. Only `attributes`, `attribute_dtypes` and `like` apply to a group. An
// attribute replaces an earlier one of the same name, also in tess_netcdf_copy().
TESS_API tess_status tess_netcdf_group(tess_netcdf *file, const char *name,
                                       const tess_netcdf_options *options);

// Adds the array `name` of a dataset as it is stored there, with its attributes, packing, chunks
// and zlib compression. Of a group, only the attributes are copied, so a NULL name copies the
// global attributes. Text is read immediately, as by tess_dataset_strings(). The dataset may be
// closed afterwards.
TESS_API tess_status tess_netcdf_copy(tess_netcdf *file, const tess_dataset *dataset,
                                      const char *name);

// Copies the arrays of a dataset that the variables added so far refer to: by a dimension, or by
// the attributes `coordinates`, `bounds`, `climatology` and `grid_mapping`. They are looked up in
// the variable's group and the enclosing ones. Names that the file already has, or that the dataset
// lacks, are skipped.
TESS_API tess_status tess_netcdf_copy_coordinates(tess_netcdf *file, const tess_dataset *dataset);

// Copies coordinates like tess_netcdf_copy_coordinates(), from the earliest file of a series. Those
// that have the time dimension, such as the bounds of time, are concatenated from all files, and
// lose their `actual_range` and valid range. Fails as tess_series_array() and
// tess_series_strings() do.
TESS_API tess_status tess_netcdf_join_coordinates(tess_netcdf *file, const tess_series *series);

// Computes all variables and writes them to the local file `path`. Tasks compress the chunks, and
// this process writes them, so workers need no access to the file. The bytes of the file do not
// depend on the number of workers.
//
// The file is written under a hidden name in the same directory, and replaces an existing file only
// when it is complete, as in tess_save_npy(). The call does not wait for the disk, and may be
// repeated after a failure.
//
// Fails with TESS_EINVAL if a variable is computed from `path`, with TESS_EDTYPE if a value does
// not fit its stored type or would become the fill value, and as tess_compute() does.
TESS_NODISCARD TESS_API tess_status tess_netcdf_save(tess_netcdf *file, const char *path);

TESS_END

#define tess_netcdf_add(...) TESS_SITED_STATUS((tess_netcdf_add)(__VA_ARGS__))
#define tess_netcdf_group(...) TESS_SITED_STATUS((tess_netcdf_group)(__VA_ARGS__))
#define tess_netcdf_copy(...) TESS_SITED_STATUS((tess_netcdf_copy)(__VA_ARGS__))
#define tess_netcdf_copy_coordinates(...)                                                          \
    TESS_SITED_STATUS((tess_netcdf_copy_coordinates)(__VA_ARGS__))
#define tess_netcdf_join_coordinates(...)                                                          \
    TESS_SITED_STATUS((tess_netcdf_join_coordinates)(__VA_ARGS__))
#define tess_netcdf_save(...) TESS_SITED_STATUS((tess_netcdf_save)(__VA_ARGS__))

#endif
