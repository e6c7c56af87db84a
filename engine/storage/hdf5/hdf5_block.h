// SPDX-License-Identifier: Apache-2.0
//
// A block is the result of a task that encodes chunks of HDF5, which needs no libhdf5.
//
// It starts with the number of bytes in use. Then each chunk has its start on every axis, its size
// in bytes, and those bytes. All numbers are uint64. Zeros pad the block to the worst case, because
// the size of a task's result is fixed in advance.

#ifndef TSI_STORAGE_HDF5_HDF5_BLOCK_H
#define TSI_STORAGE_HDF5_HDF5_BLOCK_H

#include "engine/storage/codec/codec.h"
#include "engine/storage/recipe.h"

// How the chunks of a dataset are stored.
struct tsi_hdf5_coding {
    tess_dtype dtype;
    tess_shape chunk; // no axes if the dataset has no chunks
    uint64_t fill;    // pads the chunks at the edges
    struct tsi_codecs codecs;
};

// Writes or reads a recipe, and measures the codecs.
void tsi_hdf5_block_pass(struct tsi_recipe *recipe, struct tsi_hdf5_coding *coding);

// The size of a block for `chunk_count` chunks.
int64_t tsi_hdf5_block_bytes(const struct tsi_hdf5_coding *coding, int64_t chunk_count);

size_t tsi_hdf5_block_workspace_bytes(const struct tsi_hdf5_coding *coding);

// Encodes `box`, which starts at a chunk, into `block`. The workspace has the size above.
tess_status tsi_hdf5_block_encode(const struct tsi_hdf5_coding *coding, const tess_box *box,
                                  const tess_box *block, unsigned char *workspace,
                                  struct tsi_error *error);

// The chunks of a block without its padding; no bytes if it is malformed.
struct tsi_span tsi_hdf5_block_chunks(struct tsi_span block);

// Removes the first chunk from `chunks` and returns it; no bytes if it is malformed.
struct tsi_span tsi_hdf5_block_next(struct tsi_span *chunks, int ndim, void *start);

#endif
