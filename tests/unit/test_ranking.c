// SPDX-License-Identifier: Apache-2.0
//
// Selections and sorts of lanes against qsort(), in every instruction set that runs here.

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "engine/kernel/kernel.h"
#include "engine/kernel/levels.h"
#include "engine/ops/statistics/ranking_kernel.h"
#include "tests/support/random.h"

static const struct tsi_ranking *
loops_of(size_t set)
{
    return TSI_AT_LEVEL(&tsi_ranking, tsi_kernel_of((int)set)->level);
}

static bool
runs_here(size_t set)
{
    return tsi_kernel_of((int)set) != NULL;
}

static int
compare(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

static uint64_t
draw(struct test_random *random, uint64_t seed, int64_t i)
{
    const uint64_t bits = test_random_bits(random);
    const uint64_t kinds[] = {bits,
                              bits % 4 - 2,
                              (uint64_t)i,
                              -(uint64_t)i,
                              UINT64_MAX,
                              bits % 10 == 0 ? bits : 0,
                              (uint64_t)i % 7 << 61 | bits >> 8};
    return kinds[seed % (sizeof kinds / sizeof *kinds)];
}

Test(ranking, a_selection_finds_a_rank_and_the_next)
{
    for (uint64_t seed = 0; seed < 700; seed++) {
        struct test_random random = {seed};
        const int64_t count = test_random_between(&random, 1, seed % 2 == 0 ? 40 : 400);
        uint64_t keys[400];
        uint64_t sorted[400];
        uint64_t *scratch = malloc(2 * (size_t)count * sizeof *scratch);
        for (int64_t i = 0; i < count; i++) {
            keys[i] = sorted[i] = draw(&random, seed, i);
        }
        qsort(sorted, (size_t)count, sizeof *sorted, compare);
        int wrong = 0;
        for (size_t set = 0; runs_here(set); set++) {
            for (int64_t rank = 0; rank < count; rank++) {
                uint64_t pair[2];
                loops_of(set)->select(keys, count, scratch, rank, pair);
                wrong +=
                    pair[0] != sorted[rank] || (rank + 1 < count && pair[1] != sorted[rank + 1]);
            }
        }
        free(scratch);
        cr_assert_eq(wrong, 0, "seed %d", (int)seed);
    }
}

static bool
sorts_lanes(const struct tsi_ranking *set, int64_t length, size_t bytes)
{
    static uint64_t keys[TSI_RANKING_SHORT_MAX * TSI_RANKING_LANES];
    static uint64_t wanted[TSI_RANKING_SHORT_MAX * TSI_RANKING_LANES];
    struct test_random random = {(uint64_t)length};
    for (int64_t l = 0; l < TSI_RANKING_LANES; l++) {
        uint64_t line[TSI_RANKING_SHORT_MAX];
        for (int64_t i = 0; i < length; i++) {
            line[i] = draw(&random, (uint64_t)l, i) & UINT64_MAX >> (64 - 8 * bytes);
            keys[i * TSI_RANKING_LANES + l] = line[i];
        }
        qsort(line, (size_t)length, sizeof *line, compare);
        for (int64_t i = 0; i < length; i++) {
            wanted[i * TSI_RANKING_LANES + l] = line[i];
        }
    }
    set->sort_lanes(keys, length, bytes);
    return memcmp(keys, wanted, (size_t)length * TSI_RANKING_LANES * sizeof *keys) == 0;
}

Test(ranking, lanes_of_every_length_are_sorted)
{
    for (size_t set = 0; runs_here(set); set++) {
        for (int length = 1; length <= TSI_RANKING_SHORT_MAX; length++) {
            cr_assert(sorts_lanes(loops_of(set), length, 4), "length %d", length);
            cr_assert(sorts_lanes(loops_of(set), length, 8), "length %d", length);
        }
    }
}
