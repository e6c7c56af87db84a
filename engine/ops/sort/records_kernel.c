// SPDX-License-Identifier: Apache-2.0
//
// Chooses how records are sorted. Keys in a narrow range are counted, and other keys go to the
// vector quicksort. Records of several words are sorted through *tags*: single keys that hold the
// leading bits of a record above its position. A complete sort has only one possible result, so the
// instruction set does not matter. Partial sorts always use the radix sort for that reason.

#include "engine/ops/sort/records_kernel.h"

#include <string.h>

#include "engine/base/threshold.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"

// Fewer keys than this are not worth the search for their range.
#define COUNTED_MIN tsi_threshold(512)
// The counts of such a range stay in the second-level cache.
#define COUNTED_RANGE_MAX 65536
#define PROBES 8
// Fewer records than this are sorted by insertion.
#define TAGGED_MIN 8

bool
tsi_records_of(const tess_box *box, int64_t words, struct tsi_records *records)
{
    if (box->dtype != TESS_U64 || box->ndim == 0 || words < 1 || words > TSI_RECORDS_WORDS_MAX ||
        box->size[box->ndim - 1] % words != 0) {
        return false;
    }
    *records = (struct tsi_records){box->data, box->count / words, words};
    return true;
}

// False, and nothing is changed, if the range of the keys is too wide.
static bool
sort_by_counting(uint64_t *keys, int64_t count, uint64_t *counts)
{
    const uint64_t limit = count / 8 < COUNTED_RANGE_MAX ? (uint64_t)count / 8 : COUNTED_RANGE_MAX;
    for (int64_t i = 1; i < PROBES; i++) {
        if (keys[i * (count / PROBES)] - keys[0] + limit > 2 * limit) {
            return false;
        }
    }
    // The counts cover `limit` on both sides of the first key. Each tile is checked and counted
    // while it is in the cache.
    const uint64_t base = keys[0] > limit ? keys[0] - limit : 0;
    struct tsi_keys_range all = {keys[0], keys[0]};
    memset(counts, 0, 2 * limit * sizeof *counts);
    for (int64_t at = 0; at < count; at += TSI_ORDINAL_TILE) {
        const int64_t end = at + tsi_ordinal_tile(count - at);
        const struct tsi_keys_range range = tsi_keys()->range(keys + at, end - at);
        if (range.least < base || range.most - base >= 2 * limit) {
            return false;
        }
        all.least = range.least < all.least ? range.least : all.least;
        all.most = range.most > all.most ? range.most : all.most;
        for (int64_t i = at; i < end; i++) {
            __builtin_prefetch(keys + i + TSI_ORDINAL_TILE);
            counts[keys[i] - base]++;
        }
    }
    for (uint64_t value = all.least - base; value <= all.most - base; value++) {
        const uint64_t times = counts[value];
        for (uint64_t i = 0; i < times; i++) {
            keys[i] = base + value;
        }
        keys += times;
    }
    return true;
}

static void
sort_keys(uint64_t *keys, int64_t count, uint64_t *scratch)
{
    if (count >= COUNTED_MIN && sort_by_counting(keys, count, scratch)) {
        return;
    }
    const struct tsi_quicksort *loops = tsi_quicksort();
    if (loops->sort != NULL) {
        loops->sort(keys, count, scratch);
    } else {
        tsi_records_radix_sort((struct tsi_records){keys, count, 1}, scratch, 0, count);
    }
}

static bool
is_sorted(struct tsi_records records)
{
    const int64_t words = records.words;
    for (int64_t i = 1; i < records.count; i++) {
        if (tsi_records_less(records.data + i * words, records.data + (i - 1) * words, words)) {
            return false;
        }
    }
    return true;
}

// The tags are at the end of `out`, and each is read before it is overwritten.
static inline void
follow_tags(const uint64_t *in, int64_t count, uint64_t positions, uint64_t *out, int64_t words)
{
    const uint64_t *tags = out + (words - 1) * count;
    for (int64_t i = 0; i < count; i++) {
        tsi_records_copy(out + i * words, in + (int64_t)(tags[i] & positions) * words, words);
    }
}

// The records are equal in the words before `word`.
static void
sort_by_tags(struct tsi_records records, int64_t word, uint64_t *scratch)
{
    const int64_t words = records.words;
    const int64_t count = records.count;
    if (count < TAGGED_MIN) {
        tsi_records_radix_sort(records, scratch, 0, count);
        return;
    }
    if (word == words || is_sorted(records)) {
        return;
    }
    const uint64_t *keys = records.data + word;
    uint64_t *tags = scratch + (words - 1) * count;
    for (int64_t i = 0; i < count; i++) {
        tags[i] = keys[i * words];
    }
    const struct tsi_keys_range range = tsi_keys()->range(tags, count);
    const int position_bits = 64 - __builtin_clzll((uint64_t)count - 1);
    const int free_bits = __builtin_clzll((range.most - range.least) | 1);
    const int shift = position_bits > free_bits ? position_bits - free_bits : 0;
    for (int64_t i = 0; i < count; i++) {
        tags[i] = (tags[i] - range.least) >> shift << position_bits | (uint64_t)i;
    }
    sort_keys(tags, count, scratch);
    const uint64_t positions = (UINT64_C(1) << position_bits) - 1;
    if (words == 2) {
        follow_tags(records.data, count, positions, scratch, 2);
    } else {
        follow_tags(records.data, count, positions, scratch, words);
    }
    memcpy(records.data, scratch, (size_t)(count * words) * sizeof *scratch);
    for (int64_t first = 0, end = 1; first < count; first = end++) {
        const uint64_t leading = (keys[first * words] - range.least) >> shift;
        while (end < count && (keys[end * words] - range.least) >> shift == leading) {
            end++;
        }
        if (end - first > 1) {
            sort_by_tags((struct tsi_records){records.data + first * words, end - first, words},
                         word + (shift == 0), scratch);
        }
    }
}

void
tsi_records_sort(struct tsi_records records, uint64_t *scratch, int64_t from, int64_t to)
{
    if (from > 0 || to < records.count) {
        tsi_records_radix_sort(records, scratch, from, to);
    } else if (records.words == 1) {
        sort_keys(records.data, records.count, scratch);
    } else {
        sort_by_tags(records, 0, scratch);
    }
}
