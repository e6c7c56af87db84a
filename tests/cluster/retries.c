// SPDX-License-Identifier: Apache-2.0
//
// The option `retries` of a session, embedded and on a cluster whose worker is this process.

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#include "tests/support/processes.h"

enum { CHUNKS = 4 };

static atomic_int runs[CHUNKS];
static atomic_int wish;

// Copies its input, after it has failed for each chunk as often as the first argument says.
static tess_status
flaky(tess_task *task)
{
    const int run = ++runs[task->chunk];
    if (run <= task->arguments.integers[0]) {
        return task->fail(task, (tess_status)task->arguments.integers[1], "attempt %d", run);
    }
    memcpy(task->results[0].data, task->inputs[0].data, sizeof(double));
    return TESS_OK;
}

static tess_session *
open_with(const char *where, int64_t retries)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.retries = retries;
    return tess_session_open_with(where, &options);
}

// `words` is a part of the message, or NULL if the computation succeeds.
static void
expect(tess_session *session, int64_t failures, tess_status status, int most_runs,
       const char *words)
{
    static const double values[CHUNKS] = {1, 2, 3, 4};
    double found[CHUNKS] = {0};
    const int64_t integers[] = {failures, status};
    const tess_apply apply = {.function = "flaky",
                              .arguments = {.integers = integers, .integer_count = 2}};
    tess_array *x =
        tess_from_memory(session, values, TESS_F64, TESS_SHAPE(CHUNKS), NULL, TESS_CHUNKS(1));
    for (int i = 0; i < CHUNKS; i++) {
        runs[i] = 0;
    }
    const tess_status ended = tess_compute(tess_map_blocks(&apply, &x, 1), found, sizeof found);
    const char *text = tess_session_error(session);
    const bool is_error = (int)status > TESS_RUNNING && status < TESS_STATUS_COUNT;
    const tess_status failure = is_error ? status : TESS_EINTERNAL;
    test_check(ended == (words != NULL ? failure : TESS_OK), "it ended with '%s'", text);
    test_check(words == NULL || strstr(text, words) != NULL, "the message is '%s'", text);
    for (int i = 0; i < CHUNKS; i++) {
        test_check(words != NULL ? runs[i] <= most_runs
                                 : runs[i] == most_runs && found[i] == values[i],
                   "chunk %d ran %d times", i, (int)runs[i]);
    }
}

// Each failure has its own session, and comes last, since its other tasks may still be running.
static void
check_retries(const char *where, int64_t retries, tess_status status, int most_runs,
              const char *words)
{
    tess_session *session = open_with(where, retries);
    expect(session, 0, status, 1, NULL);
    expect(session, most_runs - 1, status, most_runs, NULL);
    expect(session, most_runs, status, most_runs, words);
    tess_session_close(session);
}

static tess_worker_wish
ask(void *)
{
    return (tess_worker_wish)atomic_load(&wish);
}

static void *
work(void *file)
{
    char message[512];
    tess_worker_options options = TESS_WORKER_OPTIONS_INIT;
    options.scheduler = file;
    options.threads = 1;
    options.ask = ask;
    test_check(tess_worker_run(&options, message, sizeof message) == TESS_OK, "%s", message);
    return NULL;
}

int
main(void)
{
    struct test_cluster cluster = {.scheduler = 0};
    pthread_t worker;
    test_place_open(120);
    test_check(tess_function_register(&(tess_function){"flaky", flaky, NULL}) == TESS_OK,
               "no function");
    const int64_t invalid[] = {-1, TESS_RETRIES_MAX + 1};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        tess_session *session = open_with("embedded", invalid[i]);
        test_check(tess_session_status(session) == TESS_EINVAL, "invalid retries were accepted");
        tess_session_close(session);
    }
    check_retries("embedded", 0, TESS_EINVAL, 1, "attempt 1 (not tried again: retries is 0)");
    check_retries("embedded", 0, TESS_ENOMEM, 1, "attempt 1 (not tried again");
    check_retries("embedded", 1, TESS_RUNNING, 2, "returned 1 instead of TESS_OK");
    check_retries("embedded", 2, TESS_EINVAL, 3, "attempt 3 (tried 3 times)");
    check_retries("embedded", 2, TESS_ESHAPE, 1, "attempt 1 (not tried again: it would fail");
    check_retries("embedded", 3, TESS_EIO, 4, "attempt 4 (tried 4 times, with pauses");

    test_scheduler_start(&cluster, NULL);
    atomic_store(&wish, TESS_WORKER_GO_ON);
    test_check(pthread_create(&worker, NULL, work, cluster.file) == 0, "no thread");
    test_workers_await(&cluster, 1);
    check_retries(cluster.file, 2, TESS_EINVAL, 3, "attempt 3 (tried 3 times)");
    check_retries(cluster.file, 0, TESS_RUNNING, 1, "returned 1 instead of TESS_OK");
    check_retries(cluster.file, 1, TESS_STATUS_COUNT, 2, "TESS_EINVAL: attempt 2 (tried 2 times)");
    atomic_store(&wish, TESS_WORKER_STOP);
    pthread_join(worker, NULL);
    test_cluster_stop(&cluster);
    return 0;
}
