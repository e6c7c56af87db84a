// SPDX-License-Identifier: Apache-2.0
//
// Transparent huge pages, which the system supplies and frees several times faster than small ones.

#ifndef TSI_BASE_HUGE_H
#define TSI_BASE_HUGE_H

#include <stddef.h>

#define TSI_HUGE_BYTES ((size_t)2 << 20)

// Maps private memory, which begins at a huge page if it has room for one. Returns NULL on failure.
void *tsi_huge_map(size_t bytes, int protection);

// Fills as much as it can of an empty range of a memory file with huge pages. The mapping of that
// file must begin at one.
void tsi_huge_fill_shared(void *pages, size_t bytes);

#endif
