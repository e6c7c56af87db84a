// SPDX-License-Identifier: Apache-2.0
//
// Arrays in stores: Zarr 2 and 3 in directories, zip files and on servers; HDF5 and NetCDF, also
// on servers; NPY, NPZ and raw files. docs/stores.md is the manual.
//
//     tess_array *t = tess_open(session, "climate.nc", "temperature", NULL);
//     tess_store(tess_mean(t, TESS_AXIS(0)), "means.zarr", "temperature", NULL);
//
// A *location* is a path, or an address of http, https, s3 or gs; it must mean the same to every
// worker. A *name* is that of an array or a group in it, such as "ocean/salt"; NULL and "" are its
// root. To be read, a name may also follow the location: "climate.nc/temperature". Metadata is read
// at once, elements by the tasks that need them.
//
// All fail with TESS_EIO if something is not there or cannot be read or written, TESS_EFORMAT if it
// is damaged or has a codec or field that is not known, TESS_EDTYPE if elements have no dtype here,
// TESS_EACCESS if a server or a worker forbids it, and TESS_EINVAL for a name that is not in the
// store and for options that cannot be. Options may be NULL. All zero are their defaults, but for
// `struct_bytes`, which is the size of the struct: `{.struct_bytes = sizeof options, …}`.

#ifndef TESSERA_STORE_H
#define TESSERA_STORE_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// How a server is asked.
typedef struct tess_server_options {
    bool anonymous;            // do not sign, although there are keys
    bool forbidden_is_missing; // for buckets that may not be listed: 403 means "no such object"
    int attempts;              // of one request, up to 20; 0: 5
    int timeout_ms;            // without progress; 0: 30 s
} tess_server_options;

// What is NULL is found as the AWS command line finds it: in the environment (AWS_ENDPOINT_URL,
// AWS_REGION, AWS_ACCESS_KEY_ID and so on), and then in the profile of the shared credentials and
// config files.
typedef struct tess_s3_options {
    const char *endpoint;
    const char *region;
    const char *access_key;
    const char *secret_key;
    const char *session_token;
} tess_s3_options;

// How a store is read.
typedef struct tess_open_options {
    size_t struct_bytes;
    // Of the array. Without axes, and where they are TESS_AUTO_CHUNK, they follow the store's.
    tess_chunks chunks;
    // Heed _FillValue, missing_value, scale_factor, add_offset and _Unsigned, as xarray does.
    bool decode_cf;
    // A chunk of Zarr that is not there is TESS_EFORMAT instead of the fill value.
    bool missing_is_error;
    tess_server_options server;
    // For this store and its arrays only, in place of tess_s3_configure(). Workers of a cluster use
    // their own keys, and fail with TESS_EACCESS if their endpoint is not the one given here.
    const tess_s3_options *s3;
    // In place of AWS_PROFILE, and of keys in the environment. Workers use their own profile.
    const char *s3_profile;
} tess_open_options;

// The array `name` at `location`, whose format is told by what is there.
TESS_API tess_array *tess_open(tess_session *session, const char *location, const char *name,
                               const tess_open_options *options);

// The elements in the file `path` from byte `offset` on. `order` lists the axes as the file has
// them, the slowest first; NULL is C order.
TESS_API tess_array *tess_open_raw(tess_session *session, const char *path, tess_dtype dtype,
                                   tess_shape shape, int64_t offset, bool big_endian,
                                   const int *order, tess_chunks chunks);

// NPY files of one dtype, joined along their `axis`, or stacked along a new one there. Any number
// of them are one operation of a plan. Fails with TESS_ESHAPE and TESS_EDTYPE if they do not fit
// each other, and with TESS_EAXIS.
TESS_API tess_array *tess_open_stack(tess_session *session, const char *const *paths, int64_t count,
                                     int axis, bool new_axis, tess_chunks chunks);

// A store that is open, so that its consolidated metadata is fetched once for all of its arrays. It
// belongs to no session, holds no file, and may be used by several threads. Arrays outlive it.
typedef struct tess_dataset tess_dataset;

// What a store says of an array or a group. Later releases append fields.
typedef struct tess_entry {
    const char *format;     // "zarr2", "zarr3", "hdf5", "netcdf3", "npy", "npz"
    const char *attributes; // an object of JSON, with NaN and Infinity as Python writes them
    bool is_group;
    const char *const *members; // of a group, sorted
    int64_t member_count;
    const char *refusal; // why an array cannot be read, or NULL; the rest may then be zero
    tess_dtype dtype;
    const char *time_type; // such as "datetime64[ns]", of what is read as int64; or NULL
    tess_shape shape;
    tess_shape chunks; // as they are stored; no axes where there are none
    tess_shape shards;
    const char *dimensions[TESS_NDIM_MAX]; // NULL for one without a name
    uint32_t unlimited;                    // axes, one bit each
    const void *fill_value;                // one element, or NULL
    // An object of JSON with the dtypes of the numeric attributes of HDF5 and NetCDF, such as
    // {"scale_factor": "float32"}, and with null for each attribute that cannot be read.
    const char *attribute_dtypes;
    const char *const *ordered_members; // as they were made, where the format knows; else sorted
    // Filters of HDF5.
    int deflate_level; // 0: none
    bool has_shuffle;
    bool has_fletcher32;
} tess_entry;

