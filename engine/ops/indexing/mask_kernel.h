// SPDX-License-Identifier: Apache-2.0
//
// Loops that move the rows that a mask chooses, for each instruction set. A mask has a byte for
// each of `length` rows of `bytes` bytes, and chooses a row if that byte is not zero.

#ifndef TSI_OPS_INDEXING_MASK_KERNEL_H
#define TSI_OPS_INDEXING_MASK_KERNEL_H

#include <stdbool.h>
#include <stdint.h>

// The packed side of a move has room for `count` rows. A move returns false if the mask chooses
// another number of them, and never leaves that room.
struct tsi_mask_loops {
    int64_t (*count)(const unsigned char *mask, int64_t length);
    // Packs the chosen rows of `all`.
    bool (*pack)(unsigned char *packed, int64_t count, const unsigned char *all,
                 const unsigned char *mask, int64_t length, int64_t bytes);
    // Copies `all` to `out`, with the rows of `packed` in the place of the chosen ones.
    bool (*unpack)(unsigned char *out, const unsigned char *packed, int64_t count,
                   const unsigned char *all, const unsigned char *mask, int64_t length,
                   int64_t bytes);
    // Lists `first` plus the index of each chosen row.
    bool (*list)(uint64_t *packed, int64_t count, uint64_t first, const unsigned char *mask,
                 int64_t length);
};

extern const struct tsi_mask_loops tsi_mask_loops_baseline;
extern const struct tsi_mask_loops tsi_mask_loops_avx2;
extern const struct tsi_mask_loops tsi_mask_loops_avx512;

#endif
