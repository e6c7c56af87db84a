// SPDX-License-Identifier: Apache-2.0
//
// Which job fails when a nanny tells of the functions that ran, and what a blocked worker gives up.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/clock.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

static void
feed(struct sched_case *c, struct tsi_sched_event event)
{
    sched_case_feed(c, event);
    sched_case_poll(c);
}

static void
die(struct sched_case *c, uint32_t worker, struct tsi_suspects suspects)
{
    feed(c, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_LEFT,
                                     .peer = worker,
                                     .worker_left = {.text = "signal", .suspects = suspects}});
}

Test(sched_blame, a_certain_crash_fails_its_job_at_once)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_leaves(3, TSI_TARGET_RUN));
    const tsi_key key = tsi_key_of(job, 2);
    sched_case_poll(&c);
    die(&c, worker, (struct tsi_suspects){&key, 1, true});
    cr_assert(c.ended == TESS_ELOST);
    sched_case_fini(&c, 0);
}

Test(sched_blame, a_scheduler_that_retries_crashes_counts_them_like_other_losses)
{
    struct sched_case c;
    struct tsi_sched_config config = tsi_sched_config_default();
    config.kills_max = 4;
    config.retries_crashes = true;
    sched_case_init(&c, &config);
    const uint32_t client = sched_case_client(&c);
    const uint32_t job = sched_case_submit(&c, client, sched_program_leaves(1, TSI_TARGET_RUN));
    const tsi_key key = tsi_key_of(job, 0);
    for (int death = 0; death < 4; death++) {
        const uint32_t worker = sched_case_worker(&c, 1, 0);
        sched_case_poll(&c);
        cr_assert(sched_case_assigned(&c, worker) == 1);
        die(&c, worker, (struct tsi_suspects){&key, 1, true});
    }
    cr_assert(c.ended == TESS_ELOST);
    cr_assert(strstr(c.ended_text, "4 workers were lost") != NULL, "%s", c.ended_text);
    sched_case_fini(&c, 0);
}

Test(sched_blame, a_job_is_not_blamed_for_the_function_of_another)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t job = sched_case_submit(&c, client, sched_program_leaves(1, TSI_TARGET_RUN));
    const tsi_key keys[] = {tsi_key_of(job + 1, 0), tsi_key_of(job, 0)};
    for (size_t death = 0; death < 8; death++) {
        const uint32_t worker = sched_case_worker(&c, 2, 0);
        sched_case_poll(&c);
        die(&c, worker, (struct tsi_suspects){keys, 1 + death % 2, true});
    }
    const uint32_t last = sched_case_worker(&c, 1, 0);
    sched_case_poll(&c);
    cr_assert(sched_case_assigned(&c, last) == 1);
    sched_case_done(&c, last, sched_case_assignment(&c, last, 0));
    sched_case_poll(&c);
    cr_assert(c.ended == TESS_OK);
    sched_case_fini(&c, 0);
}

Test(sched_blame, a_worker_is_not_sidelined_by_a_task_that_takes_its_usual_time)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t blocked = sched_case_worker(&c, 1, 0);
    sched_case_submit(&c, client, sched_program_leaves(2, TSI_TARGET_RUN));
    sched_case_hear(&c);
    c.duration_us = 2000000;
    sched_case_finish(&c, sched_case_crew(&c, blocked), 0);
    sched_case_wait(&c, TSI_SECOND);
    feed(&c, (struct tsi_sched_event){
                 .kind = TSI_SCHED_WORKER_BLOCKED, .peer = blocked, .is_blocked = true});
    sched_case_worker(&c, 1, 0);
    sched_case_poll(&c);
    cr_assert(sched_case_count(&c, TSI_SCHED_RETRACT) == 0);
    sched_case_wait(&c, 7200 * TSI_MILLISECOND);
    sched_case_poll(&c);
    cr_assert(sched_case_count(&c, TSI_SCHED_RETRACT) == 1);
    sched_case_fini(&c, 1);
}

Test(sched_blame, a_blocked_worker_keeps_its_tasks_until_another_is_idle)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t blocked = sched_case_worker(&c, 1, 0);
    sched_case_submit(&c, client, sched_program_leaves(3, TSI_TARGET_RUN));
    sched_case_poll(&c);
    c.now_ns += TSI_SECOND;
    feed(&c, (struct tsi_sched_event){
                 .kind = TSI_SCHED_WORKER_BLOCKED, .peer = blocked, .is_blocked = true});
    cr_assert(sched_case_count(&c, TSI_SCHED_RETRACT) == 0);
    sched_case_worker(&c, 1, 0);
    sched_case_poll(&c);
    cr_assert(sched_case_count(&c, TSI_SCHED_RETRACT) == 1);
    sched_case_fini(&c, 1);
}
