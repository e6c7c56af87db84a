// SPDX-License-Identifier: Apache-2.0
//
// A child of fork() finds its parent's sessions: they answer at once, and its own work.

#include "tests/support/api.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/support/processes.h"

// Runs `work` in a child that has ten seconds; its answer is the child's exit status. Assertions
// are for the parent, so the child gives the number of the line that it did not get beyond.
static void
in_child(int (*work)(tess_session *, tess_array *, tess_future *), tess_session *s, tess_array *x,
         tess_future *future)
{
    int status = 0;
    const pid_t child = fork();
    if (child == 0) {
        alarm(10);
        _exit(work(s, x, future));
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert(WIFEXITED(status), "the child ended by signal %d", WTERMSIG(status));
    cr_assert_eq(WEXITSTATUS(status), 0, "the child failed at line %d", WEXITSTATUS(status));
}

#define NEEDS(condition)                                                                           \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            return __LINE__ & 0xFF;                                                                \
        }                                                                                          \
    } while (0)

static double
sum_of_squares(tess_session *s)
{
    double sum = 0;
    tess_array *x = tess_arange(s, 0, 3000, 1, TESS_CHUNKS(100), TESS_F64);
    return tess_compute(tess_matmul(x, x), &sum, sizeof sum) == TESS_OK ? sum : -1;
}

static int
use_all(tess_session *s, tess_array *x, tess_future *future)
{
    double out[4];
    NEEDS(tess_session_status(s) == TESS_ECLOSED);
    NEEDS(strstr(tess_session_error(s), "forked") != NULL);
    NEEDS(tess_array_count(x) == 4);
    NEEDS(tess_compute(x, out, sizeof out) == TESS_ECLOSED);
    NEEDS(tess_persist(x) == TESS_ECLOSED);
    NEEDS(tess_array_status(tess_sum(x, TESS_AXES_ALL)) == TESS_ECLOSED);
    tess_release(x);
    tess_array_free(x);
    NEEDS(tess_future_poll(future) == TESS_ECLOSED);
    NEEDS(tess_future_wait(future, -1) == TESS_ECLOSED);
    tess_future_cancel(future);
    tess_future_free(future);
    tess_session_close(s);
    return 0;
}

static int
use_own(tess_session *s, tess_array *, tess_future *)
{
    tess_session *own = open_embedded(2);
    NEEDS(sum_of_squares(own) == 8995500500.0);
    tess_session_close(s);
    NEEDS(sum_of_squares(own) == 8995500500.0);
    tess_session_close(own);
    return 0;
}

Test(api_forked, sessions_of_the_parent_end_in_the_child)
{
    tess_session *s = open_embedded(2);
    tess_array *x = tess_arange(s, 0, 4, 1, TESS_CHUNKS(2), TESS_F64);
    cr_assert_eq(tess_persist(x), TESS_OK);
    tess_array *random = tess_random_normal(s, TESS_SHAPE(3000, 3000), TESS_CHUNKS(50, 50), 0, 1);
    tess_array *slow = tess_mean(random, TESS_AXES_ALL);
    double mean = 9;
    void *out = &mean;
    const size_t bytes = sizeof mean;
    tess_future *future = tess_submit(&slow, &out, &bytes, 1);
    in_child(use_all, s, x, future);
    cr_assert_eq(tess_future_wait(future, -1), TESS_OK, "the parent notices nothing");
    cr_assert(fabs(mean) < 0.01);
    tess_future_free(future);
    cr_assert_eq(sum_of_squares(s), 8995500500.0);
    tess_session_close(s);
}

// Threads of the parent are at work at each fork, and hold locks at some.
Test(api_forked, a_child_may_open_its_own)
{
    if (test_is_sanitized()) {
        cr_skip_test("a sanitizer's allocator may be locked in the child");
    }
    tess_session *s = open_embedded(3);
    tess_array *random = tess_random_normal(s, TESS_SHAPE(1000, 1000), TESS_CHUNKS(9, 9), 0, 1);
    tess_array *busy = tess_add(random, tess_mean(random, TESS_AXIS(0)));
    static double result[1000 * 1000];
    void *out = result;
    const size_t bytes = sizeof result;
    for (int round = 0; round < 20; round++) {
        tess_future *future = tess_submit(&busy, &out, &bytes, 1);
        in_child(use_own, s, busy, future);
        tess_future_free(future);
    }
    tess_session_close(s);
}
