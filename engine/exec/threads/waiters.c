// SPDX-License-Identifier: Apache-2.0
//
// There is a thread for each run that has not ended, as far as threads can be started. A thread
// that has ended is joined when its place is used again, or at the end.

#include "engine/exec/threads/waiters.h"

#include <errno.h>
#include <fenv.h>
#include <time.h>

#include "engine/base/affinity.h"
#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/machine.h"
#include "engine/base/memory.h"
#include "engine/base/thread.h"

#define STACK_BYTES ((size_t)2 << 20)
#define IDLE_NS TSI_SECOND

enum state { UNUSED, ALIVE, ENDED };

struct waiter {
    struct tsi_waiters *all;
    pthread_t thread;
    enum state state;
};

struct tsi_waiters {
    struct tsi_attempts *attempts;
    struct tsi_gate gate;
    void (*prepare)(void);
    tsi_waiters_report *report;
    void *context;
    int cores;
    cpu_set_t processors; // empty unless the program has chosen some

    pthread_mutex_t lock; // of all that follows
    pthread_cond_t work;
    uint32_t queue[TSI_ATTEMPT_SLOTS];
    size_t queue_first;
    size_t queue_count;
    int alive_count;
    bool is_closing;
    struct waiter threads[TSI_WAITS_MAX];
};

struct tsi_waiters *
tsi_waiters_new(struct tsi_attempts *attempts, int cores, void (*prepare)(void),
                tsi_waiters_report *report, void *context)
{
    struct tsi_waiters *waiters = tsi_calloc(1, sizeof *waiters);
    if (waiters == NULL) {
        return NULL;
    }
    waiters->attempts = attempts;
    waiters->prepare = prepare;
    waiters->report = report;
    waiters->context = context;
    waiters->cores = cores;
    if (tsi_affinity_chosen() != NULL) {
        waiters->processors = *tsi_affinity_chosen();
    }
    tsi_gate_init(&waiters->gate, cores);
    pthread_mutex_init(&waiters->lock, NULL);
    tsi_thread_condition_init(&waiters->work);
    attempts->gate = &waiters->gate;
    return waiters;
}

void
tsi_waiters_free(struct tsi_waiters *waiters)
{
    if (waiters == NULL) {
        return;
    }
    int count = 0;
    pthread_t threads[TSI_WAITS_MAX];
    pthread_mutex_lock(&waiters->lock);
    waiters->is_closing = true;
    pthread_cond_broadcast(&waiters->work);
    for (int i = 0; i < TSI_WAITS_MAX; i++) {
        if (waiters->threads[i].state != UNUSED) {
            threads[count++] = waiters->threads[i].thread;
        }
    }
    pthread_mutex_unlock(&waiters->lock);
    for (int i = 0; i < count; i++) {
        pthread_join(threads[i], NULL);
    }
    tsi_gate_fini(&waiters->gate);
    pthread_cond_destroy(&waiters->work);
    pthread_mutex_destroy(&waiters->lock);
    tsi_free(waiters);
}

// False if no run came in time.
static bool
take_run(struct tsi_waiters *waiters, uint32_t *run)
{
    const uint64_t end = tsi_clock_ns() + IDLE_NS;
    while (waiters->queue_count == 0 && !waiters->is_closing &&
           tsi_thread_wait_until(&waiters->work, &waiters->lock, end)) {
    }
    if (waiters->queue_count == 0) {
        return false;
    }
    *run = waiters->queue[waiters->queue_first];
    waiters->queue_first = (waiters->queue_first + 1) % TSI_ATTEMPT_SLOTS;
    waiters->queue_count--;
    return true;
}

static void *
run_thread(void *argument)
{
    struct waiter *waiter = argument;
    struct tsi_waiters *waiters = waiter->all;
    (void)fesetenv(FE_DFL_ENV);
    if (waiters->prepare != NULL) {
        waiters->prepare();
    }
    pthread_mutex_lock(&waiters->lock);
    for (uint32_t run = 0; take_run(waiters, &run);) {
        pthread_mutex_unlock(&waiters->lock);
        tsi_attempts_execute_waiting(waiters->attempts, run);
        waiters->attempts->waiting_count--;
        waiters->report(waiters->context, run);
        pthread_mutex_lock(&waiters->lock);
    }
    waiter->state = ENDED;
    waiters->alive_count--;
    pthread_mutex_unlock(&waiters->lock);
    return NULL;
}

// Under a limit on the address space (ulimit -v), stacks would take what was promised to chunks.
static void
add_thread(struct tsi_waiters *waiters)
{
    pthread_attr_t attributes;
    if (waiters->alive_count == TSI_WAITS_MAX ||
        (waiters->alive_count >= waiters->cores && tsi_machine_addresses() != UINT64_MAX) ||
        pthread_attr_init(&attributes) != 0) {
        return;
    }
    struct waiter *waiter = waiters->threads;
    while (waiter->state == ALIVE) {
        waiter++;
    }
    if (waiter->state == ENDED) {
        pthread_join(waiter->thread, NULL);
    }
    *waiter = (struct waiter){.all = waiters, .state = UNUSED};
    (void)pthread_attr_setstacksize(&attributes, STACK_BYTES);
    if (CPU_COUNT(&waiters->processors) > 0) {
        (void)pthread_attr_setaffinity_np(&attributes, sizeof(cpu_set_t), &waiters->processors);
    }
    if (pthread_create(&waiter->thread, &attributes, run_thread, waiter) == 0) {
        waiter->state = ALIVE;
        waiters->alive_count++;
    }
    pthread_attr_destroy(&attributes);
}

bool
tsi_waiters_start(struct tsi_waiters *waiters, uint32_t run)
{
    pthread_mutex_lock(&waiters->lock);
    if (waiters->attempts->waiting_count >= waiters->alive_count) {
        add_thread(waiters);
    }
    const bool has_thread = waiters->alive_count > 0;
    if (has_thread) {
        TSI_CHECK(waiters->queue_count < TSI_ATTEMPT_SLOTS);
        waiters->queue[(waiters->queue_first + waiters->queue_count++) % TSI_ATTEMPT_SLOTS] = run;
        waiters->attempts->waiting_count++;
        pthread_cond_signal(&waiters->work);
    }
    pthread_mutex_unlock(&waiters->lock);
    return has_thread;
}
