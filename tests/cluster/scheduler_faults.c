// SPDX-License-Identifier: Apache-2.0
//
// A scheduler that stops and goes on, or dies and is started again: computes go on, or the call
// tells why there is no result, and workers and sessions find the new one by themselves.

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/cluster_run.h"
#include "tests/support/held_task.h"

// How many tasks a compute takes when nothing happens.
static uint64_t
tasks_undisturbed(const struct test_cluster *cluster)
{
    struct test_run run = test_run_start(cluster);
    held_task_keep_last(false);
    test_check(tess_future_wait(run.future, 40000) == TESS_OK, "%s",
               tess_session_error(run.session));
    const uint64_t tasks = tess_session_report(run.session).tasks;
    test_run_end(&run, "nothing happened");
    return tasks;
}

// A scheduler that stands still for longer than its patience does not blame the workers for it:
// nobody is lost, and nothing is computed again.
static void
scheduler_stops_and_goes_on(void)
{
    static const char *const flags[] = {"--worker-ttl", "1500ms", NULL};
    struct test_cluster cluster;
    const int lost = test_log_count("scheduler.log", "no heartbeat");
    test_cluster_start_with(&cluster, flags, 2, NULL);
    const uint64_t tasks = tasks_undisturbed(&cluster);
    struct test_run run = test_run_start(&cluster);
    test_check(test_wait_progress(run.future, 20), "the compute ended too early");
    test_signal(cluster.scheduler, SIGSTOP);
    test_sleep_ms(2500);
    test_signal(cluster.scheduler, SIGCONT);
    held_task_keep_last(false);
    test_check(tess_future_wait(run.future, 40000) == TESS_OK, "the scheduler was stopped: %s",
               tess_session_error(run.session));
    const uint64_t ran = tess_session_report(run.session).tasks;
    test_check(ran == tasks, "%llu tasks were run, and %llu when nothing happens",
               (unsigned long long)ran, (unsigned long long)tasks);
    test_run_end(&run, "the scheduler was stopped");
    test_cluster_stop(&cluster);
    test_check(test_log_count("scheduler.log", "workers_lost=0") == 1, "workers were lost");
    test_check(test_log_count("scheduler.log", "no heartbeat") == lost,
               "a scheduler that was stopped lost its workers");
}

static void
scheduler_is_killed(void)
{
    struct test_cluster cluster;
    test_cluster_start(&cluster, 2, 1);
    struct test_run run = test_run_start(&cluster);
    test_check(test_wait_progress(run.future, 20), "the compute ended too early");
    test_scheduler_kill(&cluster);
    const tess_status status = tess_future_wait(run.future, 30000);
    test_check(status == TESS_ECONNECT, "the scheduler was killed: %s: %s",
               tess_status_name(status), tess_session_error(run.session));
    test_check(strstr(tess_session_error(run.session), "gone") != NULL, "the message is “%s”",
               tess_session_error(run.session));
    const uint64_t start = test_now_ms();
    test_run_free(&run);
    test_check(test_now_ms() - start < 20000, "closing a session of a dead scheduler takes long");

    test_scheduler_start(&cluster, NULL);
    test_workers_await(&cluster, 2);
    run = test_run_start(&cluster);
    test_run_end(&run, "the scheduler was started again");
    test_cluster_stop(&cluster);
}

static void
sum_is(tess_array *x, double expected)
{
    double sum = 0;
    const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
    test_check(status == TESS_OK && sum == expected, "%s: the sum is %g instead of %g",
               tess_status_name(status), sum, expected);
}

// The scheduler that is there now knows nothing of `old`, which was kept by the last one, and gives
// the number of its job to another.
static void
chunks_are_not_mistaken(tess_session *session, tess_array *old)
{
    double sum = 0;
    tess_array *ones = tess_ones(session, TESS_SHAPE(1000), TESS_CHUNKS(100), TESS_F64);
    test_check(tess_persist(ones) == TESS_OK, "%s", tess_session_error(session));
    const tess_status status = tess_compute(tess_sum(old, TESS_AXES_ALL), &sum, sizeof sum);
    test_check(status == TESS_ELOST &&
                   strstr(tess_session_error(session), "tess_release()") != NULL,
               "chunks of another scheduler: %s: %s", tess_status_name(status),
               tess_session_error(session));
    test_check(tess_persist(old) == TESS_ELOST, "lost chunks are said to be kept");
    tess_release(old);
    sum_is(old, 499500);
    sum_is(ones, 1000);
    test_check(tess_persist(old) == TESS_OK, "%s", tess_session_error(session));
    sum_is(old, 499500);
}

