// SPDX-License-Identifier: Apache-2.0
//
// A quicksort of keys in vector registers. Large parts are partitioned in place. Small ones are
// copied from one buffer to the other, without any branch that depends on a key. Parts that fit 16
// registers are finished by a bitonic network. Inputs that defeat the choice of pivots are left to
// the radix sort. An idle thread may take one side of a large partition.

#include <string.h>

#include "engine/base/team.h"
#include "engine/kernel/isa.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/records_kernel.h"

#if defined(TSI_ISA_avx2) || defined(TSI_ISA_avx512)
#define HAS_VECTORS 1
#include "engine/ops/sort/isa_network_kernel.h"
#else
#define HAS_VECTORS 0
#define WIDTH INT64_MAX
#endif

#if HAS_VECTORS
#define BATCH_VECTORS 8
#define BATCH (BATCH_VECTORS * WIDTH)

// Partitions one batch. Keys below `bound` go to `*low` and the others before `*high`, and both
// pointers advance. All keys are loaded first, so the stores may overwrite them.
INLINE void
split_batch(const uint64_t *keys, vector bound, uint64_t **low, uint64_t **high)
{
    vector batch[BATCH_VECTORS];
    TSI_UNROLL
    for (int v = 0; v < BATCH_VECTORS; v++) {
        batch[v] = load(keys + v * WIDTH);
    }
    TSI_UNROLL
    for (int v = 0; v < BATCH_VECTORS; v++) {
        const unsigned set = find_less(batch[v], bound);
        const vector parted = move_to_front(batch[v], set);
        store(*low, parted);
        store(*high - WIDTH, parted);
        *low += count_lanes(set);
        *high += count_lanes(set) - WIDTH;
    }
}
#endif

// Each key is written to both ends of the gap between the two sides, and one side keeps it.
static inline int64_t
split(const uint64_t *keys, int64_t count, uint64_t pivot, uint64_t *out)
{
    int64_t below = 0;
    int64_t i = 0;
    for (; i < count % WIDTH; i++) {
        const uint64_t key = keys[i];
        out[below] = out[below + count - i - 1] = key;
        below += key < pivot;
    }
#if HAS_VECTORS
    const vector bound = repeat(pivot);
    for (; i < count; i += WIDTH) {
        const vector some = load(keys + i);
        const unsigned set = find_less(some, bound);
        const vector parted = move_to_front(some, set);
        store(out + below, parted);
        store(out + (below + count - i - WIDTH), parted);
        below += count_lanes(set);
    }
#endif
    return below;
}

static int64_t
sift(const uint64_t *keys, int64_t count, struct tsi_keys_range range, uint64_t *out,
     uint64_t *below)
{
    int64_t kept = 0;
    int64_t less = 0;
    int64_t i = 0;
#if HAS_VECTORS
    for (; i + WIDTH <= count; i += WIDTH) {
        const vector some = load(keys + i);
        const unsigned low = find_less(some, repeat(range.least));
        const unsigned set = ~(low | find_less(repeat(range.most), some)) & ((1U << WIDTH) - 1);
        store(out + kept, move_to_front(some, set));
        kept += count_lanes(set);
        less += count_lanes(low);
    }
#endif
    for (; i < count; i++) {
        out[kept] = keys[i];
        kept += (keys[i] >= range.least) & (keys[i] <= range.most);
        less += keys[i] < range.least;
    }
    *below += (uint64_t)less;
    return kept;
}

#if HAS_VECTORS

// From so many keys on, a better pivot is worth a sorted sample.
#define SAMPLED_MIN 2048
#define SAMPLE 32
// Parts that do not fit the first-level cache twice are partitioned in place.
#define IN_PLACE_MIN 2048
#define AHEAD (4 * BATCH)
// Partitions that may be unbalanced on the way to any key.
#define FAILURES_MAX 12
// Sides of at least so many keys are worth another thread.
#define SHARED_MIN 32768

// Keys that are yet to be sorted into `result`, which is either `keys` or `spare`.
struct part {
    uint64_t *keys;
    uint64_t *spare;
    uint64_t *result;
    int64_t count;
};

static inline uint64_t
median_of(uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t low = a < b ? a : b;
    const uint64_t high = a ^ b ^ low;
    const uint64_t upper = high < c ? high : c;
    return low > upper ? low : upper;
}

// Sample `i` lies at the fractional part of i times the golden ratio. Equal steps would meet the
// same place in every period of the data, such as the sorted sequences that a merge has put
// together.
static inline uint64_t
sample_of(const uint64_t *keys, int64_t count, uint64_t i)
{
    const uint64_t fraction = (i + 1) * UINT64_C(0x9E3779B97F4A7C15) >> 48;
    return keys[(uint64_t)count * fraction >> 16];
}

