// SPDX-License-Identifier: Apache-2.0
//
// Workers run functions of the modules that their operator loaded, and say what went wrong with
// them: one that is missing, crashes, has no end, or gives other results each time.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/processes.h"

enum { COUNT = 1000 };

static double out[COUNT];

static tess_array *
call(const char *function, tess_array *x)
{
    return tess_map_elements(&(tess_apply){.function = function}, &x, 1);
}

static tess_array *
numbers(tess_session *session)
{
    static double data[COUNT];
    for (int i = 0; i < COUNT; i++) {
        data[i] = i;
    }
    return tess_from_memory(session, data, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(170));
}

static void
expect_halves(tess_session *session)
{
    const tess_status status = tess_compute(call("halve", numbers(session)), out, sizeof out);
    test_check(status == TESS_OK, "halve: %s", tess_session_error(session));
    for (int i = 0; i < COUNT; i++) {
        test_check(2 * out[i] == i, "half of %d is %g", i, out[i]);
    }
}

static void
expect_words(const char *message, const char *const *words)
{
    puts(message);
    for (; *words != NULL; words++) {
        test_check(strstr(message, *words) != NULL, "no \"%s\" in: %s", *words, message);
    }
}

static void
expect_failure(tess_array *x, tess_status status, const char *const *words)
{
    const tess_status have = tess_compute(x, out, sizeof out);
    expect_words(tess_session_error(tess_array_session(x)), words);
    test_check(have == status, "%s instead of %s", tess_status_name(have),
               tess_status_name(status));
}

static void
check_cancel(tess_session *session)
{
    tess_array *x = call("linger", numbers(session));
    tess_future *future = tess_submit(&x, (void *[]){out}, (size_t[]){sizeof out}, 1);
    test_log_wait("worker-0.log", "it lingers", 1, 60000);
    tess_future_cancel(future);
    test_check(tess_future_wait(future, -1) == TESS_ECANCELLED, "it was not cancelled");
    tess_future_free(future);
}

static void
check_loading(const char *halve)
{
    char message[256];
    const char *const argv[] = {test_program("tessera-worker"), "--module", "nowhere.so", NULL};
    test_check(test_wait(test_start("wrong.log", argv), 60000) == 2, "a worker without its module");
    test_check(test_log_count("wrong.log", "nowhere.so") == 1, "it does not name the file once");
    test_check(tess_module_load(test_program("../tests/blas_that_exits.so"), message,
                                sizeof message) == TESS_EFORMAT,
               "%s", message);
    expect_words(message, (const char *[]){"is not a module", NULL});
    test_check(tess_module_load(halve, message, sizeof message) == TESS_OK, "%s", message);
    tess_session *session = tess_session_open("embedded");
    expect_halves(session);
    tess_session_close(session);
}

int
main(void)
{
    struct test_cluster cluster = {.scheduler = 0};
    char halve[TEST_PATH_MAX];
    char unruly[TEST_PATH_MAX];
    test_place_open(200);
    snprintf(halve, sizeof halve, "%s", test_program("../tests/halve.so"));
    snprintf(unruly, sizeof unruly, "%s", test_program("../tests/unruly_module.so"));
    check_loading(halve);
    setenv("TESSERA_CHECK_CALLS", "1", 1);
    test_scheduler_start(&cluster, NULL);
    const char *const argv[] = {test_program("tessera-worker"),
                                cluster.file,
                                "--name",
                                "w0",
                                "--nthreads",
                                "1",
                                "--module",
                                halve,
                                "--module",
                                unruly,
                                NULL};
    cluster.workers[cluster.worker_count++] = test_start("worker-0.log", argv);
    test_workers_await(&cluster, 1);
    tess_session *session = test_session(&cluster);
    expect_failure(call("absent", call("linger", numbers(session))), TESS_EINVAL,
                   (const char *[]){"\"absent\"", "--module", "w0", NULL});
    test_check(test_log_count("worker-0.log", "it lingers") == 0, "a task has run");
    expect_failure(call("write_nothing", numbers(session)), TESS_EINVAL,
                   (const char *[]){"write_nothing gave other results", NULL});
    check_cancel(session);
    expect_failure(call("crash", numbers(session)), TESS_ELOST,
                   (const char *[]){"(crash)", "in crash of chunk 3", "w0", "signal 6", NULL});
    expect_halves(session);
    tess_session_close(session);
    test_cluster_stop(&cluster);
    puts("module: ok");
    return EXIT_SUCCESS;
}
