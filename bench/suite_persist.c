// SPDX-License-Identifier: Apache-2.0
//
// Loops of persists on a cluster, with their checkpoints, and with a worker that is killed.

#include "bench/bench_job.h"

enum { WORKERS = 2, CHUNKS = 8, SMALL = 4000, LARGE = 1 << 20 };
enum { IS_LARGE = 1, IS_KILLED = 2 };

static void *
open_loop(const struct bench_setup *setup)
{
    return bench_job_output(bench_job_open(setup, WORKERS), sizeof(double));
}

// The loop goes on with the other worker only for as long as it takes to start a new one.
static bool
kill_worker(struct bench_job *job, double *start)
{
    if (!bench_cluster_kill_worker(job->cluster)) {
        return false;
    }
    const double killed = bench_now();
    const bool is_replaced = bench_cluster_replace_worker(job->cluster);
    *start += bench_now() - killed;
    return is_replaced;
}

static double
run_loop(void *state)
{
    struct bench_job *job = state;
    const int64_t steps = job->setup.size;
    const int64_t n = (job->setup.variant & IS_LARGE) != 0 ? LARGE : SMALL;
    double start = bench_now();
    tess_array *one = tess_scalar(job->session, 1);
    tess_array *x = tess_zeros(job->session, TESS_SHAPE(n), TESS_CHUNKS(n / CHUNKS), TESS_F64);
    for (int64_t step = 0; step < steps; step++) {
        tess_array *next = tess_add(x, one);
        if (tess_persist(next) != TESS_OK) {
            return bench_job_fail(job);
        }
        tess_array_free(x);
        x = next;
        if ((job->setup.variant & IS_KILLED) != 0 && step == steps / 2 &&
            !kill_worker(job, &start)) {
            return -1;
        }
    }
    tess_array *mean = tess_mean(x, TESS_AXES_ALL);
    const double seconds = bench_job_compute(job, mean, start);
    tess_array_free(mean);
    tess_array_free(x);
    if (seconds >= 0 && *(const double *)job->out != (double)steps) {
        return bench_fail("the mean is %g after %lld steps", *(const double *)job->out,
                          (long long)steps);
    }
    return seconds;
}

#define LOOP(name_, work_, variant_)                                                               \
    .name = (name_), .work = (work_), .unit = "s", .size = 2000, .quick_size = 20, .repeat = 3,    \
    .open = open_loop, .run = run_loop, .close = bench_job_close, .variant = (variant_),           \
    .cluster = ((variant_) & IS_KILLED) != 0 ? BENCH_KILLS_WORKER : BENCH_LOCAL_CLUSTER

static const struct bench benches[] = {
    {LOOP("persist-loop", "n steps of x = persist(x + 1) on 2 workers, 32 kB in 8 chunks", 0)},
    {LOOP("persist-loop-killed", "persist-loop with a worker killed halfway", IS_KILLED),
     .rivals = {{BENCH_SELF, "unharmed", "persist-loop", NULL, 0}},
     .targets = {{BENCH_TIMES, "unharmed", 1.1, 0}}},
    {LOOP("persist-large", "n steps of x = persist(x + 1) on 2 workers, 8 MiB in 8 chunks",
          IS_LARGE)},
    {LOOP("persist-large-killed", "persist-large with a worker killed halfway",
          IS_LARGE | IS_KILLED),
     .rivals = {{BENCH_SELF, "unharmed", "persist-large", NULL, 0}},
     .targets = {{BENCH_TIMES, "unharmed", 1.1, 0}}},
    {0},
};

const struct bench_suite bench_suite_persist = {
    "persist", "loops of persists, and the loss of a worker in one", benches};
