// SPDX-License-Identifier: Apache-2.0
//
// Who may call OpenBLAS when, with buffers that a stand-in for it maps as it does: the first that
// is free, a new one if none is.

#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/machine.h"
#include "engine/kernel/blas_room.h"
#include "engine/kernel/blas_threads.h"
#include "tests/support/sanitizer.h"

enum { THREADS = 6, ROUNDS = 300 };

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
    void *pages;
    bool is_used;
} buffers[64];
static int mapped;
static atomic_int missed; // where the real one would try again for ever

static void *
take(int)
{
    void *pages = NULL;
    pthread_mutex_lock(&mutex);
    for (int i = 0; i <= mapped && pages == NULL; i++) {
        if (i == mapped) {
            void *const fresh = mmap(NULL, TSI_BLAS_BUFFER_BYTES, PROT_READ | PROT_WRITE,
                                     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
            if (fresh == MAP_FAILED) {
                missed++;
                break;
            }
            buffers[mapped++].pages = fresh;
        }
        if (!buffers[i].is_used) {
            buffers[i].is_used = true;
            pages = buffers[i].pages;
        }
    }
    pthread_mutex_unlock(&mutex);
    return pages;
}

static void
give(void *pages)
{
    pthread_mutex_lock(&mutex);
    for (int i = 0; i < mapped; i++) {
        if (buffers[i].pages == pages) {
            buffers[i].is_used = false;
        }
    }
    pthread_mutex_unlock(&mutex);
}

// Cuts the addresses that are left to `bytes`.
static void
leave(uint64_t bytes)
{
    struct rlimit limit = {(rlim_t)1 << 40, RLIM_INFINITY};
    cr_assert_eq(setrlimit(RLIMIT_AS, &limit), 0);
    limit.rlim_cur -= tsi_machine_addresses_left() - bytes;
    cr_assert_eq(setrlimit(RLIMIT_AS, &limit), 0);
}

static void *
multiply(void *)
{
    for (int i = 0; i < ROUNDS; i++) {
        cr_assert(tsi_blas_room_enter());
        void *const buffer = take(0);
        if (i % 10 == 0) {
            usleep(100);
        }
        give(buffer);
        tsi_blas_room_leave();
    }
    return NULL;
}

static void *
count_in_own_buffer(void *argument)
{
    for (int i = 0; i < ROUNDS; i++) {
        int *const count = tsi_blas_room_borrow(sizeof *count);
        const int before = *count;
        usleep(1);
        *count = before + 1;
        tsi_blas_room_return();
    }
    return argument;
}

static void
run_threads(void *(*run)(void *))
{
    pthread_t threads[THREADS];
    for (int i = 0; i < THREADS; i++) {
        cr_assert_eq(pthread_create(&threads[i], NULL, run, NULL), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
}

Test(blas_room, threads_take_turns_with_rationed_buffers, .timeout = 60)
{
    tsi_blas_room_open(take, give);
    tsi_blas_room_ration(1);
    run_threads(multiply);
    cr_assert_eq(mapped, 1);
    run_threads(count_in_own_buffer);
    const int *const count = tsi_blas_room_borrow(sizeof *count);
    cr_assert_eq(*count, THREADS * ROUNDS);
}

Test(blas_room, each_thread_has_a_buffer)
{
    tsi_blas_room_open(take, give);
    for (int i = 0; i < 3; i++) {
        cr_assert(tsi_blas_room_enter());
        cr_assert_eq(mapped, i + 1, "%d buffers", mapped);
    }
    tsi_blas_room_leave();
    cr_assert(tsi_blas_room_enter());
    cr_assert_eq(mapped, 3, "a buffer is free");
}

Test(blas_room, threads_wait_for_the_buffers_that_there_is_room_for, .timeout = 60)
{
    if (TEST_WITH_ASAN || TEST_WITH_TSAN) {
        cr_skip_test("a sanitizer needs more addresses");
    }
    tsi_blas_room_open(take, give);
    // Two buffers and the stacks and heaps of the threads, but no third buffer.
    leave(2 * TSI_BLAS_BUFFER_BYTES + THREADS * ((uint64_t)8 << 20) + ((uint64_t)40 << 20));
    run_threads(multiply);
    cr_assert_eq(missed, 0);
    cr_assert(mapped >= 1 && mapped <= 2, "%d buffers", mapped);
}

Test(blas_room, no_more_threads_enter_than_the_library_was_built_for, .timeout = 60)
{
    tsi_blas_room_open(take, give);
    tsi_blas_room_limit(tsi_blas_threads_calls_max("OpenBLAS 0.3.21 DYNAMIC_ARCH MAX_THREADS=2"));
    run_threads(multiply);
    cr_assert(mapped >= 1 && mapped <= 2, "%d buffers", mapped);
}

Test(blas_room, a_library_that_names_no_threads_gets_half_of_the_smallest_table)
{
    cr_assert_eq(tsi_blas_threads_calls_max("OpenBLAS 0.3.21 Zen SINGLE_THREADED"), 1);
    cr_assert_eq(tsi_blas_threads_calls_max("OpenBLAS 0.3.34 USE_LOCKING Zen SINGLE_THREADED"), 25);
    cr_assert_eq(tsi_blas_threads_calls_max("MAX_THREADS=0"), 25);
    cr_assert_eq(tsi_blas_threads_calls_max(NULL), 25);
}

Test(blas_room, without_room_for_one_there_is_none)
{
    if (TEST_WITH_ASAN || TEST_WITH_TSAN) {
        cr_skip_test("a sanitizer needs more addresses");
    }
    tsi_blas_room_open(take, give);
    leave(TSI_BLAS_BUFFER_BYTES / 2);
    cr_assert_not(tsi_blas_room_enter());
    cr_assert_eq(missed, 0);
    leave(2 * TSI_BLAS_BUFFER_BYTES);
    cr_assert(tsi_blas_room_enter());
    tsi_blas_room_leave();
}

Test(blas_room, a_buffer_from_loading_serves_when_there_is_no_room_for_another)
{
    if (TEST_WITH_ASAN || TEST_WITH_TSAN) {
        cr_skip_test("a sanitizer needs more addresses");
    }
    give(take(0));
    tsi_blas_room_open(take, give);
    leave(TSI_BLAS_BUFFER_BYTES / 2);
    cr_assert(!tsi_blas_room_enter());
    tsi_blas_room_adopt();
    cr_assert(tsi_blas_room_enter());
    tsi_blas_room_leave();
    cr_assert(mapped == 1 && missed == 0, "%d buffers", mapped);
}

static atomic_bool has_entered;

// Stands for a product that lasts until the process has begun to exit, and then reports its end.
static void *
multiply_until_exit(void *argument)
{
    const int *report = argument;
    has_entered = tsi_blas_room_enter();
    while (tsi_blas_room_enter()) {
        tsi_blas_room_leave();
        usleep(1000);
    }
    const bool has_reported = write(*report, "!", 1) == 1;
    tsi_blas_room_leave();
    return has_reported ? argument : NULL;
}

Test(blas_room, a_process_exits_only_after_its_products)
{
    if (TEST_WITH_ASAN || TEST_WITH_TSAN) {
        cr_skip_test("a sanitizer does not allow threads after a fork");
    }
    int ends[2];
    cr_assert_eq(pipe(ends), 0);

    const pid_t child = fork();
    if (child == 0) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, multiply_until_exit, &ends[1]) != 0) {
            _exit(1);
        }
        while (!has_entered) {
            usleep(1000);
        }
        exit(0);
    }
    close(ends[1]);

    char report = 0;
    cr_assert_eq(read(ends[0], &report, 1), 1);
    cr_assert_eq(waitpid(child, NULL, 0), child);
}
