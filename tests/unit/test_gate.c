// SPDX-License-Identifier: Apache-2.0
//
// The gate limits the threads that compute, but not those that wait.

#include <criterion/criterion.h>
#include <sched.h>

#include "engine/base/gate.h"

enum { PERMITS = 2, THREADS = 8, ROUNDS = 50 };

static struct tsi_gate gate;
static pthread_barrier_t all_waiting;
static atomic_bool cancelled;
static atomic_int computing;
static atomic_int excess;

static void *
compute_and_wait(void *is_extra)
{
    for (int round = 0; round < ROUNDS; round++) {
        tsi_gate_enter(&gate, is_extra != NULL, &cancelled);
        tsi_gate_pause();
        tsi_gate_pause();
        tsi_gate_resume();
        pthread_barrier_wait(&all_waiting);
        tsi_gate_resume();
        excess += ++computing > PERMITS;
        sched_yield();
        computing--;
        tsi_gate_leave();
    }
    return NULL;
}

Test(gate, all_threads_wait_together_and_few_compute, .timeout = 60)
{
    pthread_t threads[THREADS];
    tsi_gate_init(&gate, PERMITS);
    pthread_barrier_init(&all_waiting, NULL, THREADS);
    for (int i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, compute_and_wait, i % 2 == 0 ? &gate : NULL),
                     0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    cr_assert(excess == 0 && gate.free == PERMITS);
    tsi_gate_fini(&gate);
}

Test(gate, a_thread_that_is_cancelled_or_stuck_goes_on, .timeout = 60)
{
    tsi_gate_init(&gate, 0);
    for (int is_extra = 0; is_extra < 2; is_extra++) {
        cancelled = is_extra == 0;
        tsi_gate_enter(&gate, is_extra != 0, &cancelled);
        cr_assert_eq(gate.free, -1);
        tsi_gate_leave();
    }
    cr_assert_eq(gate.free, 0);
    tsi_gate_fini(&gate);
}
