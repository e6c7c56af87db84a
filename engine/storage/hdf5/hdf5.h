// SPDX-License-Identifier: Apache-2.0
//
// The chunks of a dataset of HDF5, for a task. The library is held only while it reads their bytes.

#ifndef TSI_STORAGE_HDF5_HDF5_H
#define TSI_STORAGE_HDF5_HDF5_H

#include "engine/storage/entry.h"

// What is kept of a file between descriptions of its members. Several threads may use it. Of
// hdf5_entry.c, as the next two.
struct tsi_hdf5_catalog *tsi_hdf5_catalog_new(void);
void tsi_hdf5_catalog_free(struct tsi_hdf5_catalog *catalog);

// As a tsi_entry_describe.
tess_status tsi_hdf5_describe(struct tsi_hdf5_catalog *catalog, const struct tsi_objects *objects,
                              const char *name, struct tsi_entry *entry, struct tsi_error *error);

// What the library takes for an open file, with its cache of metadata.
#define TSI_HDF5_FILE_BYTES ((size_t)3 << 20)

struct tsi_hdf5_array {
    const struct tsi_layout *layout;
    int64_t file; // the library's handles; not above 0: none
    int64_t dataset;
    int64_t size[TESS_NDIM_MAX]; // NetCDF may take it for longer
    bool may_have_holes;         // its index was found to lack chunks, or is too long to be counted
    bool has_plain_edges;        // chunks that reach beyond the end are not filtered
};

// Opens the dataset in the file that `objects` has open. It is closed after a failure too. Fails
// with TESS_EFORMAT, and with TESS_EACCESS if its elements are in other files and not all are
// allowed.
tess_status tsi_hdf5_open(struct tsi_hdf5_array *array, const struct tsi_layout *layout,
                          const struct tsi_objects *objects, struct tsi_error *error);
void tsi_hdf5_close(struct tsi_hdf5_array *array);

// Reads `*bytes` of the chunk at `place` to `out`, which has the room of the layout's codecs.
// `*codecs` become those of them that are still to be undone.
tess_status tsi_hdf5_read(struct tsi_hdf5_array *array, const int64_t *place, unsigned char *out,
                          size_t *bytes, struct tsi_codecs *codecs, struct tsi_error *error);

// Fails with TESS_EFORMAT if the array is virtual, and a source of `part` is there but cannot be
// opened. Of hdf5_virtual.c.
tess_status tsi_hdf5_check_sources(const struct tsi_hdf5_array *array, const struct tsi_part *part,
                                   struct tsi_error *error);

#endif
