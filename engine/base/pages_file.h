// SPDX-License-Identifier: Apache-2.0
//
// The memory file of a process, whose parts are the pages of large blocks (pages.h). There is one,
// or none yet. Any thread may call these functions.

#ifndef TSI_BASE_PAGES_FILE_H
#define TSI_BASE_PAGES_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "engine/base/fork.h"

// Makes the file, for blocks of `wanted` bytes altogether; false if that cannot be.
bool tsi_pages_file_open(uint64_t wanted);
bool tsi_pages_file_is_there(void);

// Whether `pages` are of the file.
bool tsi_pages_file_has(const void *pages);

// Pages for a block of whole steps; NULL when memory is out, or the file is full, or there is none.
void *tsi_pages_file_take(size_t bytes);

// Gives the memory of a block to the system, and its place back to the file.
void tsi_pages_file_give(const void *pages, size_t bytes);

// Gives back the last `bytes` of a block, which begin at `end`.
void tsi_pages_file_give_end(const void *end, size_t bytes);

// The child of a fork has no file: the parent's is not mapped there.
void tsi_pages_file_fork(enum tsi_fork side);

#endif