// `*dataset` is NULL after a failure, whose message is the session's. Of the options, `chunks` is
// not looked at. Close accepts NULL.
TESS_NODISCARD TESS_API tess_status tess_dataset_open(tess_session *session, const char *location,
                                                      const tess_open_options *options,
                                                      tess_dataset **dataset);
TESS_API void tess_dataset_close(tess_dataset *dataset);

// Describes `name`. Members of a group on a server are known from consolidated metadata, or from a
// listing of its bucket; without either the group has none, and a `refusal`. Free accepts NULL.
TESS_NODISCARD TESS_API tess_status tess_dataset_describe(tess_session *session,
                                                          const tess_dataset *dataset,
                                                          const char *name, tess_entry **entry);
TESS_API void tess_entry_free(tess_entry *entry);

// The attributes of an array or a group, by name. Texts are UTF-8, and belong to the entry. None of
// these touches a session, and all accept NULL.

// The name of attribute `index`, in the order of the store; NULL after the last.
TESS_API const char *tess_entry_attribute_name(const tess_entry *entry, int64_t index);

// How many values an attribute has: 1 for a number or a text, and for lists their number in C
// order. −1 if there is no such attribute.
TESS_API int64_t tess_entry_attribute_count(const tess_entry *entry, const char *name);

// Value `index` of an attribute; NULL if there is none, or if it is no text.
TESS_API const char *tess_entry_attribute_text(const tess_entry *entry, const char *name,
                                               int64_t index);

// Writes the `count` numbers of an attribute to `out`, as elements of a real `dtype`. The
// _FillValue of Zarr is found wherever xarray has put it. Fails with TESS_EINVAL if there is no
// such attribute, TESS_ESHAPE if it has another count, and TESS_EDTYPE if a value is no number or
// no integer that an integer `dtype` holds. `out` is then as it was.
TESS_NODISCARD TESS_API tess_status tess_entry_attribute_numbers(const tess_entry *entry,
                                                                 const char *name, tess_dtype dtype,
                                                                 void *out, int64_t count);

// As tess_open().
TESS_API tess_array *tess_dataset_array(tess_session *session, const tess_dataset *dataset,
                                        const char *name, tess_chunks chunks);

// The bytes of an object of a store, as they are stored.
typedef struct tess_object {
    const void *data;
    size_t bytes;
    int64_t file_bytes; // of the whole file of HDF5 or NetCDF; 0 for Zarr
} tess_object;

// Reads the object `key`, such as "station/c/0", of a Zarr store in a directory, in a zip file or
// on a server. This lets a program decode what Tessera cannot. With `bytes` of −1 it reads all of
// the object, up to 2 GiB; otherwise so many from `offset` on, or the last ones if that is −1.
// A file of HDF5 or NetCDF is one object with the key "", whose ranges stop at its end.
// `*object` is NULL if there is no such key, and after a failure. Free accepts NULL.
TESS_NODISCARD TESS_API tess_status tess_dataset_read(tess_session *session,
                                                      const tess_dataset *dataset, const char *key,
                                                      int64_t offset, int64_t bytes,
                                                      tess_object **object);
TESS_API void tess_object_free(tess_object *object);

// What becomes of an array that has the name already.
typedef enum tess_store_mode {
    TESS_STORE_CREATE,  // there must be none
    TESS_STORE_REPLACE, // it goes, if there is one
    TESS_STORE_REGION,  // its elements from `start` on are written
    TESS_STORE_APPEND,  // it grows along `axis`
} tess_store_mode;

// How an array is written. The fields from `format` to `nested_keys` describe a new one.
typedef struct tess_store_options {
    size_t struct_bytes;
    tess_store_mode mode;
    int64_t start[TESS_NDIM_MAX];
    int axis;
    bool durable;   // wait for the disk with each object, against a machine that stops
    bool keep_fill; // also write chunks that have nothing but the fill value
    tess_server_options server;

    int format;         // 2 or 3; 0: that of the store, or 3
    tess_chunks chunks; // no axes: the array's largest; TESS_AUTO_CHUNK: as zarr-python chooses
    tess_chunks shards; // multiples of the chunks; no axes: none
    // "zstd" (NULL), "blosc", "gzip", "zlib", "lz4", "bz2", "lzma" or "none"; or a list in JSON:
    // the `codecs` of format 3, or the filters of format 2 and then its compressor or null.
    const char *codecs;
    int level;              // of a compressor by its name; 0: the usual one
    const void *fill_value; // one element; NULL: 0, or with `dimensions` what xarray takes
    // An object of JSON. An array that is written into gets them in addition to its own. With
    // `dimensions`, _FillValue is encoded as xarray reads it, and is the default fill value.
    const char *attributes;
    const char *const *dimensions; // a name for each axis
    bool nested_keys;              // format 2: chunks are named "0/1" instead of "0.1"

    const tess_s3_options *s3; // as in tess_open_options

    // What an array of int64 counts, such as "datetime64[ns]" or "timedelta64[15m]"; or NULL. A new
    // array gets that type, and one that is written into must have it.
    const char *time_type;

    const char *s3_profile; // as in tess_open_options

    // The description of the array that `x` was read from, or NULL. A new array gets its
    // attributes, dimension names and fill value, so that xarray sees the same variable. If that
    // dataset has `decode_cf`, the attributes that were applied are left out; otherwise `x` must
    // still have the stored dtype if there are any. `attributes` are added to these, and
    // `dimensions` and `fill_value` replace them. Fails with TESS_ESHAPE if `x` has other axes and
    // there are no `dimensions`.
    const tess_entry *like;
} tess_store_options;

