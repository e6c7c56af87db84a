// SPDX-License-Identifier: Apache-2.0
//
// The addresses of all buffers that OpenBLAS is known to have are listed. To get it another one,
// buffers are taken from it until one comes that is not in the list, and all are given back. Before
// each, as much is mapped and unmapped as a buffer takes.

#include "engine/kernel/blas_room.h"

#include <pthread.h>
#include <string.h>
#include <sys/mman.h>

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/machine.h"
#include "engine/base/pages.h"
#include "engine/base/thread.h"
#include "engine/base/vec.h"

// What others may map between the trial and the buffer.
#define SPARE_BYTES ((size_t)8 << 20)

#define EXIT_PATIENCE_NS (10 * TSI_SECOND)

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; // of all that follows
static pthread_cond_t returned = PTHREAD_COND_INITIALIZER;
static void *(*take_buffer)(int);
static void (*give_buffer)(void *);
static TSI_VEC(void *) known;
static size_t used;
static pthread_cond_t emptied; // once the process exits
static bool is_exiting;
static size_t used_max = TSI_BLAS_CALLS_MAX;
static size_t ration = TSI_THREADS_MAX;
static pthread_cond_t own_returned = PTHREAD_COND_INITIALIZER;
static void *own[TSI_THREADS_MAX];
static bool is_borrowed[TSI_THREADS_MAX];
static thread_local size_t last_borrowed;

void
tsi_blas_room_open(void *(*take)(int), void (*give)(void *))
{
    pthread_mutex_lock(&mutex);
    take_buffer = take;
    give_buffer = give;
    pthread_mutex_unlock(&mutex);
}

void
tsi_blas_room_limit(int calls)
{
    pthread_mutex_lock(&mutex);
    used_max = calls < TSI_BLAS_CALLS_MAX ? (size_t)calls : TSI_BLAS_CALLS_MAX;
    pthread_mutex_unlock(&mutex);
}

void
tsi_blas_room_ration(int count)
{
    pthread_mutex_lock(&mutex);
    ration = (size_t)count;
    pthread_mutex_unlock(&mutex);
}

void
tsi_blas_room_adopt(void)
{
    pthread_mutex_lock(&mutex);
    void *const buffer = take_buffer != NULL && tsi_vec_reserve(&known, 1) ? take_buffer(0) : NULL;
    if (buffer != NULL) {
        (void)tsi_vec_push(&known, buffer);
        give_buffer(buffer);
    }
    pthread_mutex_unlock(&mutex);
}

static void *
map(size_t bytes)
{
    void *const pages =
        mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return pages != MAP_FAILED ? pages : NULL;
}

static bool
can_map(size_t bytes)
{
    void *const pages = map(bytes);
    return pages != NULL && munmap(pages, bytes) == 0;
}

bool
tsi_blas_room_has(size_t bytes)
{
    if (can_map(bytes)) {
        return true;
    }
    tsi_pages_trim();
    return can_map(bytes);
}

// Whether there are addresses for one buffer more. The first needs no more than itself; others
// leave to chunks what these may still take.
static bool
has_room(void)
{
    const size_t bytes = TSI_BLAS_BUFFER_BYTES + SPARE_BYTES;
    if (known.count > 0 && tsi_machine_addresses() != UINT64_MAX) {
        const uint64_t expected = tsi_pages_expected();
        const uint64_t taken = tsi_pages_bytes() - tsi_pages_kept_bytes();
        const uint64_t later = expected > taken ? expected - taken : 0;
        const uint64_t left = tsi_machine_addresses_left();
        return left > bytes && left - bytes >= later;
    }
    return tsi_blas_room_has(bytes);
}

static bool
is_known(const void *buffer)
{
    for (size_t i = 0; i < known.count; i++) {
        if (known.items[i] == buffer) {
            return true;
        }
    }
    return false;
}

// Lets OpenBLAS have one buffer more than it is known to have; false if there is no room for it.
// The mutex is held.
static bool
add_buffer(void)
{
    TSI_VEC(void *) taken = {0};
    const size_t count = known.count;
    while (known.count == count && tsi_vec_reserve(&taken, 1) && tsi_vec_reserve(&known, 1) &&
           has_room()) {
        void *const buffer = take_buffer(0);
        if (buffer == NULL) {
            break;
        }
        (void)tsi_vec_push(&taken, buffer);
        if (!is_known(buffer)) {
            (void)tsi_vec_push(&known, buffer);
        }
    }
    for (size_t i = 0; i < taken.count; i++) {
        give_buffer(taken.items[i]);
    }
    tsi_vec_fini(&taken);
    return known.count > count;
}

bool
tsi_blas_room_enter(void)
{
    pthread_mutex_lock(&mutex);
    while (is_exiting || used >= used_max || used >= ration ||
           (take_buffer != NULL && used >= known.count && !add_buffer())) {
        if (is_exiting || used == 0) {
            pthread_mutex_unlock(&mutex);
            return false;
        }
        pthread_cond_wait(&returned, &mutex);
    }
    used++;
    pthread_mutex_unlock(&mutex);
    return true;
}

void
tsi_blas_room_leave(void)
{
    pthread_mutex_lock(&mutex);
    used--;
    pthread_cond_signal(&returned);
    if (is_exiting) {
        pthread_cond_signal(&emptied);
    }
    pthread_mutex_unlock(&mutex);
}

// OpenBLAS unmaps its buffers when the process exits, and the tasks of a cancelled compute may
// still be using them. The wait is limited, since a signal handler may call exit() during a
// product.
__attribute__((destructor)) static void
await_products(void)
{
    const uint64_t until_ns = tsi_clock_ns() + EXIT_PATIENCE_NS;
    pthread_mutex_lock(&mutex);
    tsi_thread_condition_init(&emptied);
    is_exiting = true;
    while (used > 0 && tsi_thread_wait_until(&emptied, &mutex, until_ns)) {
    }
    pthread_mutex_unlock(&mutex);
}

// A thread prefers its last buffer, which is in its cache or at least on its NUMA node.
static bool
choose_own(void)
{
    if (last_borrowed < ration && !is_borrowed[last_borrowed]) {
        return true;
    }
    for (last_borrowed = 0; last_borrowed < ration; last_borrowed++) {
        if (!is_borrowed[last_borrowed]) {
            return true;
        }
    }
    return false;
}

void *
tsi_blas_room_borrow(size_t bytes)
{
    pthread_mutex_lock(&mutex);
    while (!choose_own()) {
        pthread_cond_wait(&own_returned, &mutex);
    }
    is_borrowed[last_borrowed] = true;
    pthread_mutex_unlock(&mutex);
    void *const buffer = own[last_borrowed] != NULL ? own[last_borrowed] : map(bytes);
    own[last_borrowed] = buffer;
    if (buffer == NULL) {
        tsi_blas_room_return();
    }
    return buffer;
}

void
tsi_blas_room_return(void)
{
    pthread_mutex_lock(&mutex);
    is_borrowed[last_borrowed] = false;
    pthread_cond_signal(&own_returned);
    pthread_mutex_unlock(&mutex);
}

void
tsi_blas_room_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_CHILD) {
        // Buffers that the parent's threads were using are never given back here.
        known.count = 0;
        used = 0;
        memset(is_borrowed, 0, sizeof is_borrowed);
        pthread_cond_init(&returned, NULL);
        pthread_cond_init(&own_returned, NULL);
    }
    tsi_fork_pass(&mutex, side);
}
