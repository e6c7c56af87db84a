// SPDX-License-Identifier: Apache-2.0
//
// Blocks of pages as the system supplies them. pages.c counts and reuses them. Any thread may call
// these functions.

#ifndef TSI_BASE_PAGES_FRESH_H
#define TSI_BASE_PAGES_FRESH_H

#include "engine/base/pages.h"

// Whether blocks of this size are parts of segments, and so never in the file.
static inline bool
tsi_pages_fresh_is_small(size_t block_bytes)
{
    return block_bytes < TSI_PAGES_SHARED_MIN;
}

// Rounds `bytes` up to whole pages.
size_t tsi_pages_fresh_whole_bytes(size_t bytes);

// The size of a block for `bytes`. That of large ones is coarse, so that blocks fit again.
size_t tsi_pages_fresh_block_bytes(size_t bytes);

// A block of which the first `filled_bytes` will be used; NULL when memory is out.
void *tsi_pages_fresh_take(size_t block_bytes, size_t filled_bytes);

// Gives the memory back to the system.
void tsi_pages_fresh_give(void *pages, size_t block_bytes);

// Makes a block of `block_bytes` one of `smaller_bytes`. Both must be small, or neither.
void tsi_pages_fresh_shorten(void *pages, size_t block_bytes, size_t smaller_bytes);

#endif
