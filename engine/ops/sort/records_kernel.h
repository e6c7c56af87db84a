// SPDX-License-Identifier: Apache-2.0
//
// Records: a few keys (ordinal_kernel.h) side by side, in the order of the first that differs. An
// array of them is one of uint64 whose last axis has the words of one record after the other.

#ifndef TSI_OPS_SORT_RECORDS_KERNEL_H
#define TSI_OPS_SORT_RECORDS_KERNEL_H

#include "tessera/function.h"

// One for each input of a call, and an index.
#define TSI_RECORDS_WORDS_MAX (TESS_INPUTS_MAX + 1)

// The words of a record of "distinct"; one that counts nothing is not there.
enum {
    TSI_DISTINCT_KEY, // with one zero
    TSI_DISTINCT_FIRST,
    TSI_DISTINCT_VALUE, // the key of the first as it is
    TSI_DISTINCT_COUNT,
    TSI_DISTINCT_WORDS
};

struct tsi_records {
    uint64_t *data;
    int64_t count;
    int64_t words;
};

// All records of a box; false if it has none of so many words.
bool tsi_records_of(const tess_box *box, int64_t words, struct tsi_records *records);

// Puts the records of the ranks from `from` to below `to` in their places, and all others on their
// side of these. `scratch` has room for all. No input takes quadratic time.
void tsi_records_sort(struct tsi_records records, uint64_t *scratch, int64_t from, int64_t to);

// The same without vector instructions, in linear time whatever the keys are.
void tsi_records_radix_sort(struct tsi_records records, uint64_t *scratch, int64_t from,
                            int64_t to);

static inline bool
tsi_records_less(const uint64_t *a, const uint64_t *b, int64_t words)
{
    int64_t w = 0;
    while (w < words - 1 && a[w] == b[w]) {
        w++;
    }
    return a[w] < b[w];
}

static inline void
tsi_records_copy(uint64_t *restrict to, const uint64_t *restrict from, int64_t words)
{
    for (int64_t w = 0; w < words; w++) {
        to[w] = from[w];
    }
}

#endif
