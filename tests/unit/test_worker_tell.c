// SPDX-License-Identifier: Apache-2.0
//
// Which completions share a report.

#include <criterion/criterion.h>

#include "tests/support/worker_case.h"

enum { PEER = 91, TASK_US = 1001 };

// A worker of one thread with the four tasks of operation 0, and `later` ready tasks behind them.
static void
start(struct worker_case *c, uint32_t gather_us, uint32_t later)
{
    worker_case_init(c, 1, UINT64_MAX);
    tsi_worker_free(c->worker, NULL, NULL, NULL);
    c->worker = tsi_worker_new(&(struct tsi_worker_config){
        .threads = 1, .memory_bytes = UINT64_MAX, .gather_us = gather_us});
    worker_case_feed(c, (struct tsi_worker_event){
                            .kind = TSI_WORKER_PROGRAM,
                            .program = {.job = CASE_JOB, .program = c->program},
                        });
    for (uint32_t task = 0; task < 4; task++) {
        worker_case_assign(c, task, 0);
    }
    worker_case_poll(c);
    for (uint32_t i = 0; i < later; i++) {
        const struct tsi_location inputs[] = {
            {.key = tsi_key_of(CASE_JOB, 12 + i), .peer = PEER},
            {.key = tsi_key_of(CASE_KEPT_JOB, CASE_KEPT_BASE + i), .peer = PEER},
        };
        worker_case_assign_from(c, 16 + i, 1, inputs, 2);
        worker_case_poll(c);
        worker_case_fetched(c, inputs[0].key);
        worker_case_fetched(c, inputs[1].key);
    }
    worker_case_poll(c);
}

// Ends the running task, and returns the number of completions that are reported.
static size_t
finish_with(struct worker_case *c, uint32_t duration_us, uint64_t bytes)
{
    worker_case_feed(c, (struct tsi_worker_event){
                            .kind = TSI_WORKER_EXECUTED,
                            .executed = {.status = TESS_OK,
                                         .handle = worker_case_handle(c),
                                         .bytes = bytes,
                                         .duration_us = duration_us},
                        });
    worker_case_poll(c);
    const struct worker_case_action *done = worker_case_first(c, TSI_WORKER_REPORT_DONE);
    return done != NULL ? done->action.done.count : 0;
}

static size_t
finish(struct worker_case *c, uint32_t duration_us)
{
    return finish_with(c, duration_us, CASE_CHUNK_BYTES);
}

static void
expect_reports(uint32_t gather_us, uint32_t later, uint32_t duration_us, const size_t counts[4])
{
    struct worker_case c;
    start(&c, gather_us, later);
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(finish(&c, duration_us), counts[i], "after task %d", i);
    }
    worker_case_fini(&c);
}

Test(worker_tell, completions_after_the_first_wait_until_a_new_operation_starts)
{
    expect_reports(8 * TASK_US, 4, TASK_US, (size_t[]){1, 0, 0, 3});
}

Test(worker_tell, completions_wait_no_longer_than_the_limit)
{
    expect_reports(2 * TASK_US, 4, TASK_US, (size_t[]){1, 0, 2, 1});
    expect_reports(2 * TASK_US, 4, TASK_US + 1, (size_t[]){1, 1, 1, 1});
    expect_reports(0, 4, TASK_US, (size_t[]){1, 1, 1, 1});
}

Test(worker_tell, completions_are_reported_before_the_worker_runs_out_of_tasks)
{
    expect_reports(8 * TASK_US, 1, TASK_US, (size_t[]){1, 0, 2, 1});
    expect_reports(8 * TASK_US, 0, TASK_US, (size_t[]){1, 1, 1, 1});
}

Test(worker_tell, completions_do_not_wait_for_a_function)
{
    struct worker_case c;
    start(&c, 8 * TASK_US, 4);
    c.program->ops[0].work = TSI_WORK_CALL;
    cr_assert_eq(finish(&c, TASK_US), 1);
    cr_assert_eq(finish(&c, TASK_US), 1);
    worker_case_fini(&c);
}

Test(worker_tell, a_large_output_is_reported_at_once)
{
    struct worker_case c;
    start(&c, 8 * TASK_US, 4);
    cr_assert_eq(finish(&c, TASK_US), 1);
    cr_assert_eq(finish_with(&c, TASK_US, 64 << 10), 0);
    cr_assert_eq(finish_with(&c, TASK_US, (64 << 10) + 1), 2);
    worker_case_fini(&c);
}
