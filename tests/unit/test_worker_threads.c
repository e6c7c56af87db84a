// SPDX-License-Identifier: Apache-2.0
//
// Which tasks a worker's loop executes itself. While it does, it sends no heartbeats and hears of
// no cancellation.

#include <criterion/criterion.h>
#include <poll.h>
#include <unistd.h>

#include "engine/program/program.h"
#include "worker/loop/pool.h"

enum { ROUNDS = 200, ASLEEP_US = 500, PATIENCE_MS = 60000 };

// The task's output exists already, so it ends at once.
static void
start(struct tsi_pool *pool, uint32_t run, uint64_t cost_ns)
{
    static const struct tsi_program program;
    struct tsi_attempt_slot *slot = tsi_attempts_prepare(tsi_pool_attempts(pool), run, 0, 0);
    slot->program = &program;
    slot->is_made = true;
    slot->place = tsi_buf_new(8);
    cr_assert(slot->place != NULL);
    tsi_pool_start(pool, run, cost_ns);
}

static void
finish(struct tsi_pool *pool, size_t count)
{
    uint32_t runs[TSI_ATTEMPT_SLOTS];
    struct pollfd polled = {.fd = tsi_pool_fd(pool), .events = POLLIN};
    tsi_pool_wake(pool, false);
    while (count > 0) {
        const size_t ended = tsi_pool_ended(pool, runs);
        for (size_t i = 0; i < ended; i++) {
            tsi_buf_unref(tsi_pool_attempts(pool)->slots[runs[i]].output);
        }
        count -= ended;
        cr_assert(count == 0 || poll(&polled, 1, PATIENCE_MS) == 1);
    }
    usleep(ASLEEP_US);
}

Test(worker_threads, the_loop_leaves_a_long_task_to_a_thread_that_is_still_waking)
{
    struct tsi_pool *pool = tsi_pool_new(1, NULL, NULL, NULL);
    cr_assert(pool != NULL);
    for (int round = 0; round < ROUNDS; round++) {
        start(pool, 0, UINT64_MAX);
        cr_assert(!tsi_pool_run_here(pool));
        tsi_pool_wake(pool, false);
        cr_assert(!tsi_pool_run_here(pool));
        finish(pool, 1);
    }
    tsi_pool_free(pool);
}

Test(worker_threads, the_loop_executes_a_short_task_after_a_long_one_has_ended)
{
    struct tsi_pool *pool = tsi_pool_new(1, NULL, NULL, NULL);
    cr_assert(pool != NULL);
    bool has_run_here = false;
    for (int round = 0; round < 100 * ROUNDS && !has_run_here; round++) {
        start(pool, 0, UINT64_MAX);
        finish(pool, 1);
        start(pool, 0, 1);
        has_run_here = tsi_pool_run_here(pool); // only if the thread sleeps by now
        finish(pool, 1);
    }
    cr_assert(has_run_here);
    tsi_pool_free(pool);
}
