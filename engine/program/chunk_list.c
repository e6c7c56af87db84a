// SPDX-License-Identifier: Apache-2.0
//
// The readers of a chunk are found by binary search among the sorted pairs.

#include "engine/program/chunk_list.h"

#include <stdlib.h>
#include <string.h>

#include "engine/base/compare.h"

struct tsi_chunk_list *
tsi_chunk_list_take(struct tsi_budget *budget, int64_t count)
{
    struct tsi_chunk_list *list = tsi_budget_take(budget, 1, sizeof *list);
    uint32_t *chunks = tsi_budget_take(budget, (size_t)count, sizeof *chunks);
    uint64_t *pairs = tsi_budget_take(budget, (size_t)count, sizeof *pairs);
    if (list == NULL || chunks == NULL || pairs == NULL) {
        return NULL;
    }
    *list = (struct tsi_chunk_list){.count = count, .chunks = chunks, .pairs = pairs};
    return list;
}

void
tsi_chunk_list_index(struct tsi_chunk_list *list, int64_t source_count)
{
    for (int64_t i = 0; i < list->count; i++) {
        list->pairs[i] = (uint64_t)list->chunks[i] << 32 | (uint64_t)i;
    }
    qsort(list->pairs, (size_t)list->count, sizeof *list->pairs, tsi_compare_u64);
    int64_t distinct = 1;
    for (int64_t i = 1; i < list->count; i++) {
        distinct += list->pairs[i] >> 32 != list->pairs[i - 1] >> 32;
    }
    list->low = (int64_t)(list->pairs[0] >> 32);
    list->high = (int64_t)(list->pairs[list->count - 1] >> 32);
    list->is_onto = distinct == source_count;
}

static int64_t
count_pairs_before(const struct tsi_chunk_list *list, int64_t chunk, int64_t position)
{
    const uint64_t pair = (uint64_t)chunk << 32 | (uint64_t)position;
    int64_t low = 0;
    int64_t high = list->count;
    while (low < high) {
        const int64_t middle = low + (high - low) / 2;
        if (list->pairs[middle] < pair) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

int64_t
tsi_chunk_list_find(const struct tsi_chunk_list *list, int64_t chunk, int64_t from)
{
    const int64_t at = count_pairs_before(list, chunk, from);
    const bool is_found = at < list->count && (int64_t)(list->pairs[at] >> 32) == chunk;
    return is_found ? (int64_t)(uint32_t)list->pairs[at] : list->count;
}

int64_t
tsi_chunk_list_find_last(const struct tsi_chunk_list *list, int64_t chunk)
{
    const int64_t at = count_pairs_before(list, chunk, list->count) - 1;
    const bool is_found = at >= 0 && (int64_t)(list->pairs[at] >> 32) == chunk;
    return is_found ? (int64_t)(uint32_t)list->pairs[at] : -1;
}

bool
tsi_chunk_list_equal(const struct tsi_chunk_list *a, const struct tsi_chunk_list *b)
{
    return a == b || (a != NULL && b != NULL && a->count == b->count &&
                      memcmp(a->chunks, b->chunks, (size_t)a->count * sizeof *a->chunks) == 0);
}
