// SPDX-License-Identifier: Apache-2.0
//
// When many workers pause and go on, the scheduler waits longer before it repeats their work.

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "scheduler/core/sched_view.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

enum { WORKERS = 8, STEP_MS = 100 };

static void
start(struct sched_case *c)
{
    const struct tsi_sched_config config = tsi_sched_config_default();
    sched_case_init(c, &config);
    c->shallow = true;
    (void)sched_case_client(c);
    for (int i = 0; i < WORKERS; i++) {
        (void)sched_case_worker(c, 1, 0);
    }
    sched_case_poll(c);
}

// Lets time pass, while the first `count` workers send nothing.
static void
pause_workers(struct sched_case *c, int count, int ms)
{
    for (int passed = 0; passed < ms; passed += STEP_MS) {
        sched_case_wait(c, STEP_MS * TSI_MILLISECOND);
        for (int i = count; i < WORKERS; i++) {
            sched_case_feed(c, (struct tsi_sched_event){.kind = TSI_SCHED_WORKER_HEARD,
                                                        .peer = c->workers[i].peer});
        }
    }
}

// The milliseconds until the first `count` workers are found silent.
static int
time_silence(struct sched_case *c, int count)
{
    int ms = 0;
    pause_workers(c, 0, 2 * STEP_MS);
    sched_case_poll(c);
    do {
        pause_workers(c, count, STEP_MS);
        sched_case_poll(c);
        ms += STEP_MS;
    } while (sched_case_count(c, TSI_SCHED_WORKER_SILENT) == 0 && ms < 60000);
    return ms;
}

static int
time_silence_after_pause(int paused, int pause_ms, int calm_ms)
{
    struct sched_case c;
    start(&c);
    pause_workers(&c, paused, pause_ms);
    pause_workers(&c, 0, calm_ms);
    const int ms = time_silence(&c, 1);
    sched_case_fini(&c, 0);
    return ms;
}

Test(sched_overload, the_time_until_a_worker_is_silent_follows_the_pauses_of_many)
{
    cr_assert_eq(time_silence_after_pause(4, 700, 0) / 1000, 2);
    cr_assert_eq(time_silence_after_pause(4, 1500, 0) / 1000, 4);
    cr_assert_eq(time_silence_after_pause(WORKERS, 3000, 0) / 1000, 8);
}

Test(sched_overload, few_or_short_or_old_pauses_are_no_overload)
{
    cr_assert_eq(time_silence_after_pause(3, 3000, 0) / 1000, 1);
    cr_assert_eq(time_silence_after_pause(WORKERS, 300, 0) / 1000, 1);
    cr_assert_eq(time_silence_after_pause(WORKERS, 3000, 21000) / 1000, 1);
}

Test(sched_overload, many_workers_that_fail_at_once_are_noticed_as_usual)
{
    struct sched_case c;
    start(&c);
    cr_assert_eq(time_silence(&c, WORKERS - 1) / 1000, 1);
    sched_case_fini(&c, 0);
}

// Each worker gets one task, and all but one finish after `late_ms`. Returns the number of repeats
// after 0.9 s.
static uint64_t
count_repeats(int late_ms)
{
    struct sched_case c;
    start(&c);
    (void)sched_case_submit(&c, c.client, sched_program_leaves(WORKERS, TSI_TARGET_RUN));
    sched_case_hear(&c);
    sched_case_finish(&c, &c.workers[0], 0); // the usual time is now known
    pause_workers(&c, 0, late_ms);
    for (int i = 1; i < WORKERS - 1; i++) {
        sched_case_finish(&c, &c.workers[i], 0);
    }
    sched_case_hear(&c);
    pause_workers(&c, 0, 900 - late_ms);
    const uint64_t repeats = tsi_sched_view_repeats(c.sched);
    sched_case_fini(&c, 1);
    return repeats;
}

Test(sched_overload, a_task_is_not_overdue_while_those_of_many_workers_are_late_too)
{
    cr_assert_eq(count_repeats(0), 1);
    cr_assert_eq(count_repeats(300), 0);
}
