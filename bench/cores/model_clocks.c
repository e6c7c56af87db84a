// SPDX-License-Identifier: Apache-2.0
//
// Clocks and sleeping in virtual time, which starts at the real value of the monotonic clock.

#include "bench/cores/model.h"

#include <sched.h>
#include <unistd.h>

// A thread that spins on sched_yield() counts as idle, and lets the others advance by this much.
#define YIELD_NS 5000

static int64_t
ns_of(const struct timespec *time)
{
    return time->tv_sec * MODEL_SECOND + time->tv_nsec;
}

static int64_t
real_time_offset(void)
{
    static int64_t offset;
    if (offset == 0) {
        struct timespec real = {0};
        struct timespec monotonic = {0};
        MODEL_REAL(clock_gettime)(CLOCK_REALTIME, &real);
        MODEL_REAL(clock_gettime)(CLOCK_MONOTONIC, &monotonic);
        offset = ns_of(&real) - ns_of(&monotonic);
    }
    return offset;
}

// A condition variable does not reveal its clock, but the values of the two are decades apart.
int64_t
model_deadline(const struct timespec *time)
{
    if (time == NULL) {
        return MODEL_NEVER;
    }
    return ns_of(time) - (ns_of(time) > real_time_offset() ? real_time_offset() : 0);
}

MODEL_API int
clock_gettime(clockid_t clock, struct timespec *time)
{
    if (!model_has_thread() ||
        (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME && clock != CLOCK_REALTIME)) {
        return MODEL_REAL(clock_gettime)(clock, time);
    }
    model_enter();
    const int64_t now = model_now() + (clock == CLOCK_REALTIME ? real_time_offset() : 0);
    *time = (struct timespec){now / MODEL_SECOND, now % MODEL_SECOND};
    return 0;
}

static int
sleep_for(int64_t ns)
{
    static const char nothing = 0;
    model_enter();
    model_wait(&nothing, model_now() + ns);
    return model_leave(0);
}

MODEL_API int
sched_yield(void)
{
    return sleep_for(YIELD_NS);
}

MODEL_API unsigned
sleep(unsigned seconds)
{
    return (unsigned)sleep_for(seconds * MODEL_SECOND);
}

MODEL_API int
usleep(useconds_t us)
{
    return sleep_for((int64_t)us * 1000);
}

MODEL_API int
nanosleep(const struct timespec *time, struct timespec *)
{
    return sleep_for(ns_of(time));
}

MODEL_API int
clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left)
{
    (void)clock, (void)left;
    const bool is_absolute = (flags & TIMER_ABSTIME) != 0;
    return sleep_for(is_absolute ? model_deadline(time) - model_now() : ns_of(time));
}
