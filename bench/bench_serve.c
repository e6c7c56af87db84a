// SPDX-License-Identifier: Apache-2.0
//
// The own side of a bench is a process of its own, as its rivals are: so each has its own peak of
// memory, and what breaks one leaves the others alone. All speak the same few words: `ready`, then
// for each line that is read a number, with notes behind it such as `moved=1024B`, or `failed` and
// why.

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/bench.h"
#include "bench/bench_monitor.h"
#include "bench/bench_place.h"

static char failure[512] = "no reason is known";
static char notes[512];

double
bench_fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(failure, sizeof failure, format, arguments);
    va_end(arguments);
    return -1;
}

const char *
bench_failure(void)
{
    return failure;
}

void
bench_note(const char *name, double value, const char *unit)
{
    const size_t used = strlen(notes);
    snprintf(notes + used, sizeof notes - used, " %s=%.17g%s", name, value, unit);
}

double
bench_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

static int
tell_failure(void)
{
    printf("failed %s\n", failure);
    fflush(stdout);
    return EXIT_FAILURE;
}

// Returns the status of a cluster whose workers must all stay, or NULL. An earlier benchmark, or
// the preparation of this one, may have lost some.
static json_t *
count_workers(void)
{
    const int expected = bench_place_import().workers;
    json_t *status = bench_monitor_status();
    const int found = (int)json_array_size(json_object_get(status, "workers"));
    if (status != NULL && found < expected) {
        bench_fail("%d of the %d workers were lost", expected - found, expected);
        json_decref(status);
        return NULL;
    }
    return status;
}

static bool
answer(const struct bench *bench, void *state, const json_t *cluster)
{
    notes[0] = '\0';
    bench_traffic_begin();
    const double value = bench->run(state);
    const bool ok = value >= 0 && bench_traffic_end();
    if ((cluster != NULL && !bench_monitor_has_workers(cluster)) || !ok) {
        return false;
    }
    printf("%.17g%s\n", value, notes);
    fflush(stdout);
    return true;
}

int
bench_serve(const struct bench *bench, const struct bench_setup *setup)
{
    char line[64];
    int code = EXIT_SUCCESS;
    if (bench->python_job != NULL) {
        bench_fail("Python serves this bench");
        return tell_failure();
    }
    void *state = bench->open(setup);
    if (state == NULL) {
        return tell_failure();
    }
    const bool keeps_workers = bench->cluster == BENCH_ANY_CLUSTER;
    json_t *cluster = keeps_workers ? count_workers() : NULL;
    if (keeps_workers && cluster == NULL) {
        code = tell_failure();
    } else {
        printf("ready\n");
        fflush(stdout);
    }
    while (code == EXIT_SUCCESS && fgets(line, sizeof line, stdin) != NULL) {
        code = answer(bench, state, cluster) ? EXIT_SUCCESS : tell_failure();
    }
    json_decref(cluster);
    bench->close(state);
    return code;
}
