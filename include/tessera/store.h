// SPDX-License-Identifier: Apache-2.0
//
// Reading and writing arrays in Zarr, HDF5, NetCDF, NPY, NPZ and raw files.
//
// Zarr 2 and 3 stores may be in directories, in zip files or on servers. TIFF files and
// kerchunk's JSON references can only be read. These, and HDF5 and NetCDF files, may also be on
// servers. See docs/guide/stores.md for a guide.
//
//     tess_array *t = tess_open(session, "climate.nc", "temperature", NULL);
//     tess_store(tess_mean(t, TESS_AXIS(0)), "means.zarr", "temperature", NULL);
//
// A *location* is a path or an http, https, s3 or gs URL, and must refer to the same data on every
// worker. A *name* identifies an array or a group within it, such as "ocean/salt". NULL and the
// empty string name the root. For reading, the name may also be appended to the location, as in
// "climate.nc/temperature". Metadata is read immediately, and elements are read by the tasks that
// need them.
//
// Options may be NULL. Set `struct_bytes` to the size of the struct, and leave other fields zero
// for their defaults: `{.struct_bytes = sizeof options, …}`.
//
// The errors are:
//
// - TESS_EIO: something does not exist, or cannot be read or written.
// - TESS_EFORMAT: the data is corrupt or unfinished, or uses an unknown codec or field.
// - TESS_EDTYPE: the element type is not supported.
// - TESS_EACCESS: a server or a worker denies access.
// - TESS_EINVAL: the name is not in the store, or the options are invalid.

#ifndef TESSERA_STORE_H
#define TESSERA_STORE_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// Options for requests to a server.
typedef struct tess_server_options {
    bool anonymous;            // do not sign requests, even if keys are available
    bool forbidden_is_missing; // treat 403 as a missing object, for unlistable buckets
    // Attempts per request, up to 20. The default is AWS_MAX_ATTEMPTS for S3. Without that, a
    // request is repeated for a time that depends on the failure; see docs/reference/servers.md.
    int attempts;
    int timeout_ms; // time allowed without progress (default 30 s)
} tess_server_options;

// The endpoint and credentials for S3. Fields that are NULL are looked up as by the AWS command
// line: first in the environment (AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID and so on), then
// in the profile in the shared credentials and config files.
typedef struct tess_s3_options {
    const char *endpoint;
    const char *region;
    const char *access_key;
    const char *secret_key;
    const char *session_token;
} tess_s3_options;

// Options for reading a store.
typedef struct tess_open_options {
    size_t struct_bytes;
    // The chunks of the resulting array. If this has no axes, or where a step is TESS_AUTO_CHUNK,
    // the chunks follow those of the store.
    tess_chunks chunks;
    // Apply `_FillValue`, `missing_value`, `scale_factor`, `add_offset` and `_Unsigned`, as xarray
    // does. Entries then have the attributes of the decoded array.
    bool decode_cf;
    // Fail with TESS_EFORMAT for a missing Zarr chunk, instead of using the fill value.
    bool missing_is_error;
    tess_server_options server;
    // Overrides tess_s3_configure() for this store and its arrays. Cluster workers use their own
    // keys, and fail with TESS_EACCESS if their endpoint differs from the one given here.
    const tess_s3_options *s3;
    // Overrides AWS_PROFILE and any keys in the environment. Workers use their own profile.
    const char *s3_profile;
    // The most requests for this store that each process may have open at once. 0 sets no limit.
    int requests_max;
    // Lines of the form NAME=value that replace the environment variables for endpoints,
    // credentials, proxies and certificates. The default is a copy of this process's variables, so
    // later changes do not affect the store. Cluster workers use their own variables, except that
    // they too bypass proxies if there is the line no_proxy=*.
    const char *environment;
    // The zarr.json or .zarray of the array, to be used in place of the stored one. In format 2,
    // its member "attributes" stands for .zattrs. Tasks fail with TESS_EFORMAT if the store
    // contradicts it, or does not show whether a chunk is missing.
    const char *metadata;
    // Also read the elements that an unfinished write covers. They may be old, new or fill values.
    // Without this option, reading them fails with TESS_EFORMAT until they are written again.
    bool salvage;
} tess_open_options;

