// SPDX-License-Identifier: Apache-2.0
//
// At the level of debugging, the scheduler's log tells the end of every job once, with its tasks
// and time, also of those whose client has its results and is gone before it can be told, or never
// waited for them.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/support/processes.h"

enum { JOBS = 40, CHUNKS = 6 };

static tess_array *
mean_of_normals(tess_session *session, int64_t chunk)
{
    return tess_mean(
        tess_random_normal(session, TESS_SHAPE(CHUNKS * chunk), TESS_CHUNKS(chunk), 0, 1),
        TESS_AXES_ALL);
}

static void
compute_and_leave(const struct test_cluster *cluster)
{
    double mean = 9;
    tess_session *session = test_session(cluster);
    const tess_status status = tess_compute(mean_of_normals(session, 1000), &mean, sizeof mean);
    test_check(status == TESS_OK && mean > -1 && mean < 1, "%s", tess_session_error(session));
    tess_session_close(session);
}

static void
leave_in_the_middle(const struct test_cluster *cluster)
{
    double mean = 0;
    void *out = &mean;
    const size_t bytes = sizeof mean;
    tess_session *session = test_session(cluster);
    tess_array *array = mean_of_normals(session, 20000000);
    tess_future *future = tess_submit(&array, &out, &bytes, 1);
    test_log_wait("scheduler.log", "client joined", JOBS + 1, 5000);
    test_sleep_ms(50);
    tess_session_close(session);
    tess_future_free(future);
}

// The lines of ended jobs, of which each must tell of another one.
static int
count_ends(int *tasks, int *cancelled)
{
    bool seen[2 * JOBS] = {false};
    char line[1024];
    int count = 0;
    FILE *log = fopen(test_place("scheduler.log"), "r");
    test_check(log != NULL, "no log");
    while (fgets(line, sizeof line, log) != NULL) {
        const char *end = strstr(line, "job ended: ");
        unsigned job;
        unsigned client;
        char status[64];
        int ran;
        double seconds;
        if (end == NULL) {
            continue;
        }
        test_check(sscanf(end, "job ended: job=%u client=%u status=%63s tasks=%d seconds=%lf", &job,
                          &client, status, &ran, &seconds) == 5 &&
                       job < 2 * JOBS && !seen[job] && seconds >= 0 && seconds < 60,
                   "the line is “%s”", line);
        seen[job] = true;
        *tasks += ran;
        *cancelled += strcmp(status, "TESS_ECANCELLED") == 0 ? 1 : 0;
        count++;
    }
    fclose(log);
    return count;
}

int
main(void)
{
    struct test_cluster cluster;
    int tasks = 0;
    int cancelled = 0;
    test_place_open(60);
    test_cluster_start_with(&cluster, (const char *const[]){"--log-level", "debug", NULL}, 1, NULL);
    for (int i = 0; i < JOBS; i++) {
        compute_and_leave(&cluster);
    }
    test_log_wait("scheduler.log", "job ended", JOBS, 5000);
    const int count = count_ends(&tasks, &cancelled);
    test_check(count == JOBS && cancelled == 0, "the log tells of %d ends, %d of them bad", count,
               cancelled);
    test_check(tasks >= JOBS * CHUNKS, "%d tasks", tasks);
    leave_in_the_middle(&cluster);
    test_log_wait("scheduler.log", "status=TESS_ECANCELLED", 1, 5000);
    test_cluster_stop(&cluster);
    puts("job_log: ok");
    return EXIT_SUCCESS;
}
