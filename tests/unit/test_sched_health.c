// SPDX-License-Identifier: Apache-2.0
//
// Where failed tasks are retried, and when a worker is set aside.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/clock.h"
#include "scheduler/core/sched_view.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

// The first workers of the crew are sick.
struct ward {
    struct sched_case c;
    int sick_count;
    enum tsi_attempt_end end; // of their tasks, unless `status` is TESS_OK
    tess_status status;
    uint32_t sick_us; // the time of their tasks
    int sick_tasks;   // that they were given
    int asides;
};

static void
admit(struct ward *w, int workers)
{
    sched_case_init(&w->c, NULL);
    w->c.host = "node";
    sched_case_client(&w->c);
    for (int i = 0; i < workers; i++) {
        sched_case_worker(&w->c, 1, 0);
    }
}

static void
answer(struct ward *w, int index)
{
    struct sched_case_worker *worker = &w->c.workers[index];
    const struct tsi_assignment task = tsi_vec_pop(&worker->tasks);
    const bool is_sick = index < w->sick_count;
    w->sick_tasks += is_sick ? 1 : 0;
    w->c.duration_us = is_sick ? w->sick_us : 10000;
    if (is_sick && w->status != TESS_OK) {
        sched_case_end(&w->c, worker->peer, &task, w->end, w->status, "no such file");
    } else {
        // The crew checks that only chunks that it holds are freed.
        cr_assert(tsi_map_put(&worker->store, tsi_key_of(task.job, task.task), 1));
        sched_case_done(&w->c, worker->peer, &task);
    }
}

// A healthy worker answers one task in each round of 10 ms. Returns the status of the job.
static tess_status
run(struct ward *w, int64_t tasks)
{
    w->c.ended = TESS_RUNNING;
    sched_case_submit(&w->c, w->c.client, sched_program_leaves(tasks, TSI_TARGET_RUN));
    for (int round = 0; w->c.ended == TESS_RUNNING; round++) {
        cr_assert(round < 10000);
        sched_case_hear(&w->c);
        w->asides += (int)sched_case_count(&w->c, TSI_SCHED_WORKER_ASIDE);
        w->c.now_ns += 10 * TSI_MILLISECOND;
        for (int i = 0; i < w->c.worker_count; i++) {
            const bool is_busy =
                i < w->sick_count && w->sick_us > 0 && round % (int)(w->sick_us / 10000) != 0;
            if (w->c.workers[i].tasks.count > 0 && !is_busy) {
                answer(w, i);
            }
        }
    }
    return w->c.ended;
}

static struct tsi_sched_worker_view
view_first(const struct ward *w)
{
    return tsi_sched_view_worker(w->c.sched, w->c.workers[0].peer);
}

Test(sched_health, a_worker_that_fails_where_others_succeed_is_set_aside_for_a_while)
{
    struct ward w = {.sick_count = 1, .status = TESS_EIO};
    admit(&w, 4);
    cr_assert_eq(run(&w, 300), TESS_OK);
    cr_assert_eq(w.asides, 1);
    cr_assert_leq(w.sick_tasks, 20, "%d", w.sick_tasks);
    cr_assert_not_null(strstr(view_first(&w).why_aside, "no such file"));

    sched_case_wait(&w.c, 2 * TSI_SECOND);
    cr_assert_eq(view_first(&w).aside_ns, 0);
    cr_assert_eq(run(&w, 300), TESS_OK);
    cr_assert_gt(view_first(&w).aside_ns, 2 * TSI_SECOND);

    sched_case_wait(&w.c, 4 * TSI_SECOND);
    w = (struct ward){.c = w.c, .sick_count = 1, .sick_us = 10000};
    cr_assert_eq(run(&w, 300), TESS_OK);
    cr_assert_geq(w.sick_tasks, 60);
    cr_assert_eq(w.asides, 0);
    sched_case_fini(&w.c, 0);
}