// Opens the array `name` at `location`. The format is detected from the contents.
TESS_API tess_array *tess_open(tess_session *session, const char *location, const char *name,
                               const tess_open_options *options);

// Opens the raw binary file `path` as an array whose elements start at byte `offset`. `order` lists
// the axes in the file's storage order, slowest first. NULL means C order.
TESS_API tess_array *tess_open_raw(tess_session *session, const char *path, tess_dtype dtype,
                                   tess_shape shape, int64_t offset, bool big_endian,
                                   const int *order, tess_chunks chunks);

// Opens NPY files of the same dtype as one array. They are concatenated along `axis`, or stacked
// along a new axis at that position if `new_axis` is true. Any number of files forms a single
// operation in the plan. Fails with TESS_ESHAPE or TESS_EDTYPE if the files do not match each
// other, and with TESS_EAXIS for an axis out of range.
//
// The paths may instead be locations of TIFF images, such as "https://host/a.tif/overview_1".
// Consecutive ones with the same tiles and compression form one operation.
TESS_API tess_array *tess_open_stack(tess_session *session, const char *const *paths, int64_t count,
                                     int axis, bool new_axis, tess_chunks chunks);

// An open store, whose consolidated metadata is fetched once for all of its arrays. A dataset does
// not belong to a session, keeps no file open, and may be used by several threads. Its arrays stay
// valid after it is closed.
typedef struct tess_dataset tess_dataset;

// The metadata of an array or a group. Later releases may append fields.
typedef struct tess_entry {
    const char *format;     // "zarr2", "zarr3", "hdf5", "netcdf3", "npy", "npz", "tiff"
    const char *attributes; // a JSON object, with NaN and Infinity written as in Python
    bool is_group;
    const char *const *members; // sorted names of a group's members
    int64_t member_count;
    const char *refusal; // why the array cannot be read, or NULL; if set, the rest may be zero
    tess_dtype dtype;
    const char *time_type; // such as "datetime64[ns]" for times read as int64, or NULL
    tess_shape shape;
    // The stored chunk shape; no axes if the array is not chunked. In a rectilinear grid, this and
    // `shards` are the largest ones; see tess_entry_edges().
    tess_shape chunks;
    tess_shape shards;
    const char *dimensions[TESS_NDIM_MAX]; // axis names; NULL for an unnamed axis
    uint32_t unlimited;                    // bit mask of the unlimited axes
    const void *fill_value;                // one element, or NULL
    // A JSON object with the dtypes of the numeric HDF5 and NetCDF attributes, such as
    // {"scale_factor": "float32"}. An attribute that cannot be read maps to null.
    const char *attribute_dtypes;
    const char *const *ordered_members; // in creation order if that is recorded, else sorted
    // The level of the HDF5 deflate filter, or 0 if it is not used.
    int deflate_level;
    bool has_shuffle;    // whether the HDF5 shuffle filter is used
    bool has_fletcher32; // whether the HDF5 Fletcher-32 checksum is used
    // Whether the `refusal` is for a feature that Tessera lacks, rather than for damage.
    bool is_unsupported;
    // A JSON object with the stored attributes that `decode_cf` has applied or converted. The
    // applied ones are absent from `attributes`, where `valid_range`, `valid_min` and `valid_max`
    // are decoded like the elements.
    const char *encoding;
} tess_entry;

// Opens the store at `location` as a dataset. The `chunks` option is ignored. On failure, sets
// `*dataset` to NULL, and tess_session_error() returns the message.
TESS_NODISCARD TESS_API tess_status tess_dataset_open(tess_session *session, const char *location,
                                                      const tess_open_options *options,
                                                      tess_dataset **dataset);

