// SPDX-License-Identifier: Apache-2.0
//
// Each step looks at a window at the front of every sequence. The least of the windows' last
// records is a bound: nothing behind a window is less. The records up to that bound are copied
// together and sorted while they are in the cache. Each step empties at least one window, even if
// the sequences are not sorted.

#include "engine/ops/sort/merge_kernel.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"

#define WINDOW_MIN 64
// The keys of such a block and their scratch space fit the first-level cache.
#define BLOCK_USUAL 2048
#define WORDS_A_CACHE_LINE 8

static uint64_t
block_bytes(int64_t parts, int64_t words)
{
    const int64_t records =
        tsi_number_larger(BLOCK_USUAL, tsi_saturate_multiply_i64(parts, WINDOW_MIN));
    return tsi_saturate_multiply((uint64_t)records, (uint64_t)words * sizeof(uint64_t));
}

// The list of the sequences is smaller than a block.
uint64_t
tsi_merge_bytes(int64_t parts, int64_t words)
{
    return tsi_saturate_multiply(block_bytes(parts, words), 3);
}

void
tsi_merge_init(struct tsi_merge *merge, void *workspace, int64_t parts, int64_t words)
{
    uint64_t *room = workspace;
    const uint64_t size = block_bytes(parts, words) / sizeof *room;
    *merge = (struct tsi_merge){(void *)(room + 2 * size), 0, room, room + size};
}

void
tsi_merge_add(struct tsi_merge *merge, struct tsi_records part)
{
    if (part.count > 0) {
        merge->parts[merge->count++] = part;
    }
}

// How many of `count` sorted records are not greater than `bound`.
static inline int64_t
count_up_to(const uint64_t *data, int64_t count, const uint64_t *bound, int64_t words)
{
    if (tsi_records_less(bound, data, words)) {
        return 0;
    }
    int64_t last = 0;
    for (; count > 1; count -= count / 2) {
        const bool is_above = tsi_records_less(bound, data + (last + count / 2) * words, words);
        last += count / 2 & ((int64_t)is_above - 1);
    }
    return last + 1;
}

// The sequence whose window ends with the least record; −1 if all lie within their windows.
static int64_t
find_bounding(const struct tsi_merge *merge, int64_t window, const uint64_t **bound)
{
    const int64_t words = merge->parts[0].words;
    int64_t found = -1;
    for (int64_t p = 0; p < merge->count; p++) {
        if (merge->parts[p].count > window) {
            const uint64_t *last = merge->parts[p].data + (window - 1) * words;
            if (found < 0 || tsi_records_less(last, *bound, words)) {
                *bound = last;
                found = p;
            }
        }
    }
    return found;
}

int64_t
tsi_merge_next(struct tsi_merge *merge, uint64_t *out)
{
    if (merge->count == 0) {
        return 0;
    }
    const int64_t words = merge->parts[0].words;
    const int64_t window = tsi_number_larger(WINDOW_MIN, BLOCK_USUAL / merge->count);
    const int64_t parts = merge->count;
    const uint64_t *bound = merge->parts[0].data;
    const int64_t bounding = find_bounding(merge, window, &bound);
    struct tsi_records block = {out, 0, words};
    bool is_sorted = true;
    merge->count = 0;
    for (int64_t p = 0; p < parts; p++) {
        const struct tsi_records part = merge->parts[p];
        int64_t taken = tsi_number_smaller(window, part.count);
        if (bounding >= 0 && p != bounding) {
            taken = words == 1 ? count_up_to(part.data, taken, bound, 1)
                               : count_up_to(part.data, taken, bound, words);
        }
        if (taken > 0) {
            uint64_t *end = out + block.count * words;
            is_sorted =
                is_sorted && (block.count == 0 || !tsi_records_less(part.data, end - words, words));
            memcpy(end, part.data, (size_t)(taken * words) * sizeof *out);
            block.count += taken;
        }
        const int64_t ahead = tsi_number_smaller(window + taken, part.count) * words;
        for (int64_t at = window * words; at < ahead; at += WORDS_A_CACHE_LINE) {
            __builtin_prefetch(part.data + at + WORDS_A_CACHE_LINE - 1, 0, 2);
        }
        tsi_merge_add(merge,
                      (struct tsi_records){part.data + taken * words, part.count - taken, words});
    }
    if (!is_sorted) {
        tsi_records_sort(block, merge->scratch, 0, block.count);
    }
    return block.count;
}
