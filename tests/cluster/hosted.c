// SPDX-License-Identifier: Apache-2.0
//
// This process as a worker, and as a program whose memory workers read where it is.

#include <dirent.h>
#include <fenv.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "engine/base/buf.h"
#include "engine/base/pages.h"
#include "engine/storage/backend/url.h"
#include "tests/support/processes.h"

enum { ROWS = 3, COLUMNS = 300001, COUNT = ROWS * COLUMNS };

static atomic_int wish;
static tess_worker_options options;

static tess_worker_wish
ask(void *)
{
    return (tess_worker_wish)atomic_load(&wish);
}

static void
expect(tess_worker_options given, tess_status wanted, const char *words)
{
    char message[512];
    const tess_status status = tess_worker_run(&given, message, sizeof message);
    test_check(status == wanted && strstr(message, words) != NULL, "%s: %s, instead of %s",
               tess_status_name(status), message, words);
}

static void *
work(void *unused)
{
    test_check(fesetround(FE_UPWARD) == 0, "no rounding mode");
    expect(options, TESS_OK, "");
    test_check(fegetround() == FE_UPWARD, "the rounding mode has changed");
    return unused;
}

static pthread_t
lend_process(const struct test_cluster *cluster, int joined)
{
    pthread_t thread;
    atomic_store(&wish, TESS_WORKER_GO_ON);
    test_check(pthread_create(&thread, NULL, work, NULL) == 0, "no thread");
    test_workers_await(cluster, joined);
    return thread;
}

static void
take_process_back(pthread_t thread, tess_worker_wish how)
{
    atomic_store(&wish, (int)how);
    pthread_join(thread, NULL);
    test_check(tsi_pages_expected() == 0, "the worker's memory limit has stayed");
}

static void
fail_in_all_ways(void)
{
    tess_worker_options wrong[] = {options, options, options, options, options};
    expect((tess_worker_options){0}, TESS_EINVAL, "TESS_WORKER_OPTIONS_INIT");
    wrong[0].threads = -1;
    expect(wrong[0], TESS_EINVAL, "threads");
    wrong[1].memory_limit_bytes = 1000;
    expect(wrong[1], TESS_EMEMLIMIT, "too small");
    wrong[2].allow_urls = (const char *const[]){"nothing://", NULL};
    expect(wrong[2], TESS_EINVAL, "address");
    wrong[3].spill_directory = options.scheduler;
    expect(wrong[3], TESS_EIO, "cannot start");
    wrong[4].scheduler = test_place("nobody.json");
    wrong[4].death_timeout_ms = 1;
    expect(wrong[4], TESS_ECONNECT, "no scheduler");
}

static int
count_descriptors(void)
{
    DIR *directory = opendir("/proc/self/fd");
    int count = 0;
    while (directory != NULL && readdir(directory) != NULL) {
        count++;
    }
    test_check(directory != NULL && closedir(directory) == 0, "no /proc");
    return count;
}

static void
leave_nothing_behind(const struct test_cluster *cluster)
{
    struct sigaction before;
    struct sigaction meanwhile;
    sigaction(SIGTERM, NULL, &before);
    tsi_url_trust();
    const pthread_t thread = lend_process(cluster, 1);
    sigaction(SIGTERM, NULL, &meanwhile);
    test_check(before.sa_handler == meanwhile.sa_handler, "it has taken a signal");
    test_check(tsi_url_check("s3://bucket", "x", NULL) == TESS_EACCESS, "any address is allowed");
    expect(options, TESS_EINVAL, "already");
    take_process_back(thread, TESS_WORKER_STOP);
    test_check(tsi_url_check("s3://bucket", "x", NULL) == TESS_OK, "the program stays restricted");
    const int descriptors = count_descriptors();
    take_process_back(lend_process(cluster, 2), TESS_WORKER_LEAVE);
    test_check(count_descriptors() <= descriptors, "descriptors are left");
}

static tess_array *
rows_at(tess_session *session, const int32_t *data)
{
    return tess_from_memory(session, data, TESS_I32, TESS_SHAPE(ROWS, COLUMNS), NULL,
                            TESS_CHUNKS(1, COLUMNS));
}

static void
expect_sum(tess_session *session, tess_array *x, int64_t wanted)
{
    int64_t sum = 0;
    const tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
    test_check(status == TESS_OK && sum == wanted, "%lld: %s", (long long)sum,
               tess_session_error(session));
}

// Nobody could make these chunks again, since the memory has changed.
static void
hand_chunks_over(struct test_cluster *cluster, tess_session *session, int32_t *memory)
{
    const pthread_t thread = lend_process(cluster, 3);
    tess_array *x = rows_at(session, memory);
    memory[COUNT - 1] = 7;
    test_check(tess_persist(x) == TESS_OK, "persist");
    memory[COUNT - 1] = 0;
    // This kernel depends on the rounding mode, which work() has changed.
    expect_sum(session, tess_floor_divide(x, tess_scalar_int(session, 9)), 0);
    test_worker_start(cluster, 1, NULL);
    test_workers_await(cluster, 4);
    take_process_back(thread, TESS_WORKER_LEAVE);
    expect_sum(session, x, 7);
}

// The rows begin within pages, and those of the two arrays overlap.
static void
read_in_place(tess_session *session, int32_t *memory)
{
    tsi_buf_reset_peak();
    for (int step = 1; step <= 2; step++) {
        for (int i = 0; i <= COUNT; i++) {
            memory[i] = step * i;
        }
        expect_sum(session, tess_subtract(rows_at(session, memory + 1), rows_at(session, memory)),
                   (int64_t)step * COUNT);
    }
    test_check(tsi_buf_bytes_peak() < COLUMNS, "this process has copied a row");
}

int
main(void)
{
    static struct test_cluster cluster;
    test_place_open(240);
    test_scheduler_start(&cluster, NULL);
    options = TESS_WORKER_OPTIONS_INIT;
    options.scheduler = cluster.file;
    options.threads = 2;
    options.memory_limit_bytes = 128 << 20;
    options.ask = ask;
    leave_nothing_behind(&cluster);
    fail_in_all_ways();
    int32_t *memory = tess_shared_new((COUNT + 1) * sizeof *memory);
    test_check(tess_shared_new(SIZE_MAX) == NULL, "endless memory");
    tess_session *session = test_session(&cluster);
    hand_chunks_over(&cluster, session, memory);
    read_in_place(session, memory);
    tess_shared_free(memory);
    tess_shared_free(NULL);
    tess_session_close(session);
    test_cluster_stop(&cluster);
    puts("hosted: ok");
    return EXIT_SUCCESS;
}
