// SPDX-License-Identifier: Apache-2.0
//
// Ordinals, the *keys* of all sorts: unsigned integers that are in the order of the elements they
// stand for, so that all which sorts, selects or searches is written once. A key has as many bits
// as its element, the low ones. All NaN have one key, above that of infinity.

#ifndef TSI_OPS_SORT_ORDINAL_KERNEL_H
#define TSI_OPS_SORT_ORDINAL_KERNEL_H

#include "engine/function/function.h"

enum {
    TSI_ORDINAL_FALLING = 1,  // all 64 bits are inverted
    TSI_ORDINAL_ONE_ZERO = 2, // −0 has the key of +0
};

// Elements that are taken at a time, in memory of the stack.
#define TSI_ORDINAL_TILE 512

// keys[i·step] becomes the key of element first + i of a box of real numbers, for i below `count`;
// and the other way round.
void tsi_ordinal_read(const tess_box *box, int64_t first, int64_t count, int64_t flags,
                      uint64_t *keys, int64_t step);
void tsi_ordinal_write(const tess_box *box, int64_t first, int64_t count, int64_t flags,
                       const uint64_t *keys, int64_t step);

// Starts to load the tile at element `first` of a box, so that it arrives during other work.
void tsi_ordinal_prefetch(const tess_box *box, int64_t first);

// The key of NaN; of 0 for a dtype that has none.
uint64_t tsi_ordinal_missing(tess_dtype dtype);

// The element of a key, as a float64.
double tsi_ordinal_value(tess_dtype dtype, uint64_t key);

// A box as lines through `axes` axes from `first` on; false if it has no such axes, or no element.
bool tsi_ordinal_lines(const tess_box *box, int64_t first, int64_t axes,
                       struct tsi_function_lines *lines);

// Elements of a box as those of another real dtype, and the other way round.
void tsi_ordinal_read_as(const tess_box *box, int64_t first, int64_t count, tess_dtype dtype,
                         void *out);
void tsi_ordinal_write_as(const tess_box *box, int64_t first, int64_t count, tess_dtype dtype,
                          const void *in);

// The index in its array, in C order, of element `at` of a box.
uint64_t tsi_ordinal_place(const tess_box *box, int64_t at);

// How many of the `left` elements the next tile has.
static inline int64_t
tsi_ordinal_tile(int64_t left)
{
    return left < TSI_ORDINAL_TILE ? left : TSI_ORDINAL_TILE;
}

#endif