static inline uint64_t
median_from(const uint64_t *keys, int64_t count, uint64_t i)
{
    return median_of(sample_of(keys, count, i), sample_of(keys, count, i + 1),
                     sample_of(keys, count, i + 2));
}

static inline uint64_t
choose_pivot(const uint64_t *keys, int64_t count)
{
    if (count < SAMPLED_MIN) {
        return median_of(median_from(keys, count, 0), median_from(keys, count, 3),
                         median_from(keys, count, 6));
    }
    uint64_t sample[SAMPLE];
    for (uint64_t i = 0; i < SAMPLE; i++) {
        sample[i] = sample_of(keys, count, i);
    }
    sort_by_network(sample, SAMPLE, sample);
    return sample[SAMPLE / 2];
}

// The keys at both ends are set aside, which leaves room to write there. The next batch is read
// from the end that has less room.
static int64_t
split_in_place(uint64_t *keys, int64_t count, uint64_t pivot)
{
    uint64_t aside[3 * BATCH];
    const int64_t front = BATCH + count % BATCH;
    memcpy(aside, keys + count - BATCH, BATCH * sizeof *keys);
    memcpy(aside + BATCH, keys, 2 * BATCH * sizeof *keys);
    uint64_t *low = keys;
    uint64_t *high = keys + count;
    const uint64_t *first = keys + front;
    const uint64_t *end = high - BATCH;
    while (first < end) {
        const bool is_front = first - low < high - end;
        const uint64_t *batch = is_front ? first : end - BATCH;
        if (end - first > 2 * AHEAD) {
            TSI_UNROLL
            for (int at = 0; at < BATCH; at += 8) {
                __builtin_prefetch(batch + (is_front ? AHEAD : -AHEAD) + at);
            }
        }
        first += is_front ? BATCH : 0;
        end -= is_front ? 0 : BATCH;
        split_batch(batch, repeat(pivot), &low, &high);
    }
    return low - keys + split(aside, BATCH + front, pivot, low);
}

static void
fill(uint64_t *keys, int64_t count, uint64_t key)
{
    for (int64_t i = 0; i < count; i++) {
        keys[i] = key;
    }
}

// The arguments of sort_part().
struct side {
    struct part part;
    uint64_t least;
    uint64_t most;
    int failures;
};

static void sort_part(struct part part, uint64_t least, uint64_t most, int failures);

static tess_status
sort_side(void *sides, int64_t index, struct tsi_error *)
{
    const struct side *side = (const struct side *)sides + index;
    sort_part(side->part, side->least, side->most, side->failures);
    return TESS_OK;
}

// The keys are from `least` to `most`. A pivot that equals `least` separates its own copies, which
// are then done.
static void
sort_part(struct part part, uint64_t least, uint64_t most, int failures)
{
    while (part.count > NETWORK_MAX && failures < FAILURES_MAX) {
        const uint64_t pivot = choose_pivot(part.keys, part.count);
        if (least == UINT64_MAX) {
            fill(part.result, part.count, least);
            return;
        }
        const uint64_t bound = pivot + (pivot == least);
        const bool is_in_place = part.count >= IN_PLACE_MIN;
        const int64_t below = is_in_place ? split_in_place(part.keys, part.count, bound)
                                          : split(part.keys, part.count, bound, part.spare);
        const int64_t above = part.count - below;
        if (!is_in_place) {
            part = (struct part){part.spare, part.keys, part.result, part.count};
        }
        failures += below < part.count / 16 || above < part.count / 16;
        if (pivot == least) {
            fill(part.result, below, least);
        } else if (below >= SHARED_MIN && above >= SHARED_MIN) {
            struct side sides[] = {
                {{part.keys, part.spare, part.result, below}, least, pivot, failures},
                {{part.keys + below, part.spare + below, part.result + below, above},
                 bound,
                 most,
                 failures}};
            (void)tsi_team_for(2, sort_side, sides, NULL);
            return;
        } else {
            sort_part((struct part){part.keys, part.spare, part.result, below}, least, pivot,
                      failures);
        }
        part = (struct part){part.keys + below, part.spare + (is_in_place ? 0 : below),
                             part.result + below, above};
        least = bound;
    }
    if (part.count > NETWORK_MAX) {
        tsi_records_radix_sort((struct tsi_records){part.keys, part.count, 1}, part.spare, 0,
                               part.count);
        memmove(part.result, part.keys, (size_t)part.count * sizeof *part.keys);
    } else if (part.count > 0) {
        sort_range_by_network(part.keys, part.count, part.result, least, most);
    }
}

static void
sort(uint64_t *keys, int64_t count, uint64_t *scratch)
{
    sort_part((struct part){keys, scratch, keys, count}, 0, UINT64_MAX, 0);
}

const struct tsi_quicksort TSI_ISA_NAME(tsi_quicksort) = {sort, split, sift};
#else
const struct tsi_quicksort TSI_ISA_NAME(tsi_quicksort) = {NULL, split, sift};
#endif
