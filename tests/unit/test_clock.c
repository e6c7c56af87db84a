// SPDX-License-Identifier: Apache-2.0
//
// Clocks go forward and agree with the system's.

#include "engine/base/clock.h"

#include <criterion/criterion.h>
#include <limits.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/thread.h"

// A sleep without a reading of the clock cannot be told from a stop by a signal.
static uint64_t
missed_in_a_sleep(void)
{
    const uint64_t before = tsi_clock_missed_ns();
    nanosleep(&(struct timespec){1, 300000000}, NULL);
    const uint64_t after = tsi_clock_missed_ns();
    return after > before ? after - before : 0;
}

Test(clock, never_goes_back)
{
    uint64_t last = tsi_clock_ns();
    for (int i = 0; i < 10000; i++) {
        const uint64_t now = tsi_clock_ns();
        cr_assert(now >= last);
        last = now;
    }
}

Test(clock, counts_nanoseconds)
{
    const uint64_t before = tsi_clock_ns();
    nanosleep(&(struct timespec){0, 20000000}, NULL);
    const uint64_t passed = tsi_clock_ns() - before;

    cr_assert(passed >= 20 * TSI_MILLISECOND);
    cr_assert(passed < 20 * TSI_SECOND);
}

Test(clock, the_wall_clock_counts_from_1970)
{
    const uint64_t seconds = tsi_clock_wall_ns() / TSI_SECOND;
    const uint64_t system_seconds = (uint64_t)time(NULL);

    cr_assert(seconds <= system_seconds + 1 && system_seconds <= seconds + 1);
}

Test(clock, a_wait_is_never_too_short)
{
    cr_assert(tsi_clock_wait_ms(5, 5) == 0 && tsi_clock_wait_ms(6, 5) == 0);
    cr_assert(tsi_clock_wait_ms(5, 6) == 1);
    cr_assert(tsi_clock_wait_ms(5, 5 + TSI_MILLISECOND) == 1);
    cr_assert(tsi_clock_wait_ms(5, 6 + TSI_MILLISECOND) == 2);
    cr_assert(tsi_clock_wait_ms(5, UINT64_MAX) == INT_MAX, "for ever");
}

Test(clock, leaves_a_pause_out_only_in_a_process_that_attends)
{
    int status = -1;
    tsi_clock_attend();
    const pid_t child = fork();
    if (child == 0) {
        _exit(missed_in_a_sleep() < 100 * TSI_MILLISECOND ? 0 : 1);
    }

    cr_assert(missed_in_a_sleep() > 200 * TSI_MILLISECOND);
    cr_assert(waitpid(child, &status, 0) == child && status == 0, "a child inherits no promise");
    cr_assert(tsi_clock_wait_ms(0, UINT64_MAX) < 500, "a wait would break the promise");
    tsi_clock_leave();
    cr_assert(tsi_clock_wait_ms(0, UINT64_MAX) == INT_MAX);
}

Test(clock, a_pause_does_not_end_a_timed_wait)
{
    pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    pthread_cond_t condition;
    tsi_thread_condition_init(&condition);
    pthread_mutex_lock(&mutex);
    tsi_clock_attend();
    const uint64_t until_ns = tsi_clock_ns() + 1300 * TSI_MILLISECOND;

    while (tsi_thread_wait_until(&condition, &mutex, until_ns)) {
    }

    cr_assert(tsi_clock_ns() >= until_ns);
    tsi_clock_leave();
    pthread_mutex_unlock(&mutex);
    pthread_cond_destroy(&condition);
}
