// SPDX-License-Identifier: Apache-2.0
//
// Lists of chunks, for an axis of an index map that has no closed form. Chunk i of the loop reads
// chunk `chunks[i]` of the source. The rule of such an axis counts chunks, and has the offset 0,
// the stride 0 and the extent 1. The loop has no empty chunks on it.

#ifndef TSI_PROGRAM_CHUNK_LIST_H
#define TSI_PROGRAM_CHUNK_LIST_H

#include "engine/program/budget.h"

#include <stdint.h>

struct tsi_chunk_list {
    int64_t count;
    uint32_t *chunks;
    // The rest is derived from these.
    uint64_t *pairs; // chunks[i] << 32 | i, sorted
    int64_t low;     // the least and the greatest of `chunks`
    int64_t high;
    bool is_onto; // every chunk of the source is listed
};

// Returns a list with room for 1 to UINT32_MAX chunks, or NULL if the budget is exhausted. Fill in
// `chunks`, and then call tsi_chunk_list_index().
struct tsi_chunk_list *tsi_chunk_list_take(struct tsi_budget *budget, int64_t count);
void tsi_chunk_list_index(struct tsi_chunk_list *list, int64_t source_count);

// Returns the first position from `from` on at which `chunk` is listed, or the length of the list.
int64_t tsi_chunk_list_find(const struct tsi_chunk_list *list, int64_t chunk, int64_t from);

// Returns the last such position, or −1.
int64_t tsi_chunk_list_find_last(const struct tsi_chunk_list *list, int64_t chunk);

// Accepts NULL.
bool tsi_chunk_list_equal(const struct tsi_chunk_list *a, const struct tsi_chunk_list *b);

#endif
