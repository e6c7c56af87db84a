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
    bool is_open; // the dataset is open and checked, and the following fields are set
    int64_t size[TESS_NDIM_MAX]; // NetCDF may take it for longer
    bool may_have_holes;         // its index was found to lack chunks, or is too long to be counted
    bool has_plain_edges;        // chunks that reach beyond the end are not filtered
};

// Where a chunk is stored. One without bytes is left to tsi_hdf5_read().
struct tsi_hdf5_address {
    uint64_t offset;
    uint32_t bytes;
    uint32_t skipped; // a bit for each filter that was not applied
};

// A chunk of which a task reads `part`.
struct tsi_hdf5_chunk {
    struct tsi_part part;
    int64_t place[TESS_NDIM_MAX];
    bool is_located;
    struct tsi_hdf5_address address;
    const unsigned char *fetched; // the stored bytes, if they came from a server
};

// Prepares to read from the file that `objects` has open, without calling the library. Fails as
// tsi_hdf5_lock_input(). Call tsi_hdf5_fini() after a failure too.
tess_status tsi_hdf5_init(struct tsi_hdf5_array *array, const struct tsi_layout *layout,
                          const struct tsi_objects *objects, struct tsi_error *error);
void tsi_hdf5_fini(struct tsi_hdf5_array *array);

// The next two are called inside the library (tsi_hdf5_enter()). They return TESS_RUNNING if blocks
// have to be fetched first.

// Opens the dataset, unless it is open. Fails with TESS_EFORMAT, and with TESS_EACCESS if its
// elements are in other files and not all are allowed.
tess_status tsi_hdf5_open(struct tsi_hdf5_array *array, struct tsi_error *error);

// Finds the address of a chunk of the open dataset. A failure does not affect later calls.
tess_status tsi_hdf5_locate(struct tsi_hdf5_array *array, struct tsi_hdf5_chunk *chunk,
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
