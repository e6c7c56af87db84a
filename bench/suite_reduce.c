// SPDX-License-Identifier: Apache-2.0
//
// Reductions of one array in memory, along either axis. Both read it once and write little.

#include "bench/bench_job.h"

// n elements as a matrix that is nearly square.
static tess_shape
shape_of(const struct bench_setup *setup)
{
    int64_t side = 1;
    while (side * side * 4 <= setup->size) {
        side *= 2;
    }
    return TESS_SHAPE(side, setup->size / side);
}

static void *
open_job(const struct bench_setup *setup)
{
    struct bench_job *job = bench_job_open(setup, 0);
    job = bench_job_input(job, 0, setup->size);
    return bench_job_output(job, (size_t)shape_of(setup).size[1] * sizeof(double));
}

static double
run_reduction(void *state)
{
    struct bench_job *job = state;
    const double start = bench_now();
    tess_array *x = tess_from_memory(job->session, job->in[0], TESS_F64, shape_of(&job->setup),
                                     NULL, TESS_CHUNKS_AUTO);
    return bench_job_compute(job, tess_sum(x, TESS_AXIS(job->setup.variant)), start);
}

#define ROW(title, what, axis)                                                                     \
    {                                                                                              \
        .name = (title),                                                                           \
        .work = (what),                                                                            \
        .unit = "s",                                                                               \
        .size = 67108864,                                                                          \
        .quick_size = 1048576,                                                                     \
        .open = open_job,                                                                          \
        .run = run_reduction,                                                                      \
        .close = bench_job_close,                                                                  \
        .variant = (axis),                                                                         \
        .rivals =                                                                                  \
            {                                                                                      \
                {BENCH_LIMIT, "memory-read", "bandwidth", "read-1", 0},                            \
            },                                                                                     \
    }

static const struct bench benches[] = {
    ROW("sum-down", "sum over axis 0 of a square matrix of n float64", 0),
    ROW("sum-across", "sum over axis 1 of a square matrix of n float64", 1),
    {0},
};

const struct bench_suite bench_suite_reduce = {"reduce", "reductions of an array in memory",
                                               benches};
