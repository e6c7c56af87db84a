// SPDX-License-Identifier: Apache-2.0
//
// What a random element costs one core, with the sum that uses it up: seconds an element.

#include "bench/bench_job.h"

#define CHUNK 1000000
enum { NORMAL_F64, UNIFORM };

static void *
open_job(const struct bench_setup *setup)
{
    return bench_job_output(bench_job_open(setup, 0), sizeof(double));
}

static tess_array *
source(struct bench_job *job)
{
    const tess_shape shape = TESS_SHAPE(job->setup.size);
    const tess_chunks chunks = TESS_CHUNKS(CHUNK);
    tess_session *session = job->session;
    return job->setup.variant == UNIFORM
               ? tess_random_uniform(session, shape, chunks, 0.0, 1.0)
               : tess_random_standard_normal(session, shape, chunks, TESS_F64);
}

static double
run_source(void *state)
{
    struct bench_job *job = state;
    const double start = bench_now();
    const double seconds = bench_job_compute(job, tess_sum(source(job), TESS_AXES_ALL), start);
    return seconds / (double)job->setup.size;
}

#define ROW(title, what, which, limit)                                                             \
    {                                                                                              \
        .name = (title), .work = (what), .unit = "s/element", .size = 50000000,                    \
        .quick_size = 500000, .threads = 1, .open = open_job, .run = run_source,                   \
        .close = bench_job_close, .variant = (which),                                              \
        .rivals = {                                                                                \
            {BENCH_LIMIT, "philox", "normal", (limit), 1},                                         \
        },                                                                                         \
    }

static const struct bench benches[] = {
    ROW("normal-f64", "normal float64, by one thread, summed", NORMAL_F64, "normals"),
    ROW("uniform-f64", "uniform float64, by one thread, summed", UNIFORM, "uniforms"),
    {0},
};

const struct bench_suite bench_suite_random = {
    "random", "what a random element costs one core, and the sum that uses it", benches};
