// SPDX-License-Identifier: Apache-2.0
//
// Runs of tasks: what one message assigns, and how often workers are asked to report.

#include <criterion/criterion.h>

#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

enum { DELAY_US = 200, CHAINS = 4, LENGTH = 3 };

// Returns the first of `workers` that have one thread each.
static uint32_t
start(struct sched_case *c, int workers, uint32_t delay_us, struct tsi_program *program)
{
    sched_case_init(c, NULL);
    c->delay_us = delay_us;
    for (int i = 0; i < workers; i++) {
        sched_case_worker(c, 1, 0);
    }
    sched_case_submit(c, sched_case_client(c), program);
    sched_case_poll(c);
    return c->workers[0].peer;
}

static struct tsi_program *
make_chains(void)
{
    return sched_program_chain(CHAINS, LENGTH, TSI_TARGET_RUN);
}

static struct tsi_gathering
get_gathering(const struct sched_case *c)
{
    return sched_case_action(c, TSI_SCHED_ASSIGN, 0)->assign.gathering;
}

Test(sched_follow, one_message_has_the_sources_and_their_readers)
{
    struct sched_case c;
    const uint32_t worker = start(&c, 1, DELAY_US, make_chains());
    cr_assert_eq(sched_case_count(&c, TSI_SCHED_ASSIGN), 1);
    cr_assert_eq(sched_case_assigned(&c, worker), CHAINS * LENGTH);
    cr_assert_eq(sched_case_action(&c, TSI_SCHED_ASSIGN, 0)->assign.location_count, 0);
    sched_case_fini(&c, 1);
}

Test(sched_follow, a_worker_in_the_same_process_gets_only_ready_tasks_and_reports_at_once)
{
    struct sched_case c;
    const uint32_t worker = start(&c, 1, 0, make_chains());
    cr_assert_eq(sched_case_assigned(&c, worker), CHAINS);
    cr_assert_eq(get_gathering(&c).busy_us, 0);
    sched_case_fini(&c, 1);
}

Test(sched_follow, followers_do_not_keep_sources_from_other_workers)
{
    struct sched_case c;
    start(&c, CHAINS, DELAY_US, make_chains());
    for (int i = 0; i < CHAINS; i++) {
        cr_assert_eq(sched_case_assigned(&c, c.workers[i].peer), LENGTH);
    }
    sched_case_fini(&c, 1);
}

Test(sched_follow, a_task_with_inputs_on_two_workers_waits)
{
    struct sched_case c;
    start(&c, 2, DELAY_US, sched_program_join(2));
    cr_assert_eq(sched_case_assigned(&c, c.workers[0].peer), 1);
    cr_assert_eq(sched_case_assigned(&c, c.workers[1].peer), 1);
    sched_case_fini(&c, 1);
}

Test(sched_follow, a_returned_follower_does_not_cut_the_pause_of_a_failed_task_short)
{
    struct sched_case c;
    const uint32_t worker = start(&c, 1, DELAY_US, sched_program_chain(1, 2, TSI_TARGET_RUN));
    const struct tsi_assignment leader = *sched_case_assignment(&c, worker, 0);
    const struct tsi_assignment follower = *sched_case_assignment(&c, worker, 1);
    sched_case_end(&c, worker, &leader, TSI_ATTEMPT_FAILED, TESS_EIO, "no");
    sched_case_end(&c, worker, &follower, TSI_ATTEMPT_RETRACTED, TESS_OK, NULL);
    sched_case_poll(&c);
    cr_assert_eq(sched_case_assigned(&c, worker), 0);
    c.now_ns += tsi_sched_config_default().retry_pause_ns;
    sched_case_poll(&c);
    cr_assert_not_null(sched_case_assignment(&c, worker, 0));
    sched_case_fini(&c, 1);
}

Test(sched_follow, the_workers_of_a_larger_cluster_report_less_often)
{
    struct sched_case few;
    struct sched_case many;
    start(&few, 2, DELAY_US, make_chains());
    start(&many, SCHED_CASE_WORKERS_MAX, DELAY_US, make_chains());
    cr_assert(get_gathering(&few).busy_us > 0 && get_gathering(&few).idle_us == 0);
    cr_assert_gt(get_gathering(&many).busy_us, 2 * get_gathering(&few).busy_us);
    cr_assert_gt(get_gathering(&many).idle_us, 0);
    sched_case_fini(&few, 1);
    sched_case_fini(&many, 1);
}

Test(sched_follow, after_a_loss_workers_report_each_task_at_once)
{
    struct sched_case c;
    const uint32_t worker = start(&c, 2, DELAY_US, make_chains());
    sched_case_leave(&c, worker, false, "it was killed");
    sched_case_poll(&c);
    cr_assert_eq(get_gathering(&c).busy_us, 0);
    sched_case_fini(&c, 1);
}

Test(sched_follow, a_loss_counts_for_a_follower_whose_input_was_not_reported)
{
    struct sched_case c;
    uint32_t worker = start(&c, 1, DELAY_US, sched_program_chain(1, 2, TSI_TARGET_RUN));
    for (int lost = 1; lost < tsi_sched_config_default().kills_max; lost++) {
        sched_case_leave(&c, worker, false, "it was killed");
        worker = sched_case_worker(&c, 1, 0);
        sched_case_poll(&c);
        const struct tsi_assignment source = *sched_case_assignment(&c, worker, 0);
        sched_case_done(&c, worker, &source);
        sched_case_poll(&c);
    }
    sched_case_leave(&c, worker, false, "it was killed");
    sched_case_poll(&c);
    cr_assert_eq(sched_case_count(&c, TSI_SCHED_JOB_ENDED), 1);
    sched_case_fini(&c, 0);
}
