// SPDX-License-Identifier: Apache-2.0
//
// No loop here branches on a key.
//
// Lanes are sorted by Batcher's merge exchange: which keys are compared depends on their number
// alone, so all take the same steps.
//
// A selection splits the keys at a pivot and goes on with one side. The pivot comes from a sample,
// a little towards the middle from the rank that is wanted, so that this lies on the smaller side
// and near its end. Keys that defeat the samples are left to the radix sort.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"
#include "engine/ops/statistics/ranking_kernel.h"

#define LANES TSI_RANKING_LANES
#define SAMPLE 16
// Times that a selection may go through as many keys as it has; about twice is usual.
#define PASSES_MAX 3
// Processors compare signed integers of 64 bits only.
#define SIGN (UINT64_C(1) << 63)

#define READ_FLOATS(bits, type)                                                                    \
    static inline bool read_floats_##bits(const type *restrict in, int64_t count,                  \
                                          uint64_t *restrict keys)                                 \
    {                                                                                              \
        uint##bits##_t nans = 0;                                                                   \
        for (int64_t i = 0; i < count; i++) {                                                      \
            uint##bits##_t word;                                                                   \
            memcpy(&word, &in[i], sizeof word);                                                    \
            nans |= -(uint##bits##_t)(in[i] != in[i]);                                             \
            keys[i] = word ^ (-(word >> ((bits) - 1)) | (uint##bits##_t)1 << ((bits) - 1));        \
        }                                                                                          \
        return nans != 0;                                                                          \
    }
READ_FLOATS(32, float)
READ_FLOATS(64, double)

// A run with a NaN is read again, by the loop that gives all of them one key.
static bool
read_keys(const tess_box *box, int64_t first, int64_t count, int64_t rows, int64_t apart,
          uint64_t *keys)
{
    const bool is_float = box->dtype == TESS_F64 || box->dtype == TESS_F32;
    bool has_nan = false;
    for (int64_t row = 0; row < rows; row++) {
        const int64_t at = first + row * apart;
        uint64_t *const run = keys + row * LANES;
        if (is_float && !has_nan) {
            has_nan = box->dtype == TESS_F64
                          ? read_floats_64((const double *)box->data + at, count, run)
                          : read_floats_32((const float *)box->data + at, count, run);
        }
        if (!is_float || has_nan) {
            tsi_ordinal_read(box, at, count, 0, run, 1);
        }
    }
    return has_nan;
}

// exchange_blocks: every other block of `block` rows, from row `first` on, with the rows `apart`
// further.
#define SORT_ROWS(bits)                                                                            \
    static inline void exchange_##bits(int##bits##_t *restrict low, int##bits##_t *restrict high)  \
    {                                                                                              \
        for (int l = 0; l < LANES; l++) {                                                          \
            const int##bits##_t change = (low[l] ^ high[l]) & -(int##bits##_t)(low[l] > high[l]);  \
            low[l] ^= change;                                                                      \
            high[l] ^= change;                                                                     \
        }                                                                                          \
    }                                                                                              \
    static void exchange_blocks_##bits(int##bits##_t *rows, int64_t length, int64_t block,         \
                                       int64_t first, int64_t apart)                               \
    {                                                                                              \
        for (int64_t i = first; i + apart < length; i += 1 + (((i + 1) & block) ^ first)) {        \
            exchange_##bits(rows + i * LANES, rows + (i + apart) * LANES);                         \
        }                                                                                          \
    }                                                                                              \
    static void sort_rows_##bits(uint64_t *keys, int##bits##_t *rows, int64_t length)              \
    {                                                                                              \
        const uint64_t sign = UINT64_C(1) << ((bits) - 1);                                         \
        const int64_t half = INT64_C(1) << (63 - __builtin_clzll((uint64_t)(length - 1) | 1));     \
        for (int64_t i = 0; i < length * LANES; i++) {                                             \
            rows[i] = (int##bits##_t)(keys[i] ^ sign);                                             \
        }                                                                                          \
        for (int64_t block = half; block > 0; block /= 2) {                                        \
            exchange_blocks_##bits(rows, length, block, 0, block);                                 \
            for (int64_t reach = half; reach > block; reach /= 2) {                                \
                exchange_blocks_##bits(rows, length, block, block, reach - block);                 \
            }                                                                                      \
        }                                                                                          \
        for (int64_t i = 0; i < length * LANES; i++) {                                             \
            keys[i] = (uint##bits##_t)rows[i] ^ sign;                                              \
        }                                                                                          \
    }
SORT_ROWS(32)
SORT_ROWS(64)

static void
sort_lanes(uint64_t *keys, int64_t length, size_t bytes)
{
    alignas(64) int32_t narrow[TSI_RANKING_SHORT_MAX * LANES];
    if (bytes <= sizeof *narrow) {
        memset(narrow, 0, (size_t)length * LANES * sizeof *narrow); // for analyzers' sake
        sort_rows_32(keys, narrow, length);
    } else {
        sort_rows_64(keys, (int64_t *)keys, length);
    }
}

// Sorts `count` keys that are `step` apart; the largest key there is fills `sorted` up. The number
// of smaller keys is the place of the first of equal ones.
static inline void
sort_few(const uint64_t *keys, int64_t count, int64_t step, uint64_t sorted[SAMPLE])
{
    int64_t few[SAMPLE];
    tsi_vector_i64 places[SAMPLE / TSI_VECTOR_F64] = {0};
    for (int64_t i = 0; i < SAMPLE; i++) {
        const uint64_t absent = -(uint64_t)(i >= count);
        few[i] = (int64_t)((keys[(uint64_t)(i * step) & ~absent] | absent) ^ SIGN);
        sorted[i] = 0;
    }
    for (int v = 0; v < SAMPLE / TSI_VECTOR_F64; v++) {
        tsi_vector_i64 some;
        memcpy(&some, &few[v * TSI_VECTOR_F64], sizeof some);
        for (int i = 0; i < SAMPLE; i++) {
            places[v] -= some > few[i];
        }
    }
    for (int i = 0; i < SAMPLE; i++) {
        sorted[places[i / TSI_VECTOR_F64][i % TSI_VECTOR_F64]] = (uint64_t)few[i] ^ SIGN;
    }
    for (int i = 1; i < SAMPLE; i++) {
        sorted[i] = sorted[i] > sorted[i - 1] ? sorted[i] : sorted[i - 1];
    }
}

static uint64_t
choose_pivot(const uint64_t *keys, int64_t count, int64_t rank)
{
    uint64_t sample[SAMPLE];
    // A step that is odd does not keep time with the usual periods of data.
    sort_few(keys, SAMPLE, (count / SAMPLE - 1) | 1, sample);
    const int64_t place = rank * SAMPLE / count;
    return sample[place + 1 - 2 * (place / (SAMPLE / 2))];
}

// The least of `bound` and of the keys above `key`; `*equals` counts those that are `key`.
static uint64_t
find_next(const uint64_t *keys, int64_t count, uint64_t key, uint64_t bound, int64_t *equals)
{
    int64_t found = 0;
    for (int64_t i = 0; i < count; i++) {
        const uint64_t other = keys[i] | -(uint64_t)(keys[i] == key);
        bound = other < bound ? other : bound;
        found += keys[i] == key;
    }
    *equals = found;
    return bound;
}

static void
select_keys(const uint64_t *keys, int64_t count, uint64_t *scratch, int64_t rank, uint64_t pair[2])
{
    uint64_t *const rooms[2] = {scratch, scratch + count};
    uint64_t above = UINT64_MAX; // the least of the keys that were left behind as too large
    int turn = 0;
    for (int64_t budget = PASSES_MAX * count; count > SAMPLE && budget > 0; turn ^= 1) {
        uint64_t pivot = choose_pivot(keys, count, rank);
        int64_t below = TSI_ISA_NAME(tsi_quicksort).split(keys, count, pivot, rooms[turn]);
        if (below == 0) {
            pair[0] = pivot;
            pivot = find_next(keys, count, pivot, above, &below);
            if (rank < below) {
                pair[1] = rank + 1 < below ? pair[0] : pivot;
                return;
            }
            TSI_ISA_NAME(tsi_quicksort).split(keys, count, pivot, rooms[turn]);
        }
        const bool is_low = rank < below;
        budget -= count;
        above = is_low ? pivot : above;
        keys = rooms[turn] + (is_low ? 0 : below);
        count = is_low ? below : count - below;
        rank -= is_low ? 0 : below;
    }
    uint64_t few[SAMPLE];
    uint64_t *sorted = few;
    if (count > SAMPLE) {
        sorted = memcpy(rooms[turn], keys, (size_t)count * sizeof *keys);
        tsi_records_sort((struct tsi_records){sorted, count, 1}, rooms[turn ^ 1], rank, rank + 2);
    } else {
        sort_few(keys, count, 1, few);
    }
    pair[0] = sorted[rank];
    pair[1] = rank + 1 < count ? sorted[rank + 1] : above;
}

const struct tsi_ranking TSI_ISA_NAME(tsi_ranking) = {read_keys, sort_lanes, select_keys};
