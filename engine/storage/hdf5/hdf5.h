// SPDX-License-Identifier: Apache-2.0
//
// The chunks of a dataset of HDF5, for a task. The library is held only to find where they are, and
// for those that it has to decode itself.

#ifndef TSI_STORAGE_HDF5_HDF5_H
#define TSI_STORAGE_HDF5_HDF5_H

#include "engine/storage/hdf5/hdf5_library.h"

// What the library takes for an open file, with its cache of metadata.
#define TSI_HDF5_FILE_BYTES ((size_t)3 << 20)

// It must not be moved while it is open.
struct tsi_hdf5_array {
    const struct tsi_layout *layout;
    struct tsi_ranges ranges;
    struct tsi_hdf5_input input;
    hid_t file; // not above 0: none
    hid_t dataset;
    int64_t size[TESS_NDIM_MAX]; // NetCDF may take it for longer
    bool may_have_holes;         // its index was found to lack chunks, or is too long to be counted
    bool has_plain_edges;        // chunks that reach beyond the end are not filtered
};

// Opens the dataset in the file that `objects` has open. It is closed after a failure too. Fails
// with TESS_EFORMAT, with TESS_EACCESS if its elements are in other files and not all are allowed,
// and as tsi_ranges_fetch().
tess_status tsi_hdf5_open(struct tsi_hdf5_array *array, const struct tsi_layout *layout,
                          const struct tsi_objects *objects, struct tsi_error *error);
void tsi_hdf5_close(struct tsi_hdf5_array *array);

// Finds where the chunk at `place` is stored; a bit of `*skipped` is a filter that it lacks. If the
// extent has no bytes, the chunk is left to tsi_hdf5_read(). Returns TESS_RUNNING if blocks have to
// be fetched first.
tess_status tsi_hdf5_locate(struct tsi_hdf5_array *array, const int64_t *place,
                            struct tsi_layout_extent *extent, uint32_t *skipped,
                            struct tsi_error *error);

// The codecs that have to be undone in such a chunk.
tess_status tsi_hdf5_codecs(const struct tsi_layout *layout, uint32_t skipped,
                            struct tsi_codecs *codecs, struct tsi_error *error);

// Has the library decode the chunk at `place` to `out`.
tess_status tsi_hdf5_read(struct tsi_hdf5_array *array, const int64_t *place, unsigned char *out,
                          struct tsi_error *error);

// Fails with TESS_EFORMAT if the array is virtual, and a source of `part` is there but cannot be
// opened. Of hdf5_virtual.c.
tess_status tsi_hdf5_check_sources(struct tsi_hdf5_array *array, const struct tsi_part *part,
                                   struct tsi_error *error);

#endif