static void
session_connects_again(bool had_journal)
{
    const char *const flags[] = {"--journal", test_place("lost.journal"), NULL};
    struct test_cluster cluster;
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    double sum = 0;
    options.connect_timeout_ms = 5000;
    test_cluster_start_with(&cluster, had_journal ? flags : NULL, 2, NULL);
    tess_session *session = tess_session_open_with(cluster.file, &options);
    tess_array *old = tess_arange(session, 0, 1000, 1, TESS_CHUNKS(100), TESS_F64);
    test_check(tess_persist(old) == TESS_OK, "%s", tess_session_error(session));
    test_scheduler_kill(&cluster);
    if (!had_journal) {
        tess_array *x = tess_ones(session, TESS_SHAPE(10), TESS_CHUNKS(10), TESS_F64);
        const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
        test_check(status == TESS_ECONNECT &&
                       strstr(tess_session_error(session), "did not come back within") != NULL,
                   "nobody is there: %s: %s", tess_status_name(status),
                   tess_session_error(session));
    }
    // One that is waiting for the scheduler is told as well.
    tess_array *waiting = tess_sum(old, TESS_AXES_ALL);
    void *out = &sum;
    const size_t bytes = sizeof sum;
    tess_future *future = tess_submit(&waiting, &out, &bytes, 1);
    test_scheduler_start(&cluster, NULL);
    chunks_are_not_mistaken(session, old);
    const tess_status status = tess_future_wait(future, 30000);
    test_check(status == TESS_ELOST, "it ended with %s", tess_status_name(status));
    tess_future_free(future);
    tess_session_close(session);
    test_cluster_stop(&cluster);
}

static void
persisted_array_outlasts_a_compute_that_gives_up(void)
{
    struct test_cluster cluster;
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    double sum = 0;
    options.scheduler_timeout_ms = 1000;
    test_cluster_start(&cluster, 1, 1);
    tess_session *session = tess_session_open_with(cluster.file, &options);
    tess_array *x = tess_arange(session, 0, 1000, 1, TESS_CHUNKS(100), TESS_F64);
    test_check(tess_persist(x) == TESS_OK, "%s", tess_session_error(session));
    test_signal(cluster.scheduler, SIGSTOP);
    const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
    test_signal(cluster.scheduler, SIGCONT);
    test_check(status == TESS_ECONNECT &&
                   strstr(tess_session_error(session), "has not responded") != NULL,
               "%s: %s", tess_status_name(status), tess_session_error(session));
    sum_is(x, 499500);
    tess_session_close(session);
    test_cluster_stop(&cluster);
}

// What a scheduler was sent and never read is computed by the next one.
static void
unread_compute_is_sent_again(void)
{
    struct test_cluster cluster;
    double sum = 0;
    test_cluster_start(&cluster, 1, 1);
    tess_session *session = test_session(&cluster);
    tess_array *x =
        tess_sum(tess_arange(session, 0, 1000, 1, TESS_CHUNKS(100), TESS_F64), TESS_AXES_ALL);
    void *out = &sum;
    const size_t bytes = sizeof sum;
    test_signal(cluster.scheduler, SIGSTOP);
    tess_future *future = tess_submit(&x, &out, &bytes, 1);
    test_sleep_ms(100);
    test_scheduler_kill(&cluster);
    test_scheduler_start(&cluster, NULL);
    const tess_status status = tess_future_wait(future, 20000);
    test_check(status == TESS_OK && sum == 499500, "%s: %s: the sum is %g",
               tess_status_name(status), tess_session_error(session), sum);
    tess_future_free(future);
    tess_session_close(session);
    test_cluster_stop(&cluster);
}

int
main(void)
{
    test_place_open(200);
    held_task_open();
    scheduler_stops_and_goes_on();
    persisted_array_outlasts_a_compute_that_gives_up();
    scheduler_is_killed();
    session_connects_again(false);
    session_connects_again(true);
    unread_compute_is_sent_again();
    test_nothing_was_refused();
    puts("ok");
    return EXIT_SUCCESS;
}
