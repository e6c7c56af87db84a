// SPDX-License-Identifier: Apache-2.0
//
// A short job beside the long tasks of another client.

#include <criterion/criterion.h>

#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

enum { LONG_US = 500000, WORKERS = 3, LONG_JOB = 1 };

static void
hear_twice(struct sched_case *c)
{
    sched_case_hear(c);
    sched_case_hear(c); // what follows from tasks that were given back
}

// The worker runs its tasks in the order of their arrival: a long one, and then all short ones up
// to the next long one.
static void
work(struct sched_case *c, struct sched_case_worker *worker)
{
    do {
        cr_assert_gt(worker->tasks.count, 0);
        c->duration_us = worker->tasks.items[0].job == LONG_JOB ? LONG_US : 10;
        sched_case_finish(c, worker, 0);
        hear_twice(c);
    } while (worker->tasks.items[0].job != LONG_JOB);
}

// Returns how many long tasks end before a job of 64 chunks and several stages does.
static int
count_waits(int long_tasks_before)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t patient = sched_case_client(&c);
    const uint32_t hasty = sched_case_client(&c);
    for (int i = 0; i < WORKERS; i++) {
        sched_case_worker(&c, 1, 0);
    }
    sched_case_submit(&c, patient, sched_program_calls(2000, "smooth"));
    sched_case_hear(&c);
    for (int i = 0; i < long_tasks_before; i++) {
        work(&c, &c.workers[i % WORKERS]);
    }
    sched_case_submit(&c, hasty, sched_program_chain(64, 3, TSI_TARGET_RUN));
    hear_twice(&c);
    int waits = 0;
    for (; c.ended == TESS_RUNNING; waits++) {
        work(&c, &c.workers[waits % WORKERS]);
    }
    cr_assert_eq(c.ended, TESS_OK);
    sched_case_fini(&c, 1);
    return waits;
}

Test(sched_fair, the_first_free_thread_runs_a_whole_short_job)
{
    cr_assert_eq(count_waits(0), 1);
    cr_assert_eq(count_waits(1), 1);
    cr_assert_eq(count_waits(200), 1);
}
