// SPDX-License-Identifier: Apache-2.0
//
// Which completions share a report.

#include <criterion/criterion.h>

#include "tests/support/worker_case.h"

enum { BUSY_US = 20000, IDLE_US = 3000, LONG_US = 10000, SHORT_US = 1000 };

static const uint64_t start_ns = 5000000;

// A worker that has begun the four tasks of operation 0.
static void
start(struct worker_case *c, int threads, uint64_t memory_bytes, struct tsi_gathering gathering)
{
    worker_case_init(c, threads, memory_bytes);
    c->gathering = gathering;
    c->now_ns = start_ns;
    for (uint32_t task = 0; task < 4; task++) {
        worker_case_assign(c, task, 0);
    }
    worker_case_poll(c);
}

static size_t
count_reported(struct worker_case *c)
{
    worker_case_poll(c);
    const struct worker_case_action *done = worker_case_first(c, TSI_WORKER_REPORT_DONE);
    return done != NULL ? done->action.done.count : 0;
}

// Ends a run, and returns the number of completions that are reported.
static size_t
finish(struct worker_case *c, uint32_t run, uint32_t duration_us)
{
    worker_case_feed(c, (struct tsi_worker_event){
                            .kind = TSI_WORKER_EXECUTED,
                            .executed = {.run = run,
                                         .status = TESS_OK,
                                         .handle = worker_case_handle(c),
                                         .bytes = CASE_CHUNK_BYTES,
                                         .duration_us = duration_us},
                        });
    return count_reported(c);
}

static void
expect_reports(uint32_t busy_us, uint64_t memory_bytes, uint32_t task_us, const size_t counts[4])
{
    struct worker_case c;
    start(&c, 1, memory_bytes, (struct tsi_gathering){.busy_us = busy_us});
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(finish(&c, 0, task_us), counts[i], "after task %d", i);
    }
    cr_assert_eq(tsi_worker_deadline(c.worker), UINT64_MAX);
    worker_case_fini(&c);
}

Test(worker_gather, completions_wait_only_if_the_scheduler_allows_it)
{
    expect_reports(0, UINT64_MAX, LONG_US, (size_t[]){1, 1, 1, 1});
}

Test(worker_gather, a_worker_reports_once_before_it_runs_out_of_tasks_and_once_at_the_end)
{
    expect_reports(BUSY_US, UINT64_MAX, LONG_US, (size_t[]){0, 0, 3, 1});
    expect_reports(BUSY_US, UINT64_MAX, SHORT_US, (size_t[]){1, 0, 0, 3});
}

Test(worker_gather, outputs_that_wait_take_at_most_an_eighth_of_the_memory)
{
    expect_reports(BUSY_US, (uint64_t)8 * CASE_CHUNK_BYTES, LONG_US, (size_t[]){0, 2, 1, 1});
}

Test(worker_gather, a_task_that_does_not_end_holds_no_report_beyond_the_deadline)
{
    struct worker_case c;
    start(&c, 1, UINT64_MAX, (struct tsi_gathering){.busy_us = BUSY_US});
    cr_assert_eq(finish(&c, 0, LONG_US), 0);
    cr_assert_eq(tsi_worker_deadline(c.worker), start_ns + UINT64_C(1000) * BUSY_US);
    c.now_ns = tsi_worker_deadline(c.worker) - 1;
    cr_assert_eq(count_reported(&c), 0);
    c.now_ns++;
    cr_assert_eq(count_reported(&c), 1);
    worker_case_fini(&c);
}

Test(worker_gather, a_worker_with_an_idle_thread_waits_for_the_shorter_time)
{
    struct worker_case c;
    start(&c, 4, UINT64_MAX, (struct tsi_gathering){BUSY_US, IDLE_US});
    cr_assert_eq(finish(&c, 0, LONG_US), 0);
    cr_assert_eq(finish(&c, 1, LONG_US), 0);
    c.now_ns += UINT64_C(1000) * IDLE_US;
    cr_assert_eq(count_reported(&c), 2);
    cr_assert_eq(finish(&c, 2, LONG_US), 0);
    cr_assert_eq(finish(&c, 3, LONG_US), 2);
    worker_case_fini(&c);
}

Test(worker_gather, the_completions_of_a_users_function_do_not_wait)
{
    struct worker_case c;
    worker_case_init(&c, 1, UINT64_MAX);
    c.gathering.busy_us = BUSY_US;
    c.program->ops[0].work = TSI_WORK_CALL;
    c.program->ops[0].call.function = "mine";
    for (uint32_t task = 0; task < 4; task++) {
        worker_case_assign(&c, task, 0);
    }
    worker_case_poll(&c);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(finish(&c, 0, LONG_US), 1);
    }
    worker_case_fini(&c);
}
