// SPDX-License-Identifier: Apache-2.0
//
// What a simulation pays to analyse a small field in every step: the time of one compute, from the
// field in memory to the result in memory. The rows that are not prepared build their expression
// each time.

#include "bench/bench_field.h"
#include "bench/bench_job.h"

enum { IS_STENCIL = 1, IS_PREPARED = 2, STEPS = 5000 };

static void *
open_job(const struct bench_setup *setup)
{
    const int64_t count = setup->size * setup->size;
    struct bench_job *job = bench_job_input(bench_job_open(setup, 0), 0, count);
    return bench_job_output(job, (size_t)count * sizeof(double));
}

static tess_array *
shifted(tess_array *x, int64_t row, int64_t column)
{
    const int64_t inner = tess_array_shape(x).size[0] - 2;
    return tess_slice(
        x, TESS_INDEX(TESS_RANGE(row, row + inner, 1), TESS_RANGE(column, column + inner, 1)));
}

static tess_array *
analysis(const struct bench_job *job, tess_array *x)
{
    if ((job->setup.variant & IS_STENCIL) == 0) {
        return tess_sum(x, TESS_AXES_ALL);
    }
    tess_array *sum = tess_add(tess_add(shifted(x, 0, 1), shifted(x, 2, 1)),
                               tess_add(shifted(x, 1, 0), shifted(x, 1, 2)));
    return tess_multiply(sum, tess_scalar(job->session, 0.25));
}

static tess_status
compute_steps(const struct bench_job *job, tess_shape shape)
{
    tess_status status = TESS_OK;
    for (int step = 0; step < STEPS && status == TESS_OK; step++) {
        job->in[0][1] = step;
        tess_scope_begin(job->session);
        tess_array *x =
            tess_from_memory(job->session, job->in[0], TESS_F64, shape, NULL, TESS_CHUNKS_AUTO);
        status = tess_compute(analysis(job, x), job->out, job->out_bytes);
        tess_scope_end(job->session);
    }
    return status;
}

static tess_status
run_prepared_steps(const struct bench_job *job, tess_shape shape)
{
    tess_prepared *prepared = NULL;
    tess_array *x = tess_placeholder(job->session, TESS_F64, shape, NULL, TESS_CHUNKS_AUTO);
    tess_array *result = analysis(job, x);
    tess_status status = tess_prepare(&result, 1, &prepared);
    if (status == TESS_OK) {
        status = tess_prepared_bind_input(prepared, x, job->in[0], tess_array_bytes(x));
    }
    if (status == TESS_OK) {
        status = tess_prepared_bind_output(prepared, 0, job->out, job->out_bytes);
    }
    for (int step = 0; step < STEPS && status == TESS_OK; step++) {
        job->in[0][1] = step;
        status = tess_prepared_run(prepared);
    }
    tess_prepared_free(prepared);
    return status;
}

// The first element of either result depends on the element that the steps change.
static bool
check_first_element(const struct bench_job *job)
{
    const int64_t n = job->setup.size;
    const double *in = job->in[0];
    double expected = 0;
    if ((job->setup.variant & IS_STENCIL) != 0) {
        expected = (in[1] + in[2 * n + 1] + in[n] + in[n + 2]) / 4;
    } else {
        for (int64_t i = 0; i < n * n; i++) {
            expected += in[i];
        }
    }
    return bench_check_value("the result's element", 0, *(const double *)job->out, expected, 1e-8);
}

static double
run(void *state)
{
    const struct bench_job *job = state;
    const tess_shape shape = TESS_SHAPE(job->setup.size, job->setup.size);
    const double start = bench_now();
    const tess_status status = (job->setup.variant & IS_PREPARED) != 0
                                   ? run_prepared_steps(job, shape)
                                   : compute_steps(job, shape);
    const double seconds = (bench_now() - start) / STEPS;
    if (status != TESS_OK) {
        return bench_job_fail(job);
    }
    return check_first_element(job) ? seconds : -1;
}

#define ROW(title, which, what, seconds)                                                           \
    {                                                                                              \
        .name = "small-" title,                                                                    \
        .work = (what),                                                                            \
        .unit = "s",                                                                               \
        .size = 32,                                                                                \
        .quick_size = 4,                                                                           \
        .variant = (which),                                                                        \
        .open = open_job,                                                                          \
        .run = run,                                                                                \
        .close = bench_job_close,                                                                  \
        .targets = {{BENCH_AT_MOST, NULL, (seconds), 0}},                                          \
    }

static const struct bench benches[] = {
    ROW("sum", 0, "build and compute the sum of n x n numbers in memory", 18e-6),
    ROW("sum-prepared", IS_PREPARED, "one run of the same, prepared", 4.5e-6),
    ROW("stencil", IS_STENCIL, "build and compute a five-point stencil of n x n numbers", 41e-6),
    ROW("stencil-prepared", IS_STENCIL | IS_PREPARED, "one run of the same, prepared", 10e-6),
    {0},
};

const struct bench_suite bench_suite_small = {"small", "small computes of a simulation", benches};
