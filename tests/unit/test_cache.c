// SPDX-License-Identifier: Apache-2.0
//
// What the cache of decoded chunks admits and evicts. Each test has a process of its own.

#include "engine/base/cache.h"

#include <criterion/criterion.h>
#include <string.h>

#include "tests/support/random.h"

enum {
    CHUNK_BYTES = 1 << 16,
    CAPACITY_CHUNKS = 16,
    CAPACITY_BYTES = CAPACITY_CHUNKS * CHUNK_BYTES
};

static void
open_cache(void)
{
    tsi_cache_fit(8 * (uint64_t)CAPACITY_BYTES);
}

static void
close_cache(void)
{
    tsi_cache_fit(0);
    cr_assert_eq(tsi_cache_bytes(), 0);
}

TestSuite(cache, .init = open_cache, .fini = close_cache);

static struct tsi_cache_key
key_of_chunk(uint64_t chunk)
{
    return (struct tsi_cache_key){.source = 30000, .name = {.low = chunk + 1, .high = 7}};
}

static uint64_t source_chunks;

// Reads a chunk, each of whose bytes is its number. Returns whether that needed no decoding.
static bool
read_through_cache(uint64_t chunk, bool is_partial, uint64_t room_bytes)
{
    const struct tsi_cache_miss miss = {key_of_chunk(chunk), CHUNK_BYTES, is_partial, room_bytes,
                                        source_chunks};
    struct tsi_cache_entry *entry = tsi_cache_find(miss.key);
    const bool is_hit = entry != NULL;
    if (is_hit) {
        cr_assert_eq(entry->data[CHUNK_BYTES - 1], (unsigned char)chunk);
    } else {
        entry = tsi_cache_admit(&miss);
    }
    if (!is_hit && entry != NULL) {
        memset(entry->data, (int)chunk, entry->bytes);
        tsi_cache_publish(entry);
    }
    tsi_cache_release(entry);
    cr_assert_leq(tsi_cache_bytes(), CAPACITY_BYTES);
    return is_hit;
}

Test(cache, stays_empty_during_scans_that_it_could_not_hold)
{
    for (uint64_t i = 0; i < 300; i++) {
        cr_assert_not(read_through_cache(i % 100, true, UINT64_MAX));
        cr_assert_eq(tsi_cache_bytes(), 0);
    }
}

Test(cache, has_a_small_set_from_its_third_read_on)
{
    for (uint64_t i = 0; i < 50; i++) {
        cr_assert_eq(read_through_cache(i % 10, false, UINT64_MAX), i >= 20);
    }
}

Test(cache, keeps_the_first_of_many_small_arrays_that_are_read_in_part)
{
    source_chunks = 3;
    for (uint64_t i = 0; i < 100; i++) {
        cr_assert_not(read_through_cache(i, true, UINT64_MAX));
        cr_assert_gt(4 * (uint64_t)CHUNK_BYTES, tsi_cache_bytes());
    }
    for (uint64_t i = 0; i < source_chunks; i++) {
        cr_assert(read_through_cache(i, true, UINT64_MAX));
    }
}

Test(cache, holds_only_the_current_chunk_of_a_loop_over_steps)
{
    int decodings = 0;
    for (uint64_t step = 0; step < 1000; step++) {
        decodings += !read_through_cache(step / 10, true, UINT64_MAX);
        cr_assert_gt(2 * (uint64_t)CHUNK_BYTES, tsi_cache_bytes());
    }
    cr_assert_eq(decodings, 101);
}

Test(cache, does_not_grow_without_room)
{
    for (int i = 0; i < 5; i++) {
        cr_assert_not(read_through_cache(1, true, CHUNK_BYTES - 1));
    }
}

Test(cache, keeps_an_evicted_entry_until_it_is_released)
{
    for (int i = 0; i < 2; i++) {
        read_through_cache(5, false, UINT64_MAX);
    }
    struct tsi_cache_entry *entry = tsi_cache_find(key_of_chunk(5));
    cr_assert_not_null(entry);
    cr_assert(tsi_cache_drop_oldest());
    cr_assert_not(tsi_cache_drop_oldest());
    cr_assert_eq(tsi_cache_find(key_of_chunk(5)), NULL);
    cr_assert_eq(entry->data[0], 5);
    tsi_cache_release(entry);
}

Test(cache, is_bounded_and_correct_for_random_reads)
{
    struct test_random random = {3};
    int hits = 0;
    for (int i = 0; i < 5000; i++) {
        const uint64_t chunk = (uint64_t)test_random_between(&random, 0, 40);
        hits += read_through_cache(chunk, i % 3 == 0, UINT64_MAX);
        if (i % 97 == 0) {
            (void)tsi_cache_drop_oldest();
        }
    }
    cr_assert_gt(hits, 1000);
}
