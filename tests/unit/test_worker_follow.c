// SPDX-License-Identifier: Apache-2.0
//
// Tasks whose inputs are made by earlier assignments of the same worker.

#include <criterion/criterion.h>

#include "tests/support/worker_case.h"

// Assigns task 0, and task 12, which reads its chunk and one of the client. Returns the sequence of
// the former.
static uint32_t
start(struct worker_case *c)
{
    const struct tsi_location held = {.key = tsi_key_of(CASE_JOB, 4), .peer = CASE_PEER};
    worker_case_init(c, 1, UINT64_MAX);
    const uint32_t sequence = worker_case_assign(c, 0, 5);
    worker_case_assign_from(c, 12, 1, &held, 1);
    return sequence;
}

static void
expect_ends(const struct worker_case *c, enum tsi_attempt_end leader)
{
    const uint32_t tasks[] = {0, 12};
    const enum tsi_attempt_end ends[] = {leader, TSI_ATTEMPT_RETRACTED};
    int count = 0;
    cr_assert_eq(worker_case_count(c, TSI_WORKER_REPORT_ENDED), 2);
    for (int i = 0; i < c->action_count && count < 2; i++) {
        const struct tsi_worker_action *action = &c->actions[i].action;
        if (action->kind == TSI_WORKER_REPORT_ENDED) {
            cr_assert(action->ended.task == tasks[count] && action->ended.end == ends[count]);
            count++;
        }
    }
    cr_assert_eq(tsi_worker_stats(c->worker).assignments, 0);
}

Test(worker_follow, a_follower_runs_on_the_output_of_its_leader)
{
    struct worker_case c;
    start(&c);
    worker_case_poll(&c);
    cr_assert_eq(worker_case_first(&c, TSI_WORKER_EXECUTE)->action.execute.task, 0);
    cr_assert_eq(worker_case_count(&c, TSI_WORKER_FETCH), 1);
    worker_case_fetched(&c, tsi_key_of(CASE_JOB, 4));
    const void *made = worker_case_executed(&c, 0);
    worker_case_poll(&c);
    const struct worker_case_action *run = worker_case_first(&c, TSI_WORKER_EXECUTE);
    cr_assert(run->action.execute.task == 12 && run->inputs[0] == made);
    worker_case_fini(&c);
}

Test(worker_follow, a_follower_is_given_back_with_a_leader_that_is_retracted)
{
    struct worker_case c;
    const uint32_t sequence = start(&c);
    worker_case_feed(
        &c, (struct tsi_worker_event){.kind = TSI_WORKER_RETRACT, .retract = {&sequence, 1}});
    worker_case_poll(&c);
    expect_ends(&c, TSI_ATTEMPT_RETRACTED);
    worker_case_fini(&c);
}

Test(worker_follow, a_follower_is_given_back_if_its_leader_fails)
{
    struct worker_case c;
    start(&c);
    worker_case_poll(&c);
    worker_case_feed(&c, (struct tsi_worker_event){.kind = TSI_WORKER_EXECUTED,
                                                   .executed = {.status = TESS_EIO, .text = "no"}});
    worker_case_poll(&c);
    expect_ends(&c, TSI_ATTEMPT_FAILED);
    worker_case_fini(&c);
}