// Closes a dataset. Accepts NULL.
TESS_API void tess_dataset_close(tess_dataset *dataset);

// Reads the metadata of the array or group `name` into a new entry. The members of a group on a
// server come from consolidated metadata or from listing the bucket. If neither is available, the
// entry has no members and its `refusal` is set.
TESS_NODISCARD TESS_API tess_status tess_dataset_describe(tess_session *session,
                                                          const tess_dataset *dataset,
                                                          const char *name, tess_entry **entry);

// Frees an entry. Accepts NULL.
TESS_API void tess_entry_free(tess_entry *entry);

// Returns a message if the array or group has a write that was interrupted or is still running, and
// otherwise NULL. The entry owns the message. Accepts NULL. See the option `salvage`.
TESS_API const char *tess_entry_unfinished(const tess_entry *entry);

// Returns the number of sizes that a rectilinear Zarr grid lists for `axis`, and writes the first
// `capacity` of them to `sizes`, which may be NULL. They are the sizes of the shards if there are
// any, and otherwise of the chunks. They may add up to more than the size of the axis. Returns 0 if
// the axis is regular, negative or out of range. Accepts NULL.
TESS_API int64_t tess_entry_edges(const tess_entry *entry, int axis, int64_t *sizes,
                                  int64_t capacity);

// Returns the name of attribute `index` in the order of the store, or NULL if `index` is past the
// last attribute.
//
// This and the other attribute functions accept NULL and do not use a session. The strings that
// they return are UTF-8 and are owned by the entry. An attribute that `decode_cf` has applied is
// not listed, but the other functions still find it by its name.
TESS_API const char *tess_entry_attribute_name(const tess_entry *entry, int64_t index);

// Returns the number of values in an attribute: 1 for a number or a string, or the total number of
// items in a list, which is flattened in C order. Returns −1 if there is no such attribute.
TESS_API int64_t tess_entry_attribute_count(const tess_entry *entry, const char *name);

// Returns value `index` of an attribute, or NULL if it does not exist or is not a string.
TESS_API const char *tess_entry_attribute_text(const tess_entry *entry, const char *name,
                                               int64_t index);

// Writes the `count` numbers of an attribute to `out`, converted to the real type `dtype`. The
// `_FillValue` of a Zarr array is found wherever xarray stored it.
//
// Fails with TESS_EINVAL if there is no such attribute, and with TESS_ESHAPE if it has a different
// number of values. Fails with TESS_EDTYPE if a value is not a number, or if `dtype` is an integer
// type that cannot represent it exactly. On failure, `out` is unchanged.
TESS_NODISCARD TESS_API tess_status tess_entry_attribute_numbers(const tess_entry *entry,
                                                                 const char *name, tess_dtype dtype,
                                                                 void *out, int64_t count);

// Opens the array `name` of a dataset, as tess_open() does.
TESS_API tess_array *tess_dataset_array(tess_session *session, const tess_dataset *dataset,
                                        const char *name, tess_chunks chunks);

// The raw bytes of an object in a store.
typedef struct tess_object {
    const void *data;
    size_t bytes;
    int64_t file_bytes; // size of the whole HDF5 or NetCDF file; 0 for Zarr
} tess_object;

// Reads the object `key`, such as "station/c/0", from a Zarr store in a directory, in a zip file or
// on a server. This lets a program decode data that Tessera does not support.
//
// If `bytes` is −1, reads the whole object, up to 2 GiB. Otherwise reads `bytes` bytes starting at
// `offset`, or the last `bytes` bytes if `offset` is −1. An HDF5 or NetCDF file is a single object
// with an empty key, and ranges are clipped at its end. Sets `*object` to NULL if there is no such
// key or the call fails.
TESS_NODISCARD TESS_API tess_status tess_dataset_read(tess_session *session,
                                                      const tess_dataset *dataset, const char *key,
                                                      int64_t offset, int64_t bytes,
                                                      tess_object **object);

