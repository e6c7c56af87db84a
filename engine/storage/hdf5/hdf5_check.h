// SPDX-License-Identifier: Apache-2.0
//
// Checks of those structures of an HDF5 file that have no checksum. The library trusts their sizes
// and addresses, and so loops for ever or crashes where they are damaged. Nothing here calls it.
//
// All fail with TESS_EFORMAT, TESS_ENOMEM and as tsi_ranges_peek(), which includes TESS_RUNNING.

#ifndef TSI_STORAGE_HDF5_HDF5_CHECK_H
#define TSI_STORAGE_HDF5_HDF5_CHECK_H

#include "engine/storage/ranges.h"

#define TSI_HDF5_SIGNATURE "\x89HDF\r\n\x1a\n"

// What is known of one file. It begins as all zero; the first two fields are set for each call.
struct tsi_hdf5_check {
    struct tsi_ranges *ranges;
    struct tsi_error *error;
    uint64_t base;        // of the addresses in the file
    size_t address_bytes; // 0 until the superblock has been read
    size_t length_bytes;
    uint64_t children_max[2]; // of a node in the tree of a group, and in that of chunks
    struct tsi_map parts;     // where the library goes on reading headers that have been checked
    struct tsi_map levels;    // of the nodes of trees
    struct tsi_map heaps;     // from a node of a group to the size of the heap with its names
    struct tsi_map objects;   // the sizes of the objects of global heaps
};

void tsi_hdf5_check_fini(struct tsi_hdf5_check *check);

// Reads the superblock, unless that has been done. It comes before the rest.
tess_status tsi_hdf5_check_begin(struct tsi_hdf5_check *check);

// These check what the library is about to take for an object header, or for a node of a tree.
// `read` are the bytes that it asked for at `offset` of the file.
tess_status tsi_hdf5_check_header(struct tsi_hdf5_check *check, uint64_t offset,
                                  struct tsi_span read);
tess_status tsi_hdf5_check_node(struct tsi_hdf5_check *check, uint64_t offset,
                                struct tsi_span read);

// Checks values of variable length as they are stored, with the global heaps that they refer to.
tess_status tsi_hdf5_check_values(struct tsi_hdf5_check *check, struct tsi_span values,
                                  size_t item_bytes);

#endif