// Computes `x` and writes it as Zarr; a path that ends in ".zip" is a zip file. Groups on the way
// to `name` are made, and consolidated metadata is kept true. One task writes each chunk or shard
// of the store, however `x` is cut. Objects appear whole, and metadata comes last. It fails with
// TESS_EINVAL rather than delete a file that is no part of the array it replaces, and with TESS_EIO
// while another writer appends to the array.
//
// To be written into an array, `x` has a dtype that this holds, and fits: else TESS_EDTYPE,
// TESS_ESHAPE. Also fails as tess_compute() does.
TESS_NODISCARD TESS_API tess_status tess_store(tess_array *x, const char *location,
                                               const char *name, const tess_store_options *options);

// A tess_store() that is under way.
typedef struct tess_storing tess_storing;

// tess_store() in steps, to write several arrays in one compute, or in the background. The chunks
// are written by computing the array that is returned: one uint64, the number of stored bytes. If
// it is a failed one, `*storing` is NULL.
TESS_API tess_array *tess_store_begin(tess_array *x, const char *location, const char *name,
                                      const tess_store_options *options, tess_storing **storing);

// After that compute has succeeded: writes the metadata. An array that replaces another on a server
// is first copied into place, by another compute.
TESS_NODISCARD TESS_API tess_status tess_store_commit(tess_session *session, tess_storing *storing);

// Frees `storing`, and removes a new array that was not committed. Accepts NULL.
TESS_API void tess_storing_free(tess_storing *storing);

// Whether a compute of the arrays reads the file or the store at `location`, or one below it.
// Persisted arrays read nothing, and what your own functions on chunks read is not known.
TESS_API bool tess_store_is_source(tess_array *const *arrays, int count, const char *location);

// Makes a group of Zarr if it is not there, and gives it the options' `attributes` if there are
// any.
TESS_NODISCARD TESS_API tess_status tess_store_group(tess_session *session, const char *location,
                                                     const char *name,
                                                     const tess_store_options *options);

// Gathers the metadata of all that is below a group of Zarr in that group. Of servers, only buckets
// can be listed for that; a store that tess_store() began there is consolidated anyway.
TESS_NODISCARD TESS_API tess_status tess_consolidate(tess_session *session, const char *location);

// Says how this process reaches what is below `prefix`, such as "s3://bucket"; NULL takes that
// back. Nothing of it is sent to a cluster: workers go by their own environment. Fails with
// TESS_EINVAL for another scheme, and for one key without the other.
TESS_API tess_status tess_s3_configure(const char *prefix, const tess_s3_options *options);

TESS_END

#define tess_open(...) TESS_SITED_ARRAY((tess_open)(__VA_ARGS__))
#define tess_open_raw(...) TESS_SITED_ARRAY((tess_open_raw)(__VA_ARGS__))
#define tess_open_stack(...)                                                                       \
    TESS_SITED_ARRAY((tess_open_stack)(TESS_ARGS_6(_, _, _, AXIS, _, _, __VA_ARGS__)))
#define tess_dataset_open(...) TESS_SITED_STATUS((tess_dataset_open)(__VA_ARGS__))
#define tess_dataset_describe(...) TESS_SITED_STATUS((tess_dataset_describe)(__VA_ARGS__))
#define tess_dataset_read(...) TESS_SITED_STATUS((tess_dataset_read)(__VA_ARGS__))
#define tess_dataset_array(...) TESS_SITED_ARRAY((tess_dataset_array)(__VA_ARGS__))
#define tess_store(...) TESS_SITED_STATUS((tess_store)(__VA_ARGS__))
#define tess_store_begin(...) TESS_SITED_ARRAY((tess_store_begin)(__VA_ARGS__))
#define tess_store_commit(...) TESS_SITED_STATUS((tess_store_commit)(__VA_ARGS__))
#define tess_store_group(...) TESS_SITED_STATUS((tess_store_group)(__VA_ARGS__))
#define tess_consolidate(...) TESS_SITED_STATUS((tess_consolidate)(__VA_ARGS__))

#endif
