// SPDX-License-Identifier: Apache-2.0
//
// OpenBLAS called once for a whole product or decomposition. LAPACK overwrites its input, so the
// time of a decomposition includes one copy. The kernels are those that are fastest on this
// processor: a build that chooses by itself can take those of an older one. Each kind is tried in a
// process of its own, since it is chosen when the library is loaded, and since one that the
// processor cannot run dies of it. A kind that the user names in OPENBLAS_CORETYPE is taken, as
// Tessera takes it.

#include <cblas.h>
#include <lapack.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench/limit/limit.h"

#define TRIAL_SIZE 1000
#define TRIAL_REPEATS 3

enum { F64, F32, CHOLESKY, QR, R_ALONE, EIGENVALUES };
static const char *const jobs[] = {"f64", "f32", "cholesky", "qr", "r", "eigvals", NULL};

struct work {
    int job;
    int64_t size;
    int threads;
    double *a;
    double *b;
    double *c;
};

// Seconds. The first two rows of `b` receive vectors, and the others are the workspace.
static double
decompose(const struct work *work)
{
    const int n = (int)work->size;
    const int count = n * (n - 2);
    double *room = work->b + 2 * work->size;
    int info = 0;
    const double start = limit_now();
    memcpy(work->c, work->a, (size_t)n * (size_t)n * sizeof *work->a);
    if (work->job == CHOLESKY) {
        LAPACK_dpotrf("L", &n, work->c, &n, &info);
    } else if (work->job == EIGENVALUES) {
        LAPACK_dgeev("N", "N", &n, work->c, &n, work->b, work->b + n, NULL, &n, NULL, &n, room,
                     &count, &info);
    } else {
        LAPACK_dgeqrf(&n, &n, work->c, &n, work->b, room, &count, &info);
    }
    if (work->job == QR && info == 0) {
        LAPACK_dorgqr(&n, &n, &n, work->c, &n, work->b, room, &count, &info);
    }
    if (info != 0) {
        exit(limit_fail("LAPACK has failed"));
    }
    return limit_now() - start;
}

// Floating-point operations a second for a product, and otherwise seconds.
static double
measure(const struct work *work)
{
    if (work->job >= CHOLESKY) {
        return decompose(work);
    }
    const blasint n = (blasint)work->size;
    const double start = limit_now();
    if (work->job == F64) {
        cblas_dgemm(CblasRowMajor, CblasNoTrans, CblasNoTrans, n, n, n, 1.0, work->a, n, work->b, n,
                    0.0, work->c, n);
    } else {
        cblas_sgemm(CblasRowMajor, CblasNoTrans, CblasNoTrans, n, n, n, 1.0F,
                    (const float *)(void *)work->a, n, (const float *)(void *)work->b, n, 0.0F,
                    (float *)(void *)work->c, n);
    }
    return 2.0 * (double)n * (double)n * (double)n / (limit_now() - start);
}

// After a call, the threads of OpenBLAS spin for a while. They would take processors from the
// contestant that runs next.
static void
wait_until_idle(void)
{
    enum { PAUSE_US = 5000, PAUSES_MAX = 100 };
    bool is_busy = true;
    for (int i = 0; i < PAUSES_MAX && is_busy; i++) {
        const clock_t before = clock();
        usleep(PAUSE_US);
        is_busy = clock() - before > CLOCKS_PER_SEC / 1000;
    }
}

static double
run(void *state)
{
    const double result = measure(state);
    wait_until_idle();
    return result;
}

// Memory for float64 serves float32 too; the values are small numbers either way.
static void
fill(struct work *work)
{
    double **const arrays[] = {&work->a, &work->b, &work->c};
    for (int i = 0; i < 3; i++) {
        *arrays[i] = limit_numbers(work->size * work->size);
        for (int64_t k = 0; k < work->size * work->size && work->job == F32; k++) {
            ((float *)(void *)*arrays[i])[k] = (float)(k % 1000) / 1000.0F;
        }
    }
    // The time of a decomposition depends on the values, so these are those of bench_job_input().
    uint64_t state = 1;
    for (int64_t i = 0; i < work->size * work->size && work->job >= CHOLESKY; i++) {
        state = state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
        work->a[i] = (double)(state >> 11) * 0x1p-53;
    }
    for (int64_t i = 0; i < work->size && work->job == CHOLESKY; i++) {
        work->a[i * work->size + i] += (double)work->size;
    }
    openblas_set_num_threads(work->threads);
}

static int
run_trial(struct work *work)
{
    double best = 0;
    work->job = work->job >= CHOLESKY ? F64 : work->job;
    work->size = work->size < TRIAL_SIZE ? work->size : TRIAL_SIZE;
    fill(work);
    for (int i = 0; i < TRIAL_REPEATS; i++) {
        const double rate = measure(work);
        best = rate > best ? rate : best;
    }
    printf("%.17g\n", best);
    return EXIT_SUCCESS;
}

// What a kind reaches, 0 if it cannot run.
static double
try_kind(const char *program, const char *kind, char *const *argv)
{
    char command[4096];
    double rate = 0;
    snprintf(command, sizeof command,
             "LIMIT_BLAS_TRIAL=1 OPENBLAS_CORETYPE='%s' '%s' %s %s %s 2>/dev/null", kind, program,
             argv[1], argv[2], argv[3]);
    // The arguments were found to be a job and two numbers.
    FILE *answer = popen(command, "re"); // NOLINT(cert-env33-c)
    if (answer != NULL) {
        if (fscanf(answer, "%lf", &rate) != 1) {
            rate = 0;
        }
        pclose(answer);
    }
    return rate;
}

// Starts this program anew with the best kind.
static void
choose_kind(char **argv)
{
    // An empty name leaves the choice to OpenBLAS.
    static const char *const kinds[] = {"",         "Haswell",    "Zen",
                                        "SkylakeX", "Cooperlake", "Sapphirerapids"};
    char self[2048] = "";
    const char *best = "";
    double best_rate = 0;
    if (readlink("/proc/self/exe", self, sizeof self - 1) < 0) {
        return;
    }
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const double rate = try_kind(self, kinds[i], argv);
        if (rate > best_rate) {
            best_rate = rate;
            best = kinds[i];
        }
    }
    setenv("OPENBLAS_CORETYPE", best, 1);
    setenv("LIMIT_BLAS_TRIAL", "0", 1);
    execv(self, argv);
}

int
main(int argc, char **argv)
{
    static struct work work;
    const char *trial = getenv("LIMIT_BLAS_TRIAL");
    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        puts(openblas_get_config());
        return EXIT_SUCCESS;
    }
    const int code = limit_arguments(argc, argv, jobs, &work.job, &work.size, &work.threads);
    if (code != 0) {
        return code;
    }
    if (trial == NULL && getenv("OPENBLAS_CORETYPE") == NULL) {
        choose_kind(argv);
    } else if (trial != NULL && strcmp(trial, "1") == 0) {
        return run_trial(&work);
    }
    fill(&work);
    const int end = limit_serve(run, &work);
    free(work.a);
    free(work.b);
    free(work.c);
    return end;
}
