// SPDX-License-Identifier: Apache-2.0
//
// Merges sorted sequences of records, one block at a time.

#ifndef TSI_OPS_SORT_MERGE_KERNEL_H
#define TSI_OPS_SORT_MERGE_KERNEL_H

#include "engine/ops/sort/records_kernel.h"

struct tsi_merge {
    struct tsi_records *parts; // what is left of each sequence
    int64_t count;
    uint64_t *block; // room for the result of tsi_merge_next()
    uint64_t *scratch;
};

// The workspace for merging at most `parts` sequences.
uint64_t tsi_merge_bytes(int64_t parts, int64_t words);

// Starts a merge without sequences in such a workspace.
void tsi_merge_init(struct tsi_merge *merge, void *workspace, int64_t parts, int64_t words);

void tsi_merge_add(struct tsi_merge *merge, struct tsi_records part);

// Writes the next records to `out` and returns their number, which is 0 only at the end. `out` is
// merge->block, or has room for all that are left.
int64_t tsi_merge_next(struct tsi_merge *merge, uint64_t *out);

#endif
