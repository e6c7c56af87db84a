// SPDX-License-Identifier: Apache-2.0
//
// Mutexes, condition variables and semaphores in virtual time. A thread may have released a mutex
// at a virtual time that others have not reached yet, so the model remembers when each became free.

#include "bench/cores/model.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>
#include <string.h>
#include <unistd.h>

enum { LOCK_BITS = 16, LOCKS_MAX = 1 << LOCK_BITS };

struct lock {
    const pthread_mutex_t *mutex;
    const void *holder;         // the code that took it last
    const void *longest_holder; // the code that held it longest
    int64_t changed_at;         // when it was last taken or released
    int64_t held_ns;
    int64_t longest_ns;
};

static struct lock locks[LOCKS_MAX]; // a hash table of those that this measurement has used

static struct lock *
find_lock(const pthread_mutex_t *mutex)
{
    const size_t hash = (uintptr_t)mutex * UINT64_C(0x9E3779B97F4A7C15) >> (64 - LOCK_BITS);
    for (size_t i = 0; i < LOCKS_MAX; i++) {
        struct lock *lock = &locks[(hash + i) % LOCKS_MAX];
        if (lock->mutex == NULL) {
            *lock = (struct lock){.mutex = mutex, .changed_at = model_now()};
        }
        if (lock->mutex == mutex) {
            return lock;
        }
    }
    model_fail("there are too many mutexes");
}

void
model_locks_reset(void)
{
    memset(locks, 0, sizeof locks);
}

void
model_locks_print(FILE *file, int64_t held_min_ns)
{
    const char *separator = "";
    fputs("[", file);
    for (const struct lock *lock = locks; lock < locks + LOCKS_MAX; lock++) {
        Dl_info code;
        if (lock->held_ns > held_min_ns && dladdr(lock->longest_holder, &code) != 0) {
            fprintf(file, "%s{\"file\": \"%s\", \"offset\": %td, \"held\": %" PRId64 "}", separator,
                    code.dli_fname, (const char *)lock->longest_holder - (char *)code.dli_fbase,
                    lock->held_ns);
            separator = ", ";
        }
    }
    fputs("]", file);
}

static bool
try_mutex(pthread_mutex_t *mutex, const void *holder)
{
    const bool is_taken = MODEL_REAL(pthread_mutex_trylock)(mutex) == 0;
    if (is_taken && model_is_measuring()) {
        struct lock *lock = find_lock(mutex);
        model_idle_until(lock->changed_at);
        lock->changed_at = model_now();
        lock->holder = holder;
    }
    return is_taken;
}

static void
take_mutex(pthread_mutex_t *mutex, const void *holder)
{
    while (!try_mutex(mutex, holder)) {
        model_wait(mutex, MODEL_NEVER);
    }
}

static int
release_mutex(pthread_mutex_t *mutex)
{
    if (model_is_measuring()) {
        struct lock *lock = find_lock(mutex);
        const int64_t held_ns = model_now() - lock->changed_at;
        lock->held_ns += held_ns;
        lock->changed_at = model_now();
        if (held_ns > lock->longest_ns) {
            lock->longest_ns = held_ns;
            lock->longest_holder = lock->holder;
        }
    }
    model_wake_one(mutex);
    return MODEL_REAL(pthread_mutex_unlock)(mutex);
}

MODEL_API int
pthread_mutex_lock(pthread_mutex_t *mutex)
{
    if (!model_has_thread()) {
        return MODEL_REAL(pthread_mutex_lock)(mutex);
    }
    model_enter_in_order();
    take_mutex(mutex, __builtin_return_address(0));
    return model_leave(0);
}

MODEL_API int
pthread_mutex_trylock(pthread_mutex_t *mutex)
{
    if (!model_has_thread()) {
        return MODEL_REAL(pthread_mutex_trylock)(mutex);
    }
    model_enter_in_order();
    const bool is_held = model_is_measuring() && find_lock(mutex)->changed_at > model_now();
    return model_leave(!is_held && try_mutex(mutex, __builtin_return_address(0)) ? 0 : EBUSY);
}

MODEL_API int
pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    if (!model_has_thread()) {
        return MODEL_REAL(pthread_mutex_unlock)(mutex);
    }
    model_enter();
    return model_leave(release_mutex(mutex));
}

static int
await_condition(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until,
                const void *holder)
{
    model_enter();
    release_mutex(mutex);
    const bool is_woken = model_wait(condition, model_deadline(until));
    take_mutex(mutex, holder);
    return model_leave(is_woken ? 0 : ETIMEDOUT);
}

MODEL_API int
pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    return await_condition(condition, mutex, NULL, __builtin_return_address(0));
}

MODEL_API int
pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                       const struct timespec *until)
{
    return await_condition(condition, mutex, until, __builtin_return_address(0));
}

MODEL_API int
pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t,
                       const struct timespec *until)
{
    return await_condition(condition, mutex, until, __builtin_return_address(0));
}

static int
signal_condition(pthread_cond_t *condition, void (*wake)(const void *))
{
    if (model_has_thread()) {
        model_enter();
        wake(condition);
        model_leave(0);
    }
    return 0;
}

MODEL_API int
pthread_cond_signal(pthread_cond_t *condition)
{
    return signal_condition(condition, model_wake_one);
}

MODEL_API int
pthread_cond_broadcast(pthread_cond_t *condition)
{
    return signal_condition(condition, model_wake_all);
}

static int
await_semaphore(sem_t *semaphore, const struct timespec *until)
{
    model_enter_in_order();
    while (sem_trywait(semaphore) != 0) {
        if (!model_wait(semaphore, model_deadline(until))) {
            errno = ETIMEDOUT;
            return model_leave(-1);
        }
    }
    return model_leave(0);
}

MODEL_API int
sem_wait(sem_t *semaphore)
{
    return await_semaphore(semaphore, NULL);
}

MODEL_API int
sem_timedwait(sem_t *semaphore, const struct timespec *until)
{
    return await_semaphore(semaphore, until);
}

MODEL_API int
sem_clockwait(sem_t *semaphore, clockid_t, const struct timespec *until)
{
    return await_semaphore(semaphore, until);
}

MODEL_API int
sem_post(sem_t *semaphore)
{
    if (model_has_thread()) {
        model_enter_in_order();
        model_wake_one(semaphore);
        model_leave(0);
    }
    return MODEL_REAL(sem_post)(semaphore);
}

// The real function would block on a thread that the model has suspended.
MODEL_API int
pthread_once(pthread_once_t *once, void (*function)(void))
{
    enum { GLIBC_IN_PROGRESS = 1, PAUSE_US = 10 };
    while (model_has_thread() && (*(volatile int *)once & GLIBC_IN_PROGRESS) != 0) {
        usleep(PAUSE_US);
    }
    return MODEL_REAL(pthread_once)(once, function);
}
