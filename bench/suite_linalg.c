// SPDX-License-Identifier: Apache-2.0
//
// Products and decompositions of matrices in memory. The limit is OpenBLAS or its LAPACK, called
// once for the whole matrix, with the kernels for this very processor.

#include "bench/bench_job.h"

#define CHUNK 2000
enum { F64, F32, CHOLESKY, QR, R_ALONE, EIGENVALUES };

static size_t
element_bytes(const struct bench_setup *setup)
{
    return setup->variant == F64 ? sizeof(double) : sizeof(float);
}

// The inputs of float32 are the first half of memory for float64.
static struct bench_job *
narrow(struct bench_job *job, int64_t count)
{
    for (int which = 0; which < 2 && job != NULL && job->setup.variant == F32; which++) {
        float *to = (float *)(void *)job->in[which];
        for (int64_t i = 0; i < count; i++) {
            to[i] = (float)(i % 1000) / 1000.0F;
        }
    }
    return job;
}

static void *
open_job(const struct bench_setup *setup)
{
    const int64_t count = setup->size * setup->size;
    struct bench_job *job = bench_job_open(setup, 0);
    job = bench_job_input(job, 0, count);
    job = bench_job_input(job, 1, count);
    job = narrow(job, count);
    return bench_job_output(job, (size_t)count * element_bytes(setup));
}

static double
run_product(void *state)
{
    struct bench_job *job = state;
    const int64_t n = job->setup.size;
    const tess_shape shape = TESS_SHAPE(n, n);
    const tess_chunks chunks = TESS_CHUNKS(CHUNK, CHUNK);
    const tess_dtype dtype = job->setup.variant == F64 ? TESS_F64 : TESS_F32;
    const double start = bench_now();
    tess_array *a = tess_from_memory(job->session, (void *)job->in[0], dtype, shape, NULL, chunks);
    tess_array *b = tess_from_memory(job->session, (void *)job->in[1], dtype, shape, NULL, chunks);
    const double seconds = bench_job_compute(job, tess_matmul(a, b), start);
    return seconds < 0 ? seconds : 2.0 * (double)n * (double)n * (double)n / seconds;
}

// The output has room for two matrices.
static void *
open_decomposition(const struct bench_setup *setup)
{
    const int64_t n = setup->size;
    struct bench_job *job = bench_job_input(bench_job_open(setup, 0), 0, n * n);
    for (int64_t i = 0; i < n && job != NULL && setup->variant == CHOLESKY; i++) {
        job->in[0][i * n + i] += (double)n;
    }
    return bench_job_output(job, 2 * (size_t)(n * n) * sizeof(double));
}

static double
run_decomposition(void *state)
{
    struct bench_job *job = state;
    const int64_t n = job->setup.size;
    const size_t bytes = job->out_bytes / 2;
    const double start = bench_now();
    tess_array *x = tess_from_memory(job->session, job->in[0], TESS_F64, TESS_SHAPE(n, n), NULL,
                                     TESS_CHUNKS_EACH(n / 4));
    if (job->setup.variant == CHOLESKY || job->setup.variant == EIGENVALUES) {
        return bench_job_compute(
            job, job->setup.variant == CHOLESKY ? tess_cholesky(x, false) : tess_eigvals(x), start);
    }
    tess_array *factors[2];
    if (tess_qr(x, false, &factors[1], &factors[0]) != TESS_OK ||
        tess_compute_many(factors, (void *[]){job->out, (char *)job->out + bytes},
                          (size_t[]){bytes, bytes}, job->setup.variant == QR ? 2 : 1) != TESS_OK) {
        return bench_job_fail(job);
    }
    return bench_now() - start;
}

#define DECOMPOSITION(title, what, n, which)                                                       \
    {                                                                                              \
        .name = "linalg-" title,                                                                   \
        .work = what " of an n x n matrix in 4 x 4 chunks",                                        \
        .unit = "s",                                                                               \
        .size = (n),                                                                               \
        .quick_size = 200,                                                                         \
        .open = open_decomposition,                                                                \
        .run = run_decomposition,                                                                  \
        .close = bench_job_close,                                                                  \
        .variant = (which),                                                                        \
        .rivals = {{BENCH_LIMIT, "lapack", "blas", title, 0}},                                     \
        .targets = {{BENCH_RATIO, "lapack", 0.9, 0}},                                              \
    }

#define ROW(title, what, n, which, type)                                                           \
    {                                                                                              \
        .name = (title),                                                                           \
        .work = (what),                                                                            \
        .unit = "FLOP/s",                                                                          \
        .more_is_better = true,                                                                    \
        .size = (n),                                                                               \
        .quick_size = 400,                                                                         \
        .repeat = 3,                                                                               \
        .open = open_job,                                                                          \
        .run = run_product,                                                                        \
        .close = bench_job_close,                                                                  \
        .variant = (which),                                                                        \
        .rivals =                                                                                  \
            {                                                                                      \
                {BENCH_LIMIT, "openblas", "blas", (type), 0},                                      \
            },                                                                                     \
        .targets = {{BENCH_RATIO, "openblas", 0.92, 0}},                                           \
    }

static const struct bench benches[] = {
    ROW("matmul-4000-f64", "product of two 4000 x 4000 matrices of float64", 4000, F64, "f64"),
    ROW("matmul-4000-f32", "product of two 4000 x 4000 matrices of float32", 4000, F32, "f32"),
    DECOMPOSITION("cholesky", "the Cholesky factor", 3000, CHOLESKY),
    DECOMPOSITION("qr", "Q and R", 2000, QR),
    DECOMPOSITION("r", "R alone", 2000, R_ALONE),
    DECOMPOSITION("eigvals", "the eigenvalues", 600, EIGENVALUES),
    {0},
};

const struct bench_suite bench_suite_linalg = {"linalg", "products and decompositions", benches};
