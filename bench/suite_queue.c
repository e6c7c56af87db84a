// SPDX-License-Identifier: Apache-2.0
//
// The task queue: add(i, 1) by two runners, called one by one. Only calls from Python to Python are
// compared with Celery and Dask. Also what it costs a scheduler to be watched.

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <tessera.h>
#include <unistd.h>

#include "bench/bench.h"
#include "bench/bench_cluster.h"
#include "bench/bench_process.h"

enum { RUNNERS = 2, TASKS_A_WORKER = 5000 };
enum variant { CALLS, LOOKS };

struct state {
    char module[PATH_MAX + 64];
    struct bench_cluster *cluster;
    tess_session *session;
    int64_t size;
    tess_ticket **tickets;
    double *times;
};

static void
close_state(void *context)
{
    struct state *state = context;
    tess_session_close(state->session);
    bench_cluster_stop(state->cluster);
    free(state->tickets);
    free(state->times);
    free(state);
}

static void *
open_state(const struct bench_setup *setup)
{
    char home[PATH_MAX];
    struct state *state = calloc(1, sizeof *state);
    if (state == NULL) {
        bench_fail("out of memory");
        return NULL;
    }
    bench_process_home(home, sizeof home);
    snprintf(state->module, sizeof state->module, "--module=%s/../libexec/tessera/tasks.so", home);
    state->size = setup->size;
    state->tickets = calloc((size_t)setup->size, sizeof *state->tickets);
    state->times = calloc((size_t)setup->size, sizeof *state->times);
    if (state->tickets == NULL || state->times == NULL) {
        bench_fail("out of memory");
    } else if (setup->variant == CALLS) {
        state->cluster = bench_cluster_start_with(RUNNERS, state->module);
    } else {
        state->cluster = bench_cluster_start_with((int)setup->size, "--memory-limit=80MiB");
    }
    if (state->cluster == NULL) {
        close_state(state);
        return NULL;
    }
    state->session = tess_session_open(bench_cluster_file(state->cluster));
    return state;
}

// Seconds to make `count` calls and then to get their results; negative after a failure.
static double
add(const struct state *state, int64_t count)
{
    const double start = bench_now();
    for (int64_t i = 0; i < count; i++) {
        const tess_value arguments[] = {tess_value_int(i), tess_value_int(1)};
        state->tickets[i] = tess_call(state->session, "add", arguments, 2);
    }
    for (int64_t i = 0; i < count; i++) {
        tess_ticket *ticket = state->tickets[i];
        if (tess_ticket_wait(ticket, -1) != TESS_OK ||
            tess_ticket_result(ticket)->integer != i + 1) {
            return bench_fail("a wrong result: %s", tess_ticket_error(ticket));
        }
        tess_ticket_free(ticket);
    }
    return bench_now() - start;
}

static double
run_rate(void *context)
{
    const struct state *state = context;
    return (double)state->size / add(state, state->size);
}

static int
compare_times(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double
run_latency(void *context)
{
    const struct state *state = context;
    for (int64_t i = 0; i < state->size; i++) {
        if ((state->times[i] = add(state, 1)) < 0) {
            return -1;
        }
    }
    qsort(state->times, (size_t)state->size, sizeof *state->times, compare_times);
    return state->times[state->size / 2];
}

static tess_array *
many_tasks(const struct state *state)
{
    return tess_random_normal(state->session, TESS_SHAPE(state->size * TASKS_A_WORKER),
                              TESS_CHUNKS(1), 0, 1);
}

// At 200 workers there is a look a second. Signs of life that come during a look count as its cost.
static double
run_look(void *context)
{
    enum { COUNT = 8, PAUSE_US_A_WORKER = 5000 };
    const struct state *state = context;
    tess_session *session = state->session;
    tess_array *x = many_tasks(state);
    const char *json;
    double sum;
    double seconds = 0;
    tess_status status = tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum);
    for (int i = 0; i < COUNT && status == TESS_OK; i++) {
        usleep((useconds_t)state->size * PAUSE_US_A_WORKER);
        seconds -= bench_cluster_scheduler_seconds(state->cluster);
        status = tess_session_cluster(session, &json);
        seconds += bench_cluster_scheduler_seconds(state->cluster);
    }
    return status == TESS_OK ? seconds / COUNT : bench_fail("%s", tess_session_error(session));
}

