// SPDX-License-Identifier: Apache-2.0
//
// A cache of the chunk indexes of local HDF5 files, which all tasks of a process share. It has a
// fixed size, and holds neither descriptors nor handles of the library.

#ifndef TSI_STORAGE_HDF5_HDF5_INDEX_H
#define TSI_STORAGE_HDF5_HDF5_INDEX_H

#include "engine/storage/hdf5/hdf5.h"

// Identifies the dataset in this version of `file`. Returns 0 if its index must not be cached. Call
// it before the index is read.
uint64_t tsi_hdf5_index_key(const struct tsi_layout *layout, const struct tsi_disk_file *file);

// Locates those of the chunks that are cached, and returns whether all are located now.
bool tsi_hdf5_index_find(uint64_t key, const struct tsi_layout *layout,
                         struct tsi_hdf5_chunk *chunks, int count);

// Adds a located chunk.
void tsi_hdf5_index_add(uint64_t key, const struct tsi_layout *layout,
                        const struct tsi_hdf5_chunk *chunk);

// Whether a chunk near `place` is cached, which suggests that tasks will need the others there too.
bool tsi_hdf5_index_has_neighbour(uint64_t key, const struct tsi_layout *layout,
                                  const int64_t *place);

// Locates and adds several hundred chunks around `place`. Damage is left for the tasks that need
// those chunks to report. It is called inside the library.
void tsi_hdf5_index_add_neighbours(uint64_t key, struct tsi_hdf5_array *array,
                                   const int64_t *place);

#endif
