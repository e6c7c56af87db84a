// SPDX-License-Identifier: Apache-2.0
//
// Checks that jobs stream for any lengths, grids, chunks, threads and limits:
//
//     sim_passes_main FIRST-SEED COUNT [--verbose]
//
// Each seed plans a workload on gigabytes, and runs it on the simulated cores. It then computes the
// workload on megabytes, with little and with ample memory, and compares the bits.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/plan/peak.h"
#include "engine/runtime/planning.h"
#include "tests/sim/sim_lockstep.h"
#include "tests/sim/sim_workloads.h"
#include "tests/support/random.h"

enum { MIB = 1 << 20, REAL_STEPS = 1000, REAL_SIDE = 96 };

struct trial {
    const struct sim_workload *workload;
    tess_shape shape;
    tess_chunks chunks;
    int threads;
    uint64_t memory_bytes;
};

static tess_session *
open_session(int threads, uint64_t memory_bytes)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.threads = threads;
    options.memory_limit_bytes = memory_bytes;
    tess_session *session = tess_session_open_with("embedded", &options);
    TSI_CHECK(tess_session_status(session) == TESS_OK);
    return session;
}

static tess_array *
build(tess_session *session, const struct trial *trial, const char *path)
{
    return trial->workload->build(
        tess_open_raw(session, path, TESS_F32, trial->shape, 0, false, NULL, trial->chunks));
}

static double
input_bytes(const struct trial *trial)
{
    const int64_t *size = trial->shape.size;
    return (double)(size[0] * size[1] * size[2]) * sizeof(float);
}

static struct trial
draw_trial(struct test_random *random, uint64_t seed, int64_t steps_max, int64_t side_max)
{
    const int64_t steps = test_random_between(random, steps_max / 2, steps_max);
    const int64_t rows = test_random_between(random, side_max / 2, side_max);
    const int64_t columns = test_random_between(random, side_max / 2, side_max);
    const int64_t thickness =
        test_random_one_in(random, 2) ? 1 : test_random_between(random, 2, 10);
    const int64_t bands = test_random_one_in(random, 2) ? 1 : test_random_between(random, 2, 3);
    struct trial trial = {&sim_workloads[seed % sim_workload_count],
                          TESS_SHAPE(steps, rows, columns),
                          TESS_CHUNKS(thickness, (rows - 1) / bands + 1, columns),
                          .threads = 1 << test_random_between(random, 0, 4)};
    if (trial.workload->is_tiled) {
        const int64_t layers = test_random_between(random, 2, 4);
        trial.chunks = TESS_CHUNKS(steps / layers + 1, rows / 24 + 1, columns / 16 + 1);
    }
    trial.memory_bytes =
        (uint64_t)input_bytes(&trial) / (uint64_t)test_random_between(random, 4, 8);
    return trial;
}

static struct sim_lockstep
simulate(const struct tsi_program *program, int threads, uint64_t memory_bytes)
{
    struct sim_lockstep cluster;
    sim_lockstep_init(&cluster, 1, threads, memory_bytes, NULL);
    sim_lockstep_run(&cluster, program, UINT64_MAX);
    sim_lockstep_fini(&cluster);
    return cluster;
}

