// SPDX-License-Identifier: Apache-2.0
//
// A scheduler, workers and a client that hear of each other 50 ms later (bench_cable.h): what is
// measured is how often one waits for another. A job takes four times the delay, for it is
// submitted, assigned, done and told to its client; its array, which is asked for and sent, takes
// two more. `limit-delay` sends so many messages, and the bytes, by itself.

#include "bench/bench_job.h"

#define WORKERS 2

static void *
open_tasks(const struct bench_setup *setup)
{
    return bench_job_open_on(setup, WORKERS, BENCH_TCP_FAR);
}

// Tasks that take nearly no time.
static double
run_tasks(void *state)
{
    struct bench_job *job = state;
    const double start = bench_now();
    tess_array *x =
        tess_arange(job->session, 0, (double)job->setup.size * 10, 1, TESS_CHUNKS(10), TESS_F64);
    return bench_job_persist(job, x, start);
}

static void *
open_gather(const struct bench_setup *setup)
{
    struct bench_job *job = bench_job_open_on(setup, WORKERS, BENCH_TCP_FAR);
    return bench_job_output(job, (size_t)setup->size * sizeof(double));
}

static double
run_gather(void *state)
{
    struct bench_job *job = state;
    const int64_t n = job->setup.size;
    const int64_t chunks = job->setup.variant;
    const double start = bench_now();
    tess_array *x = tess_arange(job->session, 0, (double)n, 1,
                                TESS_CHUNKS((n + chunks - 1) / chunks), TESS_F64);
    return bench_job_compute(job, x, start);
}

#define TASKS(title, tasks)                                                                        \
    .name = (title), .work = "n tiny tasks on 2 workers, all 50 ms apart", .unit = "s",            \
    .size = (tasks), .quick_size = (tasks), .open = open_tasks, .run = run_tasks,                  \
    .cluster = BENCH_LOCAL_CLUSTER, .close = bench_job_close,                                      \
    .rivals = {{BENCH_LIMIT, "delay", "delay", "tasks", 0}},                                       \
    .targets = {{BENCH_TIMES, "delay", 1.5, 0}}

#define GATHERS(title, chunks)                                                                     \
    .name = (title), .work = "n float64 made in " #chunks " chunks there and gathered",            \
    .unit = "s", .size = 2500000, .quick_size = 25000, .open = open_gather, .run = run_gather,     \
    .cluster = BENCH_LOCAL_CLUSTER, .close = bench_job_close, .variant = (chunks),                 \
    .rivals = {{BENCH_LIMIT, "delay-and-bytes", "delay", "gather", 0}},                            \
    .targets = {{BENCH_TIMES, "delay-and-bytes", 1.5, 0}}

static const struct bench benches[] = {
    {TASKS("far-4-tasks", 4)},          {TASKS("far-64-tasks", 64)},
    {TASKS("far-20000-tasks", 20000)},  {GATHERS("far-gather-3", 3)},
    {GATHERS("far-gather-2500", 2500)}, {0},
};

const struct bench_suite bench_suite_far = {"far", "a cluster whose members are 50 ms apart",
                                            benches};
