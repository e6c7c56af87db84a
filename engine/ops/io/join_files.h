// SPDX-License-Identifier: Apache-2.0
//
// Builds one source for a variable of many files (engine/storage/netcdf/joined.h).

#ifndef TSI_OPS_IO_JOIN_FILES_H
#define TSI_OPS_IO_JOIN_FILES_H

#include "engine/ops/builder.h"
#include "engine/storage/netcdf/joined.h"

// The chunks of a joined array, as the files so far make them.
struct tsi_join_files_chunks {
    struct tsi_grid grid; // on the other axes
    TSI_VEC(int64_t) sizes;
};

// Set the first two fields, and `joining` as it says, and zero the rest.
struct tsi_join_files {
    struct tsi_builder *builder;
    tess_chunks chunks; // of each file
    struct tsi_joining joining;
    int64_t grain[TESS_NDIM_MAX];
    struct tsi_map arrays; // a file's own array for each form, which shows how it is chunked
    // Tasks read whole stored chunks, even if the result has smaller ones.
    struct tsi_join_files_chunks read;
    struct tsi_join_files_chunks result;
};

// Appends a piece as tsi_joining_add() does, or fails the builder.
void tsi_join_files_add(struct tsi_join_files *join, const struct tsi_entry *entry,
                        struct tsi_joined_piece piece);

// Returns the array of at least one piece.
tess_array *tsi_join_files_array(struct tsi_join_files *join);
void tsi_join_files_fini(struct tsi_join_files *join);

#endif
