// SPDX-License-Identifier: Apache-2.0
//
// Arrays whose elements lie in files as they are: raw and NPY files, stacks of them, variables of
// NetCDF-3 and contiguous ones of HDF5.

#ifndef TSI_STORAGE_FLAT_H
#define TSI_STORAGE_FLAT_H

#include "engine/storage/backend/objects.h"
#include "engine/storage/part.h"

// Of a task that reads them from a disk.
#define TSI_FLAT_WORKSPACE_BYTES ((size_t)256 << 10)

// Element i is at offset + Σ stride·i in the file.
struct tsi_flat_file {
    const char *path;
    struct tsi_file_state state;
    int64_t first; // the indices that it has along the axis of the stack
    int64_t count;
    int64_t offset;
    bool is_big_endian;
    int64_t stride[TESS_NDIM_MAX];
};

// In a recipe its files follow, in their order.
struct tsi_flat {
    tess_dtype dtype;
    tess_shape shape;
    int axis; // of the stack; −1 for one file that has all
    int64_t file_count;
    bool is_remote; // the one file is at `server`
    struct tsi_location server;
};

void tsi_flat_pass(struct tsi_recipe *recipe, struct tsi_flat *flat);
void tsi_flat_pass_file(struct tsi_recipe *recipe, int ndim, struct tsi_flat_file *file);

// What follows the files: the fingerprint of `file`, if it is the only one.
void tsi_flat_pass_end(struct tsi_recipe *recipe, const struct tsi_flat *flat,
                       struct tsi_flat_file *file);

// The order of axes, the slowest first, of C or of Fortran.
void tsi_flat_order(int ndim, bool is_fortran, int order[TESS_NDIM_MAX]);

// Whether `order` has each axis once.
bool tsi_flat_is_order(int ndim, const int *order);

// The strides of elements without gaps in that order. Returns their bytes, INT64_MAX if too many.
int64_t tsi_flat_strides(int ndim, const int64_t *size, const int *order, size_t item_bytes,
                         int64_t *stride);

// Sets the grain of an array of `shape` in `file` (engine/base/excerpt.h): gaps within so many
// elements are read rather than skipped. `server` is NULL for a file on a disk.
void tsi_flat_grain(const struct tsi_flat_file *file, const tess_shape *shape,
                    const struct tsi_location *server, int64_t *grain);

// Where the last element of an array of `size` ends in `file`; 0 if there is none.
uint64_t tsi_flat_end(const struct tsi_flat_file *file, int ndim, const int64_t *size,
                      size_t item_bytes);

// Reads `part` from the files on a disk that come next in `recipe`. Fails as tsi_disk_read() and
// tsi_disk_check() do, and with TESS_EPROTOCOL if they are not those of `flat`.
tess_status tsi_flat_read(const struct tsi_flat *flat, struct tsi_recipe *recipe,
                          struct tsi_access access, const struct tsi_part *part,
                          unsigned char *workspace, struct tsi_error *error);

// Reads `part` from one file that is open. The caller checks whether that has changed.
tess_status tsi_flat_read_open(const struct tsi_flat_file *flat, tess_dtype dtype,
                               const struct tsi_disk_file *file, const struct tsi_part *part,
                               unsigned char *workspace, struct tsi_error *error);

// The workspace of a task that reads them from a server, and what its requests take beside that.
#define TSI_FLAT_REMOTE_WORKSPACE_BYTES ((size_t)8 << 20)
uint64_t tsi_flat_request_bytes(const struct tsi_flat *flat);

// As tsi_flat_read(), from a server. Fails as tsi_objects_open() and tsi_ranges_get().
tess_status tsi_flat_fetch(const struct tsi_flat *flat, struct tsi_recipe *recipe,
                           const tess_task *task, const struct tsi_part *part,
                           unsigned char *workspace, struct tsi_error *error);

#endif
