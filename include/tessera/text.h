// SPDX-License-Identifier: Apache-2.0
//
// Variables of strings and of characters in NetCDF, HDF5 and Zarr.
//
//     tess_strings *names;
//     if (tess_dataset_strings(session, dataset, "station", &names) == TESS_OK) {
//         for (int64_t i = 0; i < tess_strings_count(names); i++) {
//             puts(names->items[i]);
//         }
//         tess_strings_free(names);
//     }
//
// Unlike arrays of numbers, text is read and written immediately and as a whole, by the calling
// process and outside its memory limit. A variable or a chunk may have 256 MiB, which includes 16
// bytes for each string, and a Zarr array may have 2²⁰ chunks. Larger ones fail with TESS_ELIMIT.
// Locations, names and other errors are as in store.h.

#ifndef TESSERA_TEXT_H
#define TESSERA_TEXT_H

#include "tessera/netcdf.h"
#include "tessera/series.h"

TESS_BEGIN

// How strings are stored. Bytes and characters are never converted: their encoding is the one that
// the variable's attribute `_Encoding` names, if any.
typedef enum tess_strings_kind {
    // Text in UTF-8: the strings of NetCDF-4, HDF5 and Zarr. With a width, Zarr stores that many
    // code points in UTF-32, like NumPy's "U".
    TESS_STRINGS_UNICODE,
    // Bytes. With a width, they are like NumPy's "S". A scalar `char` has this kind and width 1.
    TESS_STRINGS_BYTES,
    // NetCDF's `char` and NumPy's "S1". The variable has one more axis than the strings: the last
    // one, whose size is the width. The options `dimensions` and `chunks` include that axis.
    TESS_STRINGS_CHARACTERS,
} tess_strings_kind;

// An array of strings in memory. To describe your own, set `struct_bytes` to the size of the
// struct, and leave other fields zero for their defaults.
typedef struct tess_strings {
    size_t struct_bytes;
    tess_shape shape;
    const char *const *items; // in C order; each ends with a zero byte
    const size_t *lengths;    // in bytes, for strings that contain zeros; NULL: use strlen()
    tess_strings_kind kind;
    int64_t width; // to which zeros pad the stored strings; 0: any length, except for characters
} tess_strings;

#ifndef __cplusplus
// A pointer to strings with the given fields, such as
// `TESS_STRINGS(.shape = TESS_SHAPE(2), .items = names)`.
#define TESS_STRINGS(...) (&(tess_strings){.struct_bytes = sizeof(tess_strings), __VA_ARGS__})
#endif

// Returns true if the entry is a variable of strings or characters. Such an entry has a shape,
// dimensions and attributes, but also a `refusal`, because it is not a tess_array. Accepts NULL.
TESS_API bool tess_entry_has_strings(const tess_entry *entry);

// Reads the variable `name`, without the zeros that pad its strings. Elements that were never
// written have the fill value, and nothing is masked. The result has `lengths`, and stays valid
// after the dataset is closed.
//
// Fails with TESS_EDTYPE if the variable is not text. On failure, sets `*strings` to NULL.
TESS_NODISCARD TESS_API tess_status tess_dataset_strings(tess_session *session,
                                                         const tess_dataset *dataset,
                                                         const char *name, tess_strings **strings);

// Reads the variable `name` of all files like tess_dataset_strings(), and concatenates it along the
// time dimension. Characters whose last axis is time become bytes of width 1.
//
// Fails with TESS_ESHAPE if the files differ in the other dimensions. Fails with TESS_EINVAL if
// they differ in the kind, `_Encoding` or mask of the variable, in the coordinate of a dimension,
// or in the strings of a variable without the time dimension.
TESS_NODISCARD TESS_API tess_status tess_series_strings(tess_session *session,
                                                        const tess_series *series, const char *name,
                                                        tess_strings **strings);

// Frees the result of one of these two functions. Accepts NULL.
TESS_API void tess_strings_free(tess_strings *strings);

// Returns the number of strings, or 0 for NULL.
TESS_API int64_t tess_strings_count(const tess_strings *strings);

// Returns true if both have the same shape and the same bytes in each string, whatever their kinds
// and widths. Returns false if either is NULL.
TESS_API bool tess_strings_equal(const tess_strings *a, const tess_strings *b);

// Writes a new Zarr array like tess_store(). By default it has one chunk, and all chunks are always
// written. `fill_value` is a C string, and takes the place of `_FillValue`. In a list of `codecs`,
// write "bytes" for "vlen-utf8" and "vlen-bytes" in format 3, and omit them in format 2.
//
// Fails with TESS_EINVAL for regions, appends, `resume` and `time_type`, and with TESS_EDTYPE if a
// string does not fit its width or if Unicode text is not valid UTF-8.
TESS_NODISCARD TESS_API tess_status tess_store_strings(tess_session *session,
                                                       const tess_strings *strings,
                                                       const char *location, const char *name,
                                                       const tess_store_options *options);

// Adds a copy of `strings` as a variable, like tess_netcdf_add(). Unicode text gets the type
// `string`, and the other kinds get `char`. Bytes of any width but 1 get a further dimension, such
// as "string8", as in xarray. `fill_value` is a C string.
//
// Fails with TESS_EINVAL for a `dtype`, for packing, and for filters on the type `string`. Fails
// with TESS_EDTYPE if a string does not fit its width, or has a zero byte that would be lost.
TESS_API tess_status tess_netcdf_add_strings(tess_netcdf *file, const char *name,
                                             const tess_strings *strings,
                                             const tess_netcdf_options *options);

TESS_END

#define tess_dataset_strings(...) TESS_SITED_STATUS((tess_dataset_strings)(__VA_ARGS__))
#define tess_series_strings(...) TESS_SITED_STATUS((tess_series_strings)(__VA_ARGS__))
#define tess_store_strings(...) TESS_SITED_STATUS((tess_store_strings)(__VA_ARGS__))
#define tess_netcdf_add_strings(...) TESS_SITED_STATUS((tess_netcdf_add_strings)(__VA_ARGS__))

#endif
