// SPDX-License-Identifier: Apache-2.0
//
// Filling the variables of an HDF5 or NetCDF-4 file that another library has defined.
//
// These are the steps behind tess_netcdf_save(), for bindings to other languages. The file is
// changed in place, and no other library may have it open meanwhile.

#ifndef TESSERA_FILLING_H
#define TESSERA_FILLING_H

#include "tessera/compute.h"
#include "tessera/store.h"

TESS_BEGIN

// A file that is open for writing. It does not belong to a session.
typedef struct tess_filling tess_filling;

// The destination of the chunks of one array. It belongs to its file.
typedef struct tess_sink tess_sink;

// Opens the existing file `path`. On failure, sets `*filling` to NULL.
TESS_NODISCARD TESS_API tess_status tess_filling_open(tess_session *session, const char *path,
                                                      tess_filling **filling);

// Prepares to write `x` into the variable `name`, and extends its unlimited axes. Returns the array
// to compute into `*sink`. Add all variables before computing any.
//
// The variable must be unwritten, have the shape and dtype of `x`, and use no filters but zlib,
// shuffle and Fletcher-32. Otherwise the call fails, and tess_store_is_unsupported() returns true.
TESS_API tess_array *tess_filling_add(tess_filling *filling, const char *name, tess_array *x,
                                      tess_sink **sink);

// Starts a computation like tess_submit(), except that array i goes to `sinks[i]` if that is not
// NULL. Its buffer must then be NULL.
TESS_API tess_future *tess_submit_into(tess_array *const *arrays, void *const *outs,
                                       const size_t *bytes, tess_sink *const *sinks, int count);

// Completes and closes the file. Call it after all its arrays have been computed successfully.
TESS_NODISCARD TESS_API tess_status tess_filling_commit(tess_session *session,
                                                        tess_filling *filling);

// Closes the file if it is still open, and frees it. No computation may be using its sinks. Accepts
// NULL.
TESS_API void tess_filling_free(tess_filling *filling);

// Receives a range of bytes of a file. It must not call Tessera.
typedef void tess_extent_visit(void *context, uint64_t offset, uint64_t bytes);

// Calls `visit` for ranges of a local HDF5 or NetCDF file that hold nothing but elements of the
// variable `name`. A copy that is made in order to add other variables does not need these bytes.
// For NetCDF-3, the ranges are in the order of the elements.
//
// The ranges may be incomplete. There are none for other formats, for variables that only HDF5 can
// decode, and for very small chunks or records. Fails as tess_dataset_describe().
TESS_NODISCARD TESS_API tess_status tess_dataset_visit_extents(tess_session *session,
                                                               const tess_dataset *dataset,
                                                               const char *name,
                                                               tess_extent_visit *visit,
                                                               void *context);

TESS_END

#define tess_dataset_visit_extents(...) TESS_SITED_STATUS((tess_dataset_visit_extents)(__VA_ARGS__))
#define tess_filling_open(...) TESS_SITED_STATUS((tess_filling_open)(__VA_ARGS__))
#define tess_filling_add(...) TESS_SITED_ARRAY((tess_filling_add)(__VA_ARGS__))
#define tess_submit_into(...) TESS_SITED(tess_future, (tess_submit_into)(__VA_ARGS__))
#define tess_filling_commit(...) TESS_SITED_STATUS((tess_filling_commit)(__VA_ARGS__))

#endif
