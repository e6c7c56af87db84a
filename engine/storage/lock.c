// SPDX-License-Identifier: Apache-2.0
//
// A fork waits for all locks, so that the child finds none held by a thread that it does not have.

#include "engine/storage/lock.h"

#include <pthread.h>

#include "engine/base/gate.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_mutex_t mutexes[TSI_LOCK_COUNT];

static void
take_all(void)
{
    for (int i = 0; i < TSI_LOCK_COUNT; i++) {
        pthread_mutex_lock(&mutexes[i]);
    }
}

static void
give_all(void)
{
    for (int i = 0; i < TSI_LOCK_COUNT; i++) {
        pthread_mutex_unlock(&mutexes[i]);
    }
}

static void
start(void)
{
    for (int i = 0; i < TSI_LOCK_COUNT; i++) {
        pthread_mutex_init(&mutexes[i], NULL);
    }
    pthread_atfork(take_all, give_all, give_all);
}

void
tsi_lock_take(enum tsi_lock lock)
{
    pthread_once(&once, start);
    if (pthread_mutex_trylock(&mutexes[lock]) != 0) {
        // The holder may be waiting for a server, and then needs a permit to go on.
        tsi_gate_pause();
        pthread_mutex_lock(&mutexes[lock]);
        tsi_gate_resume();
    }
}

void
tsi_lock_give(enum tsi_lock lock)
{
    pthread_mutex_unlock(&mutexes[lock]);
}
