// SPDX-License-Identifier: Apache-2.0
//
// Workers with unequal memory share a persisted array.

#include <criterion/criterion.h>

#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

enum { CHUNKS = 400, SMALL_CHUNKS = 40 };

// Returns the most chunks that one of three small workers holds, beside a large one.
static size_t
persist(uint64_t large_chunks, uint32_t duration_us)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    c.spill_bytes = UINT64_MAX;
    c.duration_us = duration_us;
    const uint32_t client = sched_case_client(&c);
    for (int i = 0; i < 3; i++) {
        sched_case_worker(&c, 1, (uint64_t)SMALL_CHUNKS * SCHED_CHUNK_BYTES);
    }
    sched_case_worker(&c, 1, large_chunks * SCHED_CHUNK_BYTES);
    sched_case_submit(&c, client, sched_program_leaves(CHUNKS, TSI_TARGET_KEEP));
    sched_case_play(&c);
    cr_assert_eq(c.ended, TESS_OK);
    size_t most = 0;
    for (int i = 0; i < 3; i++) {
        most = c.workers[i].store.count > most ? c.workers[i].store.count : most;
    }
    sched_case_fini(&c, 1);
    return most;
}

Test(sched_share, small_workers_take_only_what_fits_while_a_large_one_has_room)
{
    const size_t most = persist(CHUNKS, 1);
    cr_assert_leq(most, SMALL_CHUNKS);
    cr_assert_geq(most, SMALL_CHUNKS / 2);
}

Test(sched_share, all_workers_spill_if_none_has_room)
{
    cr_assert_gt(persist(SMALL_CHUNKS, 1), SMALL_CHUNKS);
}

Test(sched_share, all_workers_share_tasks_that_take_much_longer_than_spilling)
{
    cr_assert_gt(persist(CHUNKS, 10000), SMALL_CHUNKS);
}