// Frees an object. Accepts NULL.
TESS_API void tess_object_free(tess_object *object);

// How tess_store() treats an existing array of the same name.
typedef enum tess_store_mode {
    TESS_STORE_CREATE,  // the array must not exist
    TESS_STORE_REPLACE, // replace the array if it exists
    TESS_STORE_REGION,  // overwrite the region that begins at `start`
    TESS_STORE_APPEND,  // extend the array along `axis`
} tess_store_mode;

// Options for writing an array. The fields from `format` to `nested_keys` describe a new array.
typedef struct tess_store_options {
    size_t struct_bytes;
    tess_store_mode mode;
    int64_t start[TESS_NDIM_MAX]; // position of the region for TESS_STORE_REGION
    int axis;                     // axis for TESS_STORE_APPEND
    bool durable;                 // flush each object to disk, to survive a crash of the machine
    bool keep_fill;               // also write chunks that contain only the fill value
    tess_server_options server;

    int format; // Zarr version, 2 or 3; 0: that of the store, or else 3
    // The stored chunk shape. If it has no axes, the largest chunk of the array is used.
    // TESS_AUTO_CHUNK makes the same choice as zarr-python.
    //
    // A list of sizes (see tess_chunks_list()) makes the grid rectilinear, which requires format 3.
    // The sizes must add up to at least the size of the axis, and an append beyond them adds one
    // more. If there are shards, only they may have lists.
    tess_chunks chunks;
    tess_chunks shards; // multiples of the chunks; no axes: no sharding
    // "zstd" (the default), "blosc", "gzip", "zlib", "lz4", "bz2", "lzma" or "none". It may also be
    // a JSON list: the `codecs` of format 3, or for format 2, the filters followed by the
    // compressor or null.
    const char *codecs;
    int level;              // level of a compressor given by name; 0: its default
    const void *fill_value; // one element; NULL: 0, or xarray's default if `dimensions` is set
    // A JSON object. When writing into an existing array, these are added to its attributes. If
    // `dimensions` is set, `_FillValue` is encoded as xarray expects and is the default fill value.
    const char *attributes;
    const char *const *dimensions; // a name for each axis
    bool nested_keys;              // format 2: name chunks "0/1" instead of "0.1"

    const tess_s3_options *s3; // as in tess_open_options

    // The time type that an int64 array represents, such as "datetime64[ns]" or "timedelta64[15m]",
    // or NULL. A new array gets this type, and an existing array must already have it.
    const char *time_type;

    const char *s3_profile; // as in tess_open_options

    // The metadata of the array that `x` was read from, or NULL. A new array inherits its
    // attributes, dimension names and fill value, so that xarray sees the same variable. The
    // `attributes` option adds to them, and `dimensions` and `fill_value` override them.
    //
    // If the dataset was opened with `decode_cf`, the attributes that were applied are omitted.
    // Otherwise, if there are such attributes, `x` must still have the stored dtype. The call fails
    // with TESS_ESHAPE if `x` has different axes and `dimensions` is NULL.
    const tess_entry *like;

    // Make the write resumable, and continue an earlier run of it. See below.
    bool resume;
    // Any text, which becomes part of the fingerprint of a resumable write. It is required if `x`
    // uses a user-defined function, and must change whenever the code of that function does, or
    // data that it reads by itself.
    const char *resume_key;

    int requests_max;        // as in tess_open_options
    const char *environment; // as in tess_open_options
} tess_store_options;

