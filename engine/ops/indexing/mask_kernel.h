// SPDX-License-Identifier: Apache-2.0
//
// Loops that move the rows that a mask chooses, for each instruction set. A mask has a byte for
// each row of a line, and chooses a row if that byte is not zero.

#ifndef TSI_OPS_INDEXING_MASK_KERNEL_H
#define TSI_OPS_INDEXING_MASK_KERNEL_H

#include "engine/function/rows.h"

// A move returns false if the mask chooses another number of rows than its packed side has, and
// never goes beyond those.
struct tsi_mask_loops {
    int64_t (*count)(const unsigned char *mask, int64_t length);
    // Packs the chosen rows of each line of `all`.
    bool (*pack)(const struct tsi_rows *packed, const struct tsi_rows *all,
                 const unsigned char *mask);
    // Copies `all` to `out`, with the rows of `packed` in the place of the chosen ones.
    bool (*unpack)(const struct tsi_rows *out, const struct tsi_rows *packed,
                   const struct tsi_rows *all, const unsigned char *mask);
    // Lists `first` plus the index of each chosen row.
    bool (*list)(uint64_t *packed, int64_t count, uint64_t first, const unsigned char *mask,
                 int64_t length);
};

extern const struct tsi_mask_loops tsi_mask_loops_baseline;
extern const struct tsi_mask_loops tsi_mask_loops_avx2;
extern const struct tsi_mask_loops tsi_mask_loops_avx512;

#endif
