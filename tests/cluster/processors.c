// SPDX-License-Identifier: Apache-2.0
//
// All threads of a client stay on the processors that it lists, also those of ZeroMQ.

#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "tests/support/processes.h"

enum { THREADS_MAX = 256 };

static int
list_threads(pid_t ids[THREADS_MAX])
{
    int count = 0;
    DIR *directory = opendir("/proc/self/task");
    test_check(directory != NULL, "cannot list the threads");
    for (struct dirent *entry; (entry = readdir(directory)) != NULL && count < THREADS_MAX;) {
        ids[count] = (pid_t)strtol(entry->d_name, NULL, 10);
        count += ids[count] > 0;
    }
    closedir(directory);
    return count;
}

static bool
is_among(pid_t id, const pid_t *ids, int count)
{
    for (int i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

int
main(void)
{
    struct test_cluster cluster = {.scheduler = 0};
    pid_t before[THREADS_MAX];
    pid_t after[THREADS_MAX];
    test_place_open(60);
    test_cluster_start(&cluster, 1, 1);
    const int count_before = list_threads(before);
    const int processor = sched_getcpu();
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.processors = &processor;
    options.processor_count = 1;

    tess_session *session = tess_session_open_with(cluster.file, &options);
    tess_array *ones = tess_ones(session, TESS_SHAPE(9), TESS_CHUNKS(3), TESS_F64);
    double total = 0;
    test_check(tess_compute(tess_sum(ones, TESS_AXES_ALL), &total, sizeof total) == TESS_OK, "%s",
               tess_session_error(session));

    const int count = list_threads(after);
    int checked = 0;
    for (int i = 0; i < count; i++) {
        cpu_set_t set;
        if (!is_among(after[i], before, count_before) &&
            sched_getaffinity(after[i], sizeof set, &set) == 0) {
            test_check(CPU_COUNT(&set) == 1 && CPU_ISSET((size_t)processor, &set),
                       "thread %d may use %d processors", after[i], CPU_COUNT(&set));
            checked++;
        }
    }
    test_check(checked >= 3, "the session has only %d threads", checked);
    tess_session_close(session);
    test_cluster_stop(&cluster);
    puts("processors: ok");
    return EXIT_SUCCESS;
}
