// SPDX-License-Identifier: Apache-2.0
//
// A build for OpenMP takes the number of threads from the calling thread, so each thread saves its
// own. Otherwise the number belongs to the process: the first of our threads to enter saves it, and
// the last one to leave restores it.

#include "engine/kernel/blas_threads.h"

#include <dlfcn.h>
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

// What openblas_get_parallel() returns for a build for OpenMP.
#define PARALLEL_OPENMP 2

struct limit {
    int users;
    int saved; // the program's number of threads if it has been replaced, else 0
};

// Written once, while OpenBLAS is loaded.
static int (*get_threads)(void);
static void (*set_threads)(int);
static bool is_openmp;
static int *thread_count; // a variable of OpenBLAS

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; // guards of_process
static struct limit of_process;
static thread_local struct limit of_thread;

static void
find(void *library, const char *name, void *function)
{
    void *const found = dlsym(library, name);
    memcpy(function, &found, sizeof found);
}

void
tsi_blas_threads_open(void *library)
{
    int (*get_parallel)(void) = NULL;
    find(library, "openblas_get_parallel", &get_parallel);
    is_openmp = get_parallel != NULL && get_parallel() == PARALLEL_OPENMP;
    find(library, is_openmp ? "omp_get_max_threads" : "openblas_get_num_threads", &get_threads);
    find(library, is_openmp ? "omp_set_num_threads" : "openblas_set_num_threads", &set_threads);
    get_threads = set_threads != NULL ? get_threads : NULL;
}

// Stops the pool as OpenBLAS does before a fork. It starts again if the program asks for threads.
bool
tsi_blas_threads_free_buffer(void *library)
{
    static const char prefix[] = "OpenBLAS ";
    const char *(*get_config)(void) = NULL;
    int (*get_count)(void) = NULL;
    int (*stop_pool)(void) = NULL;
    find(library, "openblas_get_config", &get_config);
    find(library, "openblas_get_num_threads", &get_count);
    find(library, "blas_thread_shutdown_", &stop_pool);
    if (get_config == NULL || get_count == NULL || stop_pool == NULL || get_count() != 1) {
        return false;
    }
    const char *const config = get_config();
    return strncmp(config, prefix, strlen(prefix)) == 0 &&
           strverscmp(config + strlen(prefix), "0.3.27") >= 0 && stop_pool() == 0;
}

// openblas_set_num_threads() would start the pool.
static void
assign_threads(int count)
{
    *thread_count = count;
}

// This leaves the library as it is after a fork: the first call that needs the pool starts it.
void
tsi_blas_threads_reset(void *library)
{
    void (*read_environment)(void) = NULL;
    int (*choose_count)(void) = NULL;
    int (*stop_pool)(void) = NULL;
    find(library, "openblas_read_env", &read_environment);
    find(library, "blas_get_cpu_number", &choose_count);
    find(library, "blas_thread_shutdown_", &stop_pool);
    int *const pool_size = dlsym(library, "blas_num_threads");
    thread_count = dlsym(library, "blas_cpu_number");
    if (is_openmp || get_threads == NULL || read_environment == NULL || choose_count == NULL ||
        stop_pool == NULL || pool_size == NULL || thread_count == NULL || stop_pool() != 0) {
        return;
    }
    read_environment();
    *pool_size = 0; // or else the earlier choice is kept
    (void)choose_count();
    set_threads = assign_threads;
}

// OpenBLAS has two buffers for each thread that it was built for, and 50 if it was built without
// threads. We take half of them, and leave the rest to its own pool and to the program. A build
// without threads has no locks either, unless it says so.
int
tsi_blas_threads_calls_max(const char *config)
{
    enum { UNTHREADED_CALLS = 25 };
    static const char key[] = "MAX_THREADS=";
    if (config != NULL && strstr(config, "SINGLE_THREADED") != NULL &&
        strstr(config, "USE_LOCKING") == NULL) {
        return 1;
    }
    const char *const found = config != NULL ? strstr(config, key) : NULL;
    const long threads = found != NULL ? strtol(found + strlen(key), NULL, 10) : 0;
    return threads > 0 && threads <= INT_MAX ? (int)threads : UNTHREADED_CALLS;
}

static void
enter(struct limit *limit)
{
    const int count = get_threads();
    if (count > 1) {
        limit->saved = count;
        set_threads(1);
    }
    limit->users++;
}

static void
leave(struct limit *limit)
{
    if (--limit->users == 0 && limit->saved > 0) {
        set_threads(limit->saved);
        limit->saved = 0;
    }
}

void
tsi_blas_threads_limit(void)
{
    if (get_threads == NULL) {
        return;
    }
    if (is_openmp) {
        enter(&of_thread);
    } else if (of_thread.users++ == 0) {
        pthread_mutex_lock(&mutex);
        enter(&of_process);
        pthread_mutex_unlock(&mutex);
    }
}

void
tsi_blas_threads_restore(void)
{
    if (get_threads == NULL) {
        return;
    }
    if (is_openmp) {
        leave(&of_thread);
    } else if (--of_thread.users == 0) {
        pthread_mutex_lock(&mutex);
        leave(&of_process);
        pthread_mutex_unlock(&mutex);
    }
}

void
tsi_blas_threads_fork(enum tsi_fork side)
{
    if (side == TSI_FORK_CHILD) {
        of_process.users = 0; // the child's next product restores what its parent has saved
    }
    tsi_fork_pass(&mutex, side);
}
