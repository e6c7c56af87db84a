// SPDX-License-Identifier: Apache-2.0
//
// Fourier transforms from memory to memory, in chunks of 2^17 elements or one line, beside FFTW
// with a measured plan, whose making is not counted, on as many threads. FFTW gets the same input,
// and compares its result with Tessera's.

#include <string.h>

#include "bench/bench_job.h"
#include "bench/bench_store.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/tree.h"

#define CHUNK_ELEMENTS (1 << 17)

enum { LINES, NARROW, REAL, PRIME, LONG, PLANE };

// The elements of a row, as bench/peer/fft_jobs.py has them.
static const int64_t lengths[] = {[LINES] = 1024, [NARROW] = 1024,  [REAL] = 1000,
                                  [PRIME] = 1009, [LONG] = 1 << 18, [PLANE] = 2048};

static double
run_transform(void *state)
{
    struct bench_job *job = state;
    const int variant = job->setup.variant;
    const int64_t n = lengths[variant];
    const tess_dtype dtype = variant == NARROW ? TESS_C64 : variant == REAL ? TESS_F64 : TESS_C128;
    const double start = bench_now();
    tess_array *x = tess_from_memory(job->session, (void *)job->in[0], dtype,
                                     TESS_SHAPE(job->setup.size / n, n), NULL,
                                     TESS_CHUNKS((CHUNK_ELEMENTS - 1) / n + 1, n));
    const tess_order axes = variant == PLANE ? TESS_ORDER(0, 1) : TESS_ORDER(1);
    return bench_job_compute(
        job,
        (variant == REAL ? tess_rfftn : tess_fftn)(x, TESS_SCALAR_SHAPE, axes, TESS_FFT_BACKWARD),
        start);
}

static void
close_job(void *state)
{
    tsi_tree_remove(bench_store_path(""));
    bench_job_close(state);
}

static void *
open_job(const struct bench_setup *setup)
{
    const size_t bytes = 2 * (size_t)setup->size * sizeof(double);
    struct bench_job *job = bench_job_input(bench_job_open(setup, 0), 0, 2 * setup->size);
    job = bench_job_output(job, bytes);
    if (job == NULL) {
        return NULL;
    }
    for (int64_t i = 0; setup->variant == NARROW && i < 2 * setup->size; i++) {
        const float narrow = (float)job->in[0][i];
        memcpy((char *)job->in[0] + (size_t)i * sizeof narrow, &narrow, sizeof narrow);
    }
    tsi_tree_remove(bench_store_path(""));
    tsi_disk_make(bench_store_path(""), false, NULL);
    if (run_transform(job) < 0 || !bench_store_leave("input", job->in[0], bytes) ||
        !bench_store_leave("result", job->out, bytes)) {
        close_job(job);
        return NULL;
    }
    return job;
}

#define ROW(job, what, which)                                                                      \
    {                                                                                              \
        .name = "fft-" job,                                                                        \
        .work = (what),                                                                            \
        .unit = "s",                                                                               \
        .size = 1 << 22,                                                                           \
        .quick_size = 1 << 18,                                                                     \
        .open = open_job,                                                                          \
        .run = run_transform,                                                                      \
        .close = close_job,                                                                        \
        .variant = (which),                                                                        \
        .rivals = {{BENCH_PEER, "fftw", "fft_jobs.py", job, 0}},                                   \
        .targets = {{BENCH_TIMES, "fftw", 2, 0}},                                                  \
    }

static const struct bench benches[] = {
    ROW("lines", "4096 transforms of 1024 complex128", LINES),
    ROW("narrow", "4096 transforms of 1024 complex64", NARROW),
    ROW("real", "4194 transforms of 1000 float64", REAL),
    ROW("prime", "4156 transforms of 1009 complex128", PRIME),
    ROW("long", "16 transforms of 2^18 complex128", LONG),
    ROW("plane", "transform of 2048 x 2048 complex128, across its chunks", PLANE),
    {0},
};

const struct bench_suite bench_suite_fft = {"fft", "Fourier transforms", benches};
