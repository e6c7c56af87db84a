// SPDX-License-Identifier: Apache-2.0
//
// The model of many cores, on programs whose duration follows from their structure. The CPU clock
// is replaced by a counter, so all times are exact.

#include "bench/cores/model.h"

#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum { THREADS = 8, MILLISECOND = 1000000 };

static thread_local int64_t cpu_ns;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
static int counter;
static int event;

int64_t
model_cpu_ns(void)
{
    return cpu_ns;
}

static void
compute(int64_t ms)
{
    cpu_ns += ms * MILLISECOND;
}

static int
take_number(void)
{
    pthread_mutex_lock(&mutex);
    const int number = counter++;
    pthread_mutex_unlock(&mutex);
    return number;
}

static void *
hold_lock(void *unused)
{
    compute(10);
    pthread_mutex_lock(&mutex);
    compute(3);
    pthread_mutex_unlock(&mutex);
    return unused;
}

static void *
share_queue(void *unused)
{
    while (take_number() < 2 * THREADS + 1) {
        compute(10);
    }
    return unused;
}

static void *
meet_at_barrier(void *unused)
{
    const int number = take_number();
    compute(1 + number);
    pthread_mutex_lock(&mutex);
    counter++;
    pthread_cond_broadcast(&condition);
    while (counter < 2 * THREADS) {
        pthread_cond_wait(&condition, &mutex);
    }
    pthread_mutex_unlock(&mutex);
    compute(THREADS - number);
    return unused;
}

static void *
await_message(void *unused)
{
    struct pollfd file = {.fd = event, .events = POLLIN};
    if (take_number() == 0) {
        compute(20);
        eventfd_write(event, 1);
    } else if (poll(&file, 1, 5) == 0 && poll(&file, 1, -1) == 1) {
        usleep(7000);
    }
    return unused;
}

static bool
takes(const char *name, void *(*program)(void *), int64_t expected_ms)
{
    pthread_t threads[THREADS];
    counter = 0;
    model_begin();
    const int64_t start = model_now();
    for (int i = 0; i < THREADS; i++) {
        if (pthread_create(&threads[i], NULL, program, NULL) != 0) {
            abort();
        }
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    model_end("/dev/null");
    const int64_t elapsed = model_now() - start;
    printf("%s: %" PRId64 " ns, expected %" PRId64 " ms\n", name, elapsed, expected_ms);
    return elapsed == expected_ms * MILLISECOND;
}

int
main(void)
{
    event = eventfd(0, EFD_NONBLOCK);
    const bool passes =
        takes("only work under a lock is serial", hold_lock, 10 + 3 * THREADS) &&
        takes("one task too many needs a third round", share_queue, 30) &&
        takes("a barrier waits for the slowest thread", meet_at_barrier, 2 * THREADS) &&
        takes("a message does not arrive before it is sent", await_message, 27);
    return passes ? EXIT_SUCCESS : EXIT_FAILURE;
}
