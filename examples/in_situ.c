// SPDX-License-Identifier: Apache-2.0
//
// An OpenMP simulation of diffusion on a periodic grid, which Tessera analyses after every step.
//
//     cc -fopenmp in_situ.c $(pkg-config --cflags --libs tessera)
//
// The analysis is prepared once, and reads the simulation's two buffers in turn without copying
// them. It counts the local maxima with a function of our own, which needs a halo of one element.
// Diffusion conserves the total and smooths the field, so the program checks both.

#include <math.h>
#include <stdio.h>
#include <tessera.h>

enum { SIZE = 512, CHUNK = 128, STEPS = 40 };

static double fields[2][SIZE][SIZE];

static void
diffuse(double to[SIZE][SIZE], double from[SIZE][SIZE])
{
#pragma omp parallel for
    for (int i = 0; i < SIZE; i++) {
        for (int j = 0; j < SIZE; j++) {
            const double around = from[(i + 1) % SIZE][j] + from[(i + SIZE - 1) % SIZE][j] +
                                  from[i][(j + 1) % SIZE] + from[i][(j + SIZE - 1) % SIZE];
            to[i][j] = from[i][j] + 0.1 * (around - 4 * from[i][j]);
        }
    }
}

// The input block has one more element on each side than the result.
static tess_status
find_peaks(tess_task *task)
{
    const tess_box *result = task->results;
    const int64_t width = task->inputs->size[1];
    bool *is_peak = result->data;
    for (int64_t i = 0; i < result->size[0]; i++) {
        const double *at = (const double *)task->inputs->data + (i + 1) * width + 1;
        for (int64_t j = 0; j < result->size[1]; j++, at++) {
            *is_peak++ = *at > at[-1] && *at > at[1] && *at > at[-width] && *at > at[width];
        }
    }
    return TESS_OK;
}

struct analysis {
    tess_array *field;
    tess_prepared *prepared;
    double total;
    int64_t peaks;
};

static bool
prepare(tess_session *session, struct analysis *analysis)
{
    const tess_halo halo = {.before = 1, .after = 1, .boundary = TESS_BOUNDARY_PERIODIC};
    const tess_halo halos[] = {halo, halo};
    tess_result flags = {.dtype = TESS_BOOL};
    const tess_apply apply = {.function = tess_session_function(session, find_peaks, NULL, 0),
                              .results = &flags,
                              .result_count = 1};
    analysis->field =
        tess_placeholder(session, TESS_F64, TESS_SHAPE(SIZE, SIZE), NULL, TESS_CHUNKS_EACH(CHUNK));
    tess_array *const results[] = {
        tess_sum(analysis->field, TESS_AXES_ALL),
        tess_sum(tess_map_overlap(&apply, &analysis->field, 1, halos), TESS_AXES_ALL),
    };
    return tess_prepare(results, 2, &analysis->prepared) == TESS_OK &&
           tess_prepared_bind_output(analysis->prepared, 0, &analysis->total,
                                     sizeof analysis->total) == TESS_OK &&
           tess_prepared_bind_output(analysis->prepared, 1, &analysis->peaks,
                                     sizeof analysis->peaks) == TESS_OK;
}

static bool
analyse(struct analysis *analysis, int step)
{
    return tess_prepared_bind_input(analysis->prepared, analysis->field, fields[step % 2],
                                    sizeof fields[0]) == TESS_OK &&
           tess_prepared_run(analysis->prepared) == TESS_OK;
}

static void
log_warning(void *file, const char *text)
{
    fprintf(file, "warning of the analysis: %s\n", text);
}

int
main(void)
{
    tess_on_warning(log_warning, stdout);
    tess_session *session = tess_session_open("embedded");
    tess_array *noise =
        tess_random_uniform(session, TESS_SHAPE(SIZE, SIZE), TESS_CHUNKS_AUTO, 0, 1);
    struct analysis analysis = {0};
    bool ok = tess_compute(noise, fields[0], sizeof fields[0]) == TESS_OK &&
              prepare(session, &analysis) && analyse(&analysis, 0);
    const struct analysis first = analysis;
    for (int step = 1; step <= STEPS && ok; step++) {
        diffuse(fields[step % 2], fields[(step - 1) % 2]);
        ok = analyse(&analysis, step);
        if (ok && step % 10 == 0) {
            printf("step %d: total %.6f, %lld peaks\n", step, analysis.total,
                   (long long)analysis.peaks);
        }
    }
    if (!ok) {
        fprintf(stderr, "%s\n", tess_session_error(session));
    }
    tess_session_close(session);
    return !(ok && fabs(analysis.total - first.total) < 1e-6 && analysis.peaks < first.peaks / 10);
}
