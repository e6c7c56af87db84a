// SPDX-License-Identifier: Apache-2.0
//
// A radix sort from the highest digit down. A digit is taken from the distance to the smallest key
// of those at hand, so bits that all share cost nothing, and has about as many values as there are
// records. Buckets that are left small are finished by one insertion sort over all of them. No
// input is slow: each level takes at least five bits off the distances.

#include "engine/ops/sort/records_kernel.h"

#include <string.h>

// The counts of so many bits, and a line of cache for each bucket, fit the second-level cache.
#define DIGIT_BITS_MAX 11
// Records of a bucket that is left to the insertion sort.
#define SMALL 16

// For loops that are compiled once more for each of the common numbers of words.
#define SPECIALIZED static inline __attribute__((always_inline))

struct digit {
    int64_t word;
    uint64_t least;
    int shift;
    size_t values;
};

static struct tsi_records
part_of(struct tsi_records records, int64_t from, int64_t to)
{
    return (struct tsi_records){records.data + from * records.words, to - from, records.words};
}

SPECIALIZED void
insert_words(uint64_t *data, int64_t count, int64_t words)
{
    uint64_t held[TSI_RECORDS_WORDS_MAX];
    for (int64_t i = 1; i < count; i++) {
        uint64_t *at = data + i * words;
        memcpy(held, at, (size_t)words * sizeof *held);
        for (; at > data && tsi_records_less(held, at - words, words); at -= words) {
            tsi_records_copy(at, at - words, words);
        }
        memcpy(at, held, (size_t)words * sizeof *held);
    }
}

// Most keys move by one place or none, which is done without a branch.
static void
insert_keys(uint64_t *keys, int64_t count)
{
    for (int64_t i = 1; i < count; i++) {
        const uint64_t a = keys[i - 1];
        const uint64_t b = keys[i];
        const uint64_t held = a < b ? a : b;
        keys[i] = a ^ b ^ held;
        int64_t at = i - 1;
        for (; at > 0 && held < keys[at - 1]; at--) {
            keys[at] = keys[at - 1];
        }
        keys[at] = held;
    }
}

__attribute__((noinline)) static void
insert(struct tsi_records records)
{
    if (records.words == 1) {
        insert_keys(records.data, records.count);
    } else if (records.words == 2) {
        insert_words(records.data, records.count, 2);
    } else {
        insert_words(records.data, records.count, records.words);
    }
}

static int
bits_of(uint64_t positive)
{
    return 64 - __builtin_clzll(positive);
}

// The digit of the first word from digit->word on in which the records differ; false if in none.
static bool
choose_digit(struct tsi_records records, struct digit *digit)
{
    for (; digit->word < records.words; digit->word++) {
        uint64_t least = UINT64_MAX;
        uint64_t most = 0;
        for (int64_t i = 0; i < records.count; i++) {
            const uint64_t key = records.data[i * records.words + digit->word];
            least = key < least ? key : least;
            most = key > most ? key : most;
        }
        if (least < most) {
            const int wanted = bits_of((uint64_t)records.count) + 1;
            const int shift =
                bits_of(most - least) - (wanted < DIGIT_BITS_MAX ? wanted : DIGIT_BITS_MAX);
            digit->least = least;
            digit->shift = shift > 0 ? shift : 0;
            digit->values = ((most - least) >> digit->shift) + 1;
            return true;
        }
    }
    return false;
}

SPECIALIZED size_t
digit_at(struct tsi_records records, struct digit digit, int64_t i)
{
    return (records.data[i * records.words + digit.word] - digit.least) >> digit.shift;
}

SPECIALIZED void
scatter(struct tsi_records records, struct digit digit, int64_t *next, uint64_t *out, int64_t words)
{
    for (int64_t i = 0; i < records.count; i++) {
        tsi_records_copy(out + next[digit_at(records, digit, i)]++ * words,
                         records.data + i * words, words);
    }
}

// Orders the records by the digit and returns the size of the largest bucket. Its counts are no
// part of the frames of the recursion.
__attribute__((noinline)) static int64_t
distribute(struct tsi_records records, struct digit digit, uint64_t *scratch)
{
    int64_t next[1 << DIGIT_BITS_MAX];
    memset(next, 0, digit.values * sizeof *next);
    for (int64_t i = 0; i < records.count; i++) {
        next[digit_at(records, digit, i)]++;
    }
    int64_t before = 0;
    int64_t largest = 0;
    for (size_t d = 0; d < digit.values; d++) {
        const int64_t size = next[d];
        next[d] = before;
        before += size;
        largest = size > largest ? size : largest;
    }
    if (records.words == 1) {
        scatter(records, digit, next, scratch, 1);
    } else if (records.words == 2) {
        scatter(records, digit, next, scratch, 2);
    } else {
        scatter(records, digit, next, scratch, records.words);
    }
    memcpy(records.data, scratch, (size_t)(records.count * records.words) * sizeof *scratch);
    return largest;
}

// The first record from `from` on whose digit is not below `value`.
static int64_t
find_bucket(struct tsi_records records, struct digit digit, int64_t from, size_t value)
{
    while (from + SMALL < records.count && digit_at(records, digit, from + SMALL) < value) {
        from += SMALL;
    }
    while (from < records.count && digit_at(records, digit, from) < value) {
        from++;
    }
    return from;
}

// The records are equal in the words before `word`; some have ranks from `from` to below `to`.
static void
sort_from_word(struct tsi_records records, int64_t word, uint64_t *scratch, int64_t from,
               int64_t to)
{
    struct digit digit = {.word = word};
    if (!choose_digit(records, &digit)) {
        return;
    }
    const bool has_large = distribute(records, digit, scratch) > SMALL;
    int64_t done = from <= 0 ? 0 : find_bucket(records, digit, 0, digit_at(records, digit, from));
    if (to < records.count) {
        records.count = find_bucket(records, digit, to, digit_at(records, digit, to - 1) + 1);
    }
    for (int64_t i = done; has_large && i + SMALL < records.count;) {
        const size_t value = digit_at(records, digit, i);
        if (digit_at(records, digit, i + SMALL) != value) {
            i++;
            continue;
        }
        insert(part_of(records, done, i));
        done = find_bucket(records, digit, i + SMALL, value + 1);
        sort_from_word(part_of(records, i, done), digit.word, scratch, from - i, to - i);
        i = done;
    }
    insert(part_of(records, done, records.count));
}

void
tsi_records_radix_sort(struct tsi_records records, uint64_t *scratch, int64_t from, int64_t to)
{
    if (records.count <= SMALL) {
        insert(records);
    } else if (from < to && from < records.count && to > 0) {
        sort_from_word(records, 0, scratch, from > 0 ? from : 0, to);
    }
}
