// SPDX-License-Identifier: Apache-2.0
//
// A joined array is one variable of many local NetCDF files, end to end along one axis. Its recipe
// has a short row for each file, and describes each distinct way of storing the variable only once.

#ifndef TSI_STORAGE_NETCDF_JOINED_H
#define TSI_STORAGE_NETCDF_JOINED_H

#include "engine/base/map.h"
#include "engine/storage/entry.h"

// The variable in one file.
struct tsi_joined_piece {
    const char *path;
    struct tsi_file_state state;
    int64_t offset; // of a flat variable
    // A file that has been written since is still read if it has this tsi_disk_identity(), the
    // variable has this meaning, and it was only touched, the variable has grown, or its group has
    // more members than this. An identity of 0 accepts no write, and a negative count any.
    uint64_t identity;
    uint64_t meaning;
    int64_t member_count;
    int64_t first; // the indices that it has along the axis
    int64_t count;
    int64_t form; // the place of its form after the rows
};

// The start of the recipe. The rows of the pieces follow, and then their forms.
struct tsi_joined {
    tess_dtype dtype;
    tess_shape shape;
    int axis;
    bool has_new_axis; // the pieces lack the axis, and are repeated along it
    const char *name;  // from the root of each file
    int64_t piece_count;
    // The most that any piece needs.
    struct tsi_layout_memory memory;
    uint64_t chunk_bytes;
};

// Collects the pieces of an array. Set `axis`, `has_new_axis` and `name`, and zero the rest.
struct tsi_joining {
    struct tsi_joined joined;
    TSI_VEC(struct tsi_joined_piece) pieces;
    struct tsi_recipe forms;
    struct tsi_map places; // of the forms, by their checksums
    struct tsi_arena arena;
};

// Whether `entry`, which describes a variable of the local NetCDF file `path`, can be a piece.
bool tsi_joined_accepts(const struct tsi_entry *entry, const char *path);

// Returns the fields of such a piece that its entry has. It accepts no write.
struct tsi_joined_piece tsi_joined_piece_of(const struct tsi_entry *entry);

// Returns a checksum of the form of a piece: all that its tasks need, except for its place.
uint64_t tsi_joined_form_checksum(const struct tsi_entry *entry);

// Appends a piece that is stored as `entry` says. With a new axis, `piece.count` is the number of
// repetitions. Fails with TESS_ESHAPE or TESS_EDTYPE if it does not fit the others, with TESS_EAXIS
// and with TESS_ENOMEM.
tess_status tsi_joining_add(struct tsi_joining *joining, const struct tsi_entry *entry,
                            struct tsi_joined_piece piece, struct tsi_error *error);

// Writes the rest of a recipe that has no text yet.
void tsi_joining_put(struct tsi_joining *joining, struct tsi_recipe *recipe);
void tsi_joining_fini(struct tsi_joining *joining);

void tsi_joined_pass(struct tsi_recipe *recipe, struct tsi_joined *joined);
void tsi_joined_pass_piece(struct tsi_recipe *recipe, struct tsi_joined_piece *piece);

// Finds the piece that has `index` of the axis, and sets the dtype, shape and storage of `form`.
// `rows` is the recipe after tsi_joined_pass(). Returns false if the recipe is not valid.
bool tsi_joined_find(const struct tsi_joined *joined, struct tsi_recipe rows, int64_t index,
                     struct tsi_joined_piece *piece, struct tsi_entry *form);

// Returns the memory for reading a piece.
struct tsi_layout_memory tsi_joined_memory(const struct tsi_entry *form);

#endif
