// SPDX-License-Identifier: Apache-2.0
//
// The clock is an attribute of the condition variable, because pthread_cond_clockwait() needs
// glibc 2.30.

#include "engine/base/thread.h"

#include <errno.h>
#include <signal.h>

#include "engine/base/affinity.h"
#include "engine/base/clock.h"

int
tsi_thread_create(pthread_t *thread, void *(*run)(void *), void *argument)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    tsi_affinity_apply(&attributes);
    const int result = pthread_create(thread, &attributes, run, argument);
    pthread_attr_destroy(&attributes);
    return result;
}

int
tsi_thread_start(pthread_t *thread, void *(*run)(void *), void *argument)
{
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int result = tsi_thread_create(thread, run, argument);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return result;
}

void
tsi_thread_condition_init(pthread_cond_t *condition)
{
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    pthread_cond_init(condition, &attributes);
    pthread_condattr_destroy(&attributes);
}

bool
tsi_thread_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t until_ns)
{
    const uint64_t now_ns = tsi_clock_ns();
    const uint64_t left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    struct timespec until = {0};
    clock_gettime(CLOCK_MONOTONIC, &until);
    const uint64_t part_ns = (uint64_t)until.tv_nsec + left_ns % TSI_SECOND;
    until.tv_sec += (time_t)(left_ns / TSI_SECOND + part_ns / TSI_SECOND);
    until.tv_nsec = (long)(part_ns % TSI_SECOND);
    // The system's timer also runs during a pause.
    return pthread_cond_timedwait(condition, mutex, &until) != ETIMEDOUT ||
           tsi_clock_ns() < until_ns;
}
