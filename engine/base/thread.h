// SPDX-License-Identifier: Apache-2.0
//
// Background threads, and waits that are measured by tsi_clock_ns().

#ifndef TSI_BASE_THREAD_H
#define TSI_BASE_THREAD_H

#include <pthread.h>
#include <stdint.h>

// As pthread_create(), but affinity.h decides on which processors the thread runs.
int tsi_thread_create(pthread_t *thread, void *(*run)(void *), void *argument);

// As tsi_thread_create(), but the thread blocks all signals, so that they reach the program's own
// threads.
int tsi_thread_start(pthread_t *thread, void *(*run)(void *), void *argument);

// Initializes a condition variable for tsi_thread_wait_until().
void tsi_thread_condition_init(pthread_cond_t *condition);

// As pthread_cond_wait(), but returns false once tsi_clock_ns() has reached `until_ns`.
bool tsi_thread_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t until_ns);

#endif