Test(sched_health, one_healthy_worker_is_enough_for_every_error_that_may_be_local)
{
    const tess_status statuses[] = {TESS_EIO, TESS_EFORMAT, TESS_EACCESS, TESS_ENOMEM};
    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        struct ward w = {.sick_count = 5, .status = statuses[i]};
        admit(&w, 6);
        cr_assert_eq(run(&w, 1), TESS_OK);
        cr_assert_eq(w.sick_tasks, 5);
        sched_case_fini(&w.c, 0);
    }
}

Test(sched_health, a_task_that_fails_everywhere_fails_soon_and_names_the_worker)
{
    struct ward w = {.sick_count = 40, .status = TESS_EIO};
    admit(&w, 40);
    cr_assert_eq(run(&w, 1), TESS_EIO);
    cr_assert_eq(w.sick_tasks, 8);
    cr_assert_str_eq(w.c.ended_text, "no such file (tried on 8 workers) [worker w9 on node]");
    cr_assert_eq(run(&w, 1000), TESS_EIO);
    cr_assert(w.c.now_ns < 3 * TSI_SECOND);
    cr_assert_eq(w.asides, 0);
    sched_case_fini(&w.c, 0);
}

Test(sched_health, an_error_that_cannot_depend_on_the_machine_is_final)
{
    struct ward w = {.sick_count = 1, .status = TESS_EINDEX};
    admit(&w, 2);
    cr_assert_eq(run(&w, 1), TESS_EINDEX);
    sched_case_fini(&w.c, 0);
}

Test(sched_health, the_last_worker_is_called_back)
{
    struct ward w = {.sick_count = 1, .status = TESS_EIO};
    admit(&w, 2);
    cr_assert_eq(run(&w, 50), TESS_OK);
    cr_assert_gt(view_first(&w).aside_ns, 0);
    sched_case_leave(&w.c, w.c.workers[1].peer, true, NULL);
    cr_assert_eq(view_first(&w).aside_ns, 0);
    sched_case_fini(&w.c, 0);
}

Test(sched_health, a_worker_is_set_aside_if_it_is_far_slower_than_the_others)
{
    for (uint32_t times = 2; times <= 20; times += 18) {
        struct ward w = {.sick_count = 1, .sick_us = times * 10000};
        admit(&w, 4);
        cr_assert_eq(run(&w, 300), TESS_OK);
        cr_assert_eq(w.asides, times == 20 ? 1 : 0);
        sched_case_fini(&w.c, 0);
    }
}

Test(sched_health, a_full_disk_fails_a_job_only_if_all_disks_are_full)
{
    for (int sick_count = 1; sick_count <= 2; sick_count++) {
        struct ward w = {.sick_count = sick_count, .end = TSI_ATTEMPT_REFUSED, .status = TESS_EIO};
        admit(&w, 2);
        cr_assert_eq(run(&w, 50), sick_count == 1 ? TESS_OK : TESS_EIO);
        sched_case_fini(&w.c, 0);
    }
}

// The first worker finishes no task, so only the time in which it gives tasks back is known.
static bool
is_set_aside_for_retractions(uint64_t delay_ns)
{
    struct ward w = {.sick_count = 4, .sick_us = 60000}; // such tasks explain a late reply
    admit(&w, 4);
    w.c.workers[0].retract_ns = delay_ns;
    for (int step = 0; step < 5 && view_first(&w).aside_ns == 0; step++) {
        const uint32_t job =
            sched_case_submit(&w.c, w.c.client, sched_program_leaves(40, TSI_TARGET_RUN));
        for (int round = 0; round < 40; round++) {
            w.c.now_ns += 5 * TSI_MILLISECOND;
            sched_case_hear(&w.c);
            for (int i = 1; i < 4; i++) {
                while (w.c.workers[i].tasks.count > 0) {
                    answer(&w, i);
                }
            }
        }
        sched_case_cancel(&w.c, w.c.client, job);
        sched_case_hear(&w.c);
    }
    const bool is_aside = view_first(&w).aside_ns > 0;
    sched_case_fini(&w.c, 0);
    return is_aside;
}

Test(sched_health, a_worker_is_set_aside_if_it_is_slow_to_give_tasks_back)
{
    cr_assert(is_set_aside_for_retractions(100 * TSI_MILLISECOND));
    cr_assert_not(is_set_aside_for_retractions(0));
}