// The peak is measured without a limit, which would enforce it.
static bool
keeps_bounds(const struct trial *trial, const char *path, bool is_verbose)
{
    tess_session *session = open_session(trial->threads, trial->memory_bytes);
    struct tsi_error error = {.status = TESS_OK};
    struct tsi_planning planning = {session, TSI_PURPOSE_EXPLAIN, .error = &error};
    const struct tsi_plan_target target = {.array = build(session, trial, path)};
    TSI_CHECK(tess_array_status(target.array) == TESS_OK &&
              tsi_planning_run(&planning, &target, 1) == TESS_OK);
    const struct tsi_program *program = planning.plan.program;
    const struct tsi_estimate estimate =
        tsi_estimate(program, &(struct tsi_estimate_crew){.workers = 1, .threads = trial->threads});
    double reads = 0;
    for (int i = 0; i < TSI_ESTIMATE_PASSES_MAX; i++) {
        reads += (double)estimate.passes[i].source_bytes / input_bytes(trial);
    }
    const double predicted = (double)estimate.peak_bytes / MIB;
    const double peak =
        (double)simulate(program, trial->threads, UINT64_C(1) << 50).peak_bytes / MIB;
    const double spills =
        (double)simulate(program, trial->threads, trial->memory_bytes).spilled_bytes /
        input_bytes(trial);
    const bool does = peak <= 1.5 * predicted + 64 && reads <= trial->workload->reads + 0.01 &&
                      spills <= trial->workload->shuffles + 0.25;
    if (is_verbose || !does) {
        printf("%s of %.0f MiB in %.0f on %d threads: holds %.0f of %.0f predicted, reads %.2f, "
               "spills %.2f\n",
               trial->workload->name, input_bytes(trial) / MIB, (double)trial->memory_bytes / MIB,
               trial->threads, peak, predicted, reads, spills);
    }
    tsi_planning_fini(&planning);
    if (!does && is_verbose) {
        puts(tess_explain(target.array));
    }
    tess_session_close(session);
    return does;
}

// The parts that operations choose shrink with the data, so that the plan resembles a large one.
static void *
compute(const struct trial *trial, const char *path, int threads, uint64_t memory_bytes,
        size_t *bytes)
{
    tess_session *session = open_session(threads, memory_bytes);
    session->chunk_bytes /= 64;
    session->part_bytes /= 16;
    tess_array *x = build(session, trial, path);
    *bytes = tess_array_bytes(x);
    void *out = malloc(*bytes);
    if (tess_compute(x, out, *bytes) != TESS_OK) {
        printf("%s\n", tess_session_error(session));
        *bytes = 0;
    }
    tess_session_close(session);
    return out;
}

static bool
keeps_bits(const struct trial *trial, const char *path)
{
    size_t bytes[2];
    void *ample = compute(trial, path, 1, 0, &bytes[0]);
    void *tight =
        compute(trial, path, trial->threads, trial->memory_bytes + UINT64_C(4) * MIB, &bytes[1]);
    const bool does = bytes[0] > 0 && bytes[0] == bytes[1] && memcmp(ample, tight, bytes[0]) == 0;
    if (!does) {
        printf("%s gives other bits with little memory\n", trial->workload->name);
    }
    free(ample);
    free(tight);
    return does;
}

// The file begins with noise of all magnitudes, and the rest of it is a hole.
static void
write_input(char *path)
{
    struct test_random random = {1};
    FILE *file = fdopen(mkstemp(path), "wb");
    TSI_CHECK(file != NULL);
    for (int step = 0; step < REAL_STEPS; step++) {
        float map[REAL_SIDE * REAL_SIDE];
        for (int i = 0; i < REAL_SIDE * REAL_SIDE; i++) {
            const uint64_t bits = test_random_bits(&random);
            map[i] = ldexpf((float)(int32_t)bits, -(int)(bits >> 58));
        }
        TSI_CHECK(fwrite(map, sizeof map, 1, file) == 1);
    }
    TSI_CHECK(fclose(file) == 0 && truncate(path, INT64_C(1) << 35) == 0);
}

int
main(int count, char **words)
{
    if (count < 3) {
        printf("usage: sim_passes_main FIRST-SEED COUNT [--verbose]\n");
        return 2;
    }
    char path[] = "/tmp/tessera-passes-XXXXXX";
    const uint64_t first = strtoull(words[1], NULL, 10);
    const uint64_t seeds = strtoull(words[2], NULL, 10);
    uint64_t failed = 0;
    write_input(path);
    for (uint64_t seed = first; seed < first + seeds; seed++) {
        struct test_random random = {seed};
        const struct trial large = draw_trial(&random, seed, SIM_WORKLOAD_STEPS_MAX, 800);
        const struct trial small = draw_trial(&random, seed, REAL_STEPS, REAL_SIDE);
        if (!keeps_bounds(&large, path, count > 3) || !keeps_bits(&small, path)) {
            printf("seed %llu failed\n", (unsigned long long)seed);
            failed++;
        }
    }
    unlink(path);
    printf("%llu passed, %llu failed\n", (unsigned long long)(seeds - failed),
           (unsigned long long)failed);
    return failed > 0;
}
