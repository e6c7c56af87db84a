// SPDX-License-Identifier: Apache-2.0
//
// Parts: which elements of a stored array a task wants or has, and where they are in its memory.

#ifndef TSI_STORAGE_PART_H
#define TSI_STORAGE_PART_H

#include <stddef.h>
#include <stdint.h>

#include "engine/storage/edges.h"
#include "tessera/geometry.h"

// Element i is at start + step·i in the array, and at data + Σ stride·i in memory. No size is 0.
struct tsi_part {
    int ndim;
    size_t item_bytes;
    unsigned char *data;
    int64_t start[TESS_NDIM_MAX];
    int64_t step[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX];
};

// All of an array of `size` that lies at `data` in C order.
struct tsi_part tsi_part_whole(int ndim, const int64_t *size, size_t item_bytes, void *data);

// The bytes of its elements.
size_t tsi_part_bytes(const struct tsi_part *part);

// Keeps `count` indices of `axis`, from `first` on.
void tsi_part_cut(struct tsi_part *part, int axis, int64_t first, int64_t count);

// Whether the part lies in memory as it does in an array with these strides.
bool tsi_part_lies_as(const struct tsi_part *part, const int64_t *stride);

// Bytes before the part's first element in such an array.
int64_t tsi_part_offset(const struct tsi_part *part, const int64_t *stride);

// Copies the part from such an array, or to it; `first` is the part's first element there.
void tsi_part_load(const struct tsi_part *part, const unsigned char *first, const int64_t *stride);
void tsi_part_save(const struct tsi_part *part, unsigned char *first, const int64_t *stride);

// Sets all its elements to `item`.
void tsi_part_fill(const struct tsi_part *part, const void *item);

// A walk, in C order, through the cells of a grid in which a part has elements. Begin with the
// first two fields, `edges` if the grid may be rectilinear, and zeros.
struct tsi_part_walk {
    const struct tsi_part *whole;
    const int64_t *cell;          // sizes; the largest on an axis with edges
    int64_t place[TESS_NDIM_MAX]; // of this cell in the grid
    struct tsi_part part;         // what is in it, with starts counted from its own
    int64_t done[TESS_NDIM_MAX];
    bool is_over;
    const struct tsi_edges *edges; // of each axis, or NULL
    int64_t start[TESS_NDIM_MAX];  // of this cell in the array
    int64_t size[TESS_NDIM_MAX];   // of this cell
};

// Goes to the next cell, or to the first; false if there is none.
bool tsi_part_next(struct tsi_part_walk *walk);

// The number of cells that a new walk visits.
int64_t tsi_part_walk_count(const struct tsi_part_walk *walk);

// Skips the first `count` cells of a new walk.
void tsi_part_walk_skip(struct tsi_part_walk *walk, int64_t count);

// The number of cells that a walk through a regular grid visits.
int64_t tsi_part_cell_count(const struct tsi_part *whole, const int64_t *cell);

// A walk that has skipped the first `count` of those cells.
struct tsi_part_walk tsi_part_walk_from(const struct tsi_part *whole, const int64_t *cell,
                                        int64_t count);

#endif