// Looks, and returns what the scheduler has spent on all looks before; negative after a failure.
static double
look(tess_session *session)
{
    static const char key[] = "\"watch_seconds\":";
    const char *json;
    const char *field = tess_session_cluster(session, &json) == TESS_OK ? strstr(json, key) : NULL;
    return field != NULL ? strtod(field + strlen(key), NULL) : -1;
}

// Two runs of a job differ by more than watching costs, so the scheduler's own count is taken.
static double
run_look_meanwhile(void *context)
{
    enum { JOBS = 3, PAUSE_MS = 1000 };
    const struct state *state = context;
    tess_session *session = state->session;
    tess_status status = TESS_OK;
    const double start = bench_now();
    const double before = look(session);
    for (int i = 0; i < JOBS && status == TESS_OK; i++) {
        double sum;
        tess_array *x = tess_sum(many_tasks(state), TESS_AXES_ALL);
        tess_future *future = tess_submit(&x, &(void *){&sum}, &(size_t){sizeof sum}, 1);
        do {
            (void)look(session);
        } while ((status = tess_future_wait(future, PAUSE_MS)) == TESS_RUNNING);
        tess_future_free(future);
    }
    const double seconds = bench_now() - start;
    const double after = look(session);
    return status == TESS_OK && before >= 0 && after >= 0
               ? (after - before) / seconds
               : bench_fail("%s", tess_session_error(session));
}

static const struct bench benches[] = {
    {
        .name = "queue-rate",
        .work = "n calls of add() in C by two runners, and their results",
        .unit = "tasks/s",
        .more_is_better = true,
        .size = 200000,
        .quick_size = 100,
        .open = open_state,
        .run = run_rate,
        .cluster = BENCH_LOCAL_CLUSTER,
        .close = close_state,
    },
    {
        .name = "queue-latency",
        .work = "one call of add() in C and its result, the median of n",
        .unit = "s",
        .size = 1000,
        .quick_size = 10,
        .open = open_state,
        .run = run_latency,
        .cluster = BENCH_LOCAL_CLUSTER,
        .close = close_state,
    },
    {
        .name = "python-tasks",
        .work = "n calls of add.delay(i, 1) in Python by 2 processes, and their results",
        .unit = "tasks/s",
        .more_is_better = true,
        .size = 1000,
        .quick_size = 20,
        .python_program = "tessera_tasks.py",
        .python_job = "tasks",
        .cluster = BENCH_FIXED_CLUSTER,
        .rivals = {{BENCH_PEER, "celery", "celery_tasks.py", "tasks", 0}},
        .targets = {{BENCH_RATIO, "celery", 100, 0}},
    },
    {
        .name = "python-task-latency",
        .work = "add.delay(2, 3).get() in Python: median of n",
        .unit = "s",
        .size = 200,
        .quick_size = 20,
        .python_program = "tessera_tasks.py",
        .python_job = "latency_p50",
        .cluster = BENCH_FIXED_CLUSTER,
        .rivals = {{BENCH_PEER, "celery", "celery_tasks.py", "latency_p50", 0}},
        .targets = {{BENCH_RATIO, "celery", 2, 0}},
    },
    {
        .name = "watch-cost",
        .work = "the scheduler's time for one status of n workers",
        .unit = "s",
        .once = true,
        .size = 200,
        .quick_size = 2,
        .variant = LOOKS,
        .open = open_state,
        .run = run_look,
        .cluster = BENCH_FIXED_WORKERS,
        .close = close_state,
        .targets = {{BENCH_AT_MOST, NULL, 10e-3, 0}},
    },
    {
        .name = "watch-busy",
        .work = "the same for one status per second, while tasks run",
        .unit = "s",
        .once = true,
        .size = 200,
        .quick_size = 2,
        .variant = LOOKS,
        .open = open_state,
        .run = run_look_meanwhile,
        .cluster = BENCH_FIXED_WORKERS,
        .close = close_state,
        .targets = {{BENCH_AT_MOST, NULL, 10e-3, 0}},
    },
    {.name = NULL},
};

const struct bench_suite bench_suite_queue = {"queue", "tasks by name, and watching", benches};