// Computes `x` and writes it as Zarr. A path that ends in ".zip" is written as a zip file. Missing
// parent groups of `name` are created, and consolidated metadata is kept up to date. Each stored
// chunk or shard is written by one task, regardless of the chunks of `x`. Objects are written
// atomically, and the metadata is written last. A path that ends like a file of another format,
// such as ".h5" or ".nc", causes a warning.
//
// Fails with TESS_EINVAL rather than delete a file that is not part of the array being replaced,
// and with TESS_EIO while another writer is appending to the array. Writing into an existing array
// fails with TESS_EDTYPE if its dtype cannot hold that of `x`, and with TESS_ESHAPE if `x` does not
// fit. Also fails as tess_compute() does.
//
// With the option `resume`, a write that fails or is killed keeps the chunks that it has stored,
// and the same call then computes only the missing ones. Once the write has finished, the same call
// does nothing, in any mode, unless its result has changed. It is the same if it has the same
// options and the same tess_store_fingerprint(). The call fails with TESS_EINVAL, and changes
// nothing, if a different unfinished write has some of the same elements. It also fails so for a
// zip file, for a server that is not a bucket, and if `x` reads the array that is written. While
// another run of the write is in progress in a directory, it fails with TESS_EIO; in a bucket, the
// older run fails instead.
TESS_NODISCARD TESS_API tess_status tess_store(tess_array *x, const char *location,
                                               const char *name, const tess_store_options *options);

// Finds a number that is the same in every process for the same expression, chunks, sources and
// release of Tessera. `key` is as the option `resume_key`, and may be NULL. Arrays in memory and
// persisted arrays are identified by their elements, files by their sizes and times, and objects on
// a server by their ETags.
//
// Fails with TESS_EINVAL if a key is required, or if the state of a source of more than 64 MiB
// cannot be known. Also fails as tess_compute() does.
TESS_NODISCARD TESS_API tess_status tess_store_fingerprint(tess_array *x, const char *key,
                                                           uint64_t *fingerprint);

// A write that was started by tess_store_begin().
typedef struct tess_storing tess_storing;

// Begins a tess_store() in separate steps, so that several arrays can be written in one computation
// or in the background. Returns an array that writes the chunks when it is computed. Its value is a
// single uint64, the number of bytes stored. If the result is a failed array, `*storing` is NULL.
//
// The workers of a cluster can write the chunks until `*storing` is committed or freed. After a
// failed computation, free it before you write to the same array again.
TESS_API tess_array *tess_store_begin(tess_array *x, const char *location, const char *name,
                                      const tess_store_options *options, tess_storing **storing);

// Completes a write by storing the metadata. Call it after the array from tess_store_begin() has
// been computed successfully. An array that replaces another on a server is first copied into
// place. If that is interrupted, the array is missing until the next write to it completes the
// copy.
TESS_NODISCARD TESS_API tess_status tess_store_commit(tess_session *session, tess_storing *storing);

// Frees `storing`, and deletes a new array that was not committed, unless the write is resumable.
// Accepts NULL.
TESS_API void tess_storing_free(tess_storing *storing);

// Returns true if computing `arrays` would read the file or store at `location`, or one below it.
// Persisted arrays read nothing, and reads by user-defined functions are not detected.
TESS_API bool tess_store_is_source(tess_array *const *arrays, int count, const char *location);

// Calls `visit` with the location of each Zarr array that computing `x` would read, possibly more
// than once. It finds the same reads as tess_store_is_source(). `visit` must not use the session.
//
// Fails with TESS_EINVAL for a NULL argument, with TESS_ENOMEM, or with the status of a failed
// array.
TESS_NODISCARD TESS_API tess_status tess_store_visit_sources(
    tess_array *x, void (*visit)(void *context, const char *location), void *context);

// Like tess_store_visit_sources(), but for all sources whose tasks may accept new values. These are
// Zarr arrays, and NetCDF variables that survive an append, whose location is their first file.
TESS_NODISCARD TESS_API tess_status tess_store_visit_changeable(
    tess_array *x, void (*visit)(void *context, const char *location), void *context);

// A stored chunk, shard or NetCDF file, as tess_store_visit_versions() reports it.
typedef struct tess_chunk_version {
    int64_t source;   // the index of its array's location
    uint64_t id;      // a hash of that location and of its key, or of a file's path and size
    uint64_t version; // changes when it is written; 0 if it is missing
} tess_chunk_version;

