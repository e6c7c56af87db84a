// SPDX-License-Identifier: Apache-2.0
//
// The order of additions in a vector times a matrix, which the kernels and the planner both need.

#ifndef TSI_BASE_PRODUCT_BLOCK_H
#define TSI_BASE_PRODUCT_BLOCK_H

#include <stdint.h>

// Rows of `length` elements, however they are chunked, are added to the result in independent
// blocks of this many, which is a power of two. A block fits in the second-level cache unless its
// rows are very long.
static inline int64_t
tsi_product_block_rows(int64_t length, int64_t element_bytes)
{
    enum { BLOCK_BYTES = 1 << 18, ROWS_MAX = 4096, ROWS_MIN = 32, LONG_ROWS = 8 };
    for (int64_t rows = ROWS_MAX; rows >= ROWS_MIN; rows /= 2) {
        if (length <= BLOCK_BYTES && length * element_bytes * rows <= BLOCK_BYTES) {
            return rows;
        }
    }
    return LONG_ROWS;
}

// A chunk of the matrix with at least so many rows and elements gets a task of its own.
enum { TSI_PRODUCT_ROWS_MIN = 32, TSI_PRODUCT_ELEMENTS_MIN = 1 << 14 };

#endif