// Calls `visit` once for each chunk, shard or NetCDF file that computing `arrays` would read from
// the sources at `locations`, which are spelled as by tess_store_visit_changeable(). A version
// comes from the inode, size and time of a file, or from the ETag or date of an object, which takes
// one request. Zip files are left out, and so are stores that cannot be read. `visit` must not use
// the session.
//
// Fails like tess_visit_tasks(), and with TESS_ECANCELLED.
TESS_NODISCARD TESS_API tess_status tess_store_visit_versions(
    tess_array *const *arrays, int count, const char *const *locations, int location_count,
    void (*visit)(void *context, const tess_chunk_version *chunk), void *context);

// Creates a Zarr group if it does not exist, and sets the `attributes` given in the options, if
// any.
TESS_NODISCARD TESS_API tess_status tess_store_group(tess_session *session, const char *location,
                                                     const char *name,
                                                     const tess_store_options *options);

// Consolidates the metadata of everything below a Zarr group into that group. On a server, this
// requires a bucket that can be listed. A store that tess_store() created on a server is already
// consolidated.
TESS_NODISCARD TESS_API tess_status tess_consolidate(tess_session *session, const char *location);

// Consolidates like tess_consolidate(), with `durable` and the fields for servers of the
// options.
TESS_NODISCARD TESS_API tess_status tess_consolidate_with(tess_session *session,
                                                          const char *location,
                                                          const tess_store_options *options);

// Returns true if the last failure of `session` came from opening a store, or from beginning to
// write one, that needs a feature or a library which Tessera lacks. Another library may then
// succeed. Returns false for damage, for denied access and for the failures of tasks.
TESS_API bool tess_store_is_unsupported(const tess_session *session);

// Sets the S3 options that this process uses for locations below `prefix`, such as "s3://bucket".
// NULL options remove the setting. Nothing is sent to a cluster: workers use their own environment.
// Fails with TESS_EINVAL for a different URL scheme, or if only one of the two keys is given.
TESS_API tess_status tess_s3_configure(const char *prefix, const tess_s3_options *options);

TESS_END

#define tess_open(...) TESS_SITED_ARRAY((tess_open)(__VA_ARGS__))
#define tess_open_raw(...) TESS_SITED_ARRAY((tess_open_raw)(__VA_ARGS__))
#define tess_open_stack(...)                                                                       \
    TESS_SITED_ARRAY((tess_open_stack)(TESS_ARGS_6(_, _, _, AXIS, _, _, __VA_ARGS__)))
#define tess_dataset_open(...) TESS_SITED_STATUS((tess_dataset_open)(__VA_ARGS__))
#define tess_dataset_describe(...) TESS_SITED_STATUS((tess_dataset_describe)(__VA_ARGS__))
#define tess_entry_edges(...) tess_entry_edges(TESS_ARGS_AXIS_SECOND(4, __VA_ARGS__))
#define tess_dataset_read(...) TESS_SITED_STATUS((tess_dataset_read)(__VA_ARGS__))
#define tess_dataset_array(...) TESS_SITED_ARRAY((tess_dataset_array)(__VA_ARGS__))
#define tess_store(...) TESS_SITED_STATUS((tess_store)(__VA_ARGS__))
#define tess_store_fingerprint(...) TESS_SITED_STATUS((tess_store_fingerprint)(__VA_ARGS__))
#define tess_store_begin(...) TESS_SITED_ARRAY((tess_store_begin)(__VA_ARGS__))
#define tess_store_commit(...) TESS_SITED_STATUS((tess_store_commit)(__VA_ARGS__))
#define tess_store_group(...) TESS_SITED_STATUS((tess_store_group)(__VA_ARGS__))
#define tess_consolidate(...) TESS_SITED_STATUS((tess_consolidate)(__VA_ARGS__))
#define tess_consolidate_with(...) TESS_SITED_STATUS((tess_consolidate_with)(__VA_ARGS__))

#endif
