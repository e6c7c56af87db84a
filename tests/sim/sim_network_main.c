// SPDX-License-Identifier: Apache-2.0
//
// Runs jobs from files to files on a simulated cluster, and compares the time with the limit that
// its processors and links set:
//
//     sim_network_main WORKERS THREADS GBIT-PER-SECOND [JOB [--plan]]
//
// The plans, the scheduler and the workers are the real ones. The data grows with the threads, to
// 1.5 TB of maps or a grid of 2 TiB for 2,048 of them. A thread reads 1 GB/s from files and writes
// 0.5 GB/s, and other tasks take the time of the cost model, give or take 20 %. Each message takes
// a round of 100 µs. The scheduler is charged what the daemon was measured to take for a message
// and for a task. The limit is the time of all tasks divided by the threads, or that of the bytes
// which must move divided by the links, whichever is longer.
//
// The last columns are the scheduler's messages for each task, and the busy threads that it could
// feed. The small jobs are too short to come near their limit, so only their traffic is judged.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/memory.h"
#include "engine/plan/traffic.h"
#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"
#include "tessera.h"
#include "tests/sim/sim_files.h"
#include "tests/sim/sim_lockstep.h"

enum { LATITUDES = 721, LONGITUDES = 1440, HOURS_OF_MONTH = 730, SIDE = 2048, SMALL_STEPS = 2920 };

static struct tsi_estimate_crew crew = {.is_apart = true};

struct trial {
    tess_session *session;
    struct sim_lockstep cluster;
    const char *path;
    bool shows_plan;
    TSI_VEC(struct tsi_planning *) plans; // which the cores may still read
    double input_bytes;
    double needed_bytes;    // between workers, with a perfect placement
    double predicted_bytes; // by explain
    double efficiency_min;
    double allowed; // what may move besides, as a part of the input
};

static struct tsi_estimate_crew
get_crew(struct tsi_backend *)
{
    return crew;
}

static void
run(struct trial *trial, tess_array *x, enum tsi_target_mode mode)
{
    static struct tsi_error error;
    struct tsi_planning *planning = tsi_calloc(1, sizeof *planning);
    TSI_CHECK(planning != NULL && tsi_vec_push(&trial->plans, planning));
    *planning = (struct tsi_planning){trial->session, TSI_PURPOSE_INSPECT, .error = &error};
    if (tess_array_status(x) != TESS_OK ||
        tsi_planning_run(planning, &(struct tsi_plan_target){x, .mode = mode}, 1) != TESS_OK) {
        printf("%s%s\n", tess_array_error(x), error.text);
        exit(1);
    }
    if (trial->shows_plan) {
        puts(tess_explain(x));
    }
    struct tsi_program *program = planning->plan.program;
    uint64_t *fetched = tsi_traffic_new(program, &crew);
    TSI_CHECK(fetched != NULL);
    for (int i = 0; i < program->op_count; i++) {
        trial->predicted_bytes += (double)fetched[i];
    }
    tsi_free(fetched);
    sim_files_set_costs(program);
    x->kept_job = sim_lockstep_run(&trial->cluster, program, UINT64_MAX);
    x->kept_base = program->ops[planning->plan.target_ops[0]].task_base;
    x->kept = mode == TSI_TARGET_KEEP;
}

static void
write_to_files(struct trial *trial, tess_array *x)
{
    run(trial, sim_files_write(x), TSI_TARGET_DELIVER);
}

static tess_array *
open_input(struct trial *trial, tess_shape shape, tess_chunks chunks)
{
    tess_array *x =
        tess_open_raw(trial->session, trial->path, TESS_F32, shape, 0, false, NULL, chunks);
    trial->input_bytes = (double)tess_array_bytes(x);
    return x;
}

static tess_array *
open_maps(struct trial *trial, int64_t maps_of_chunk)
{
    return open_input(trial, TESS_SHAPE(INT64_C(171) * crew.threads, LATITUDES, LONGITUDES),
                      TESS_CHUNKS(maps_of_chunk, LATITUDES, LONGITUDES));
}

// A square grid with `chunks` for each thread. At best, each worker has a square of it.
static tess_array *
open_grid(struct trial *trial, int chunks)
{
    const int64_t side = SIDE * (int64_t)sqrt((double)chunks * crew.threads);
    trial->needed_bytes = 4 * (sqrt(crew.workers) - 1) * (double)side * sizeof(float);
    return open_input(trial, TESS_SHAPE(side, side), TESS_CHUNKS(SIDE, SIDE));
}

static tess_array *
smooth(tess_array *x)
{
    return tess_add(x, tess_laplace(x, TESS_AXES_ALL, TESS_PAD_EDGE, NULL, TESS_NONE));
}

static void
stencil(struct trial *trial)
{
    write_to_files(trial, smooth(open_grid(trial, 64)));
    trial->allowed = 0.1;
}

// Persists each step. Workers that the cluster still lacks join when the grid has been read.
static void
iterate(struct trial *trial, int steps)
{
    tess_array *x = open_grid(trial, 8);
    run(trial, x, TSI_TARGET_KEEP);
    while (trial->cluster.workers.count < (size_t)crew.workers) {
        sim_lockstep_add_worker(&trial->cluster);
    }
    for (int step = 0; step < steps; step++) {
        const uint32_t before = trial->cluster.last_job;
        x = smooth(x);
        run(trial, x, TSI_TARGET_KEEP);
        sim_lockstep_release(&trial->cluster, before);
    }
    trial->needed_bytes *= steps;
}

static void
loop(struct trial *trial)
{
    iterate(trial, 4);
    trial->allowed = 0.05;
}

// Some of the grid must move once, and then stay.
static void
uneven_loop(struct trial *trial)
{
    iterate(trial, 16);
    trial->allowed = 2.5;
}

// All tasks read one small chunk, and so begin in the queue of its worker.
static void
outer(struct trial *trial)
{
    const int64_t height = 16;
    const int64_t side = height * SIDE;
    tess_array *down = tess_arange(trial->session, 0, height * 32 * crew.threads, 1,
                                   TESS_CHUNKS(height), TESS_F64);
    tess_array *across = tess_arange(trial->session, 0, side, 1, TESS_CHUNKS(side), TESS_F64);
    tess_array *x = tess_add(tess_expand_dims(tess_cos(down), TESS_AXIS(1)), tess_cos(across));
    trial->input_bytes = (double)tess_array_bytes(x);
    run(trial, x, TSI_TARGET_KEEP);
    trial->allowed = 0.01;
}

// The tiles are combined with parts of a persisted map. Only those parts must move.
static void
weighted(struct trial *trial)
{
    const tess_shape map = TESS_SHAPE(LATITUDES, LONGITUDES);
    tess_array *weights = open_input(trial, map, TESS_CHUNKS(LATITUDES, LONGITUDES));
    run(trial, weights, TSI_TARGET_KEEP);
    const tess_shape shape = TESS_SHAPE(INT64_C(168) * crew.threads, LATITUDES, LONGITUDES);
    tess_array *x = open_input(trial, shape, TESS_CHUNKS(56, 350, 350));
    tess_array *scaled = tess_divide(weights, tess_max(weights, TESS_AXES_ALL));
    write_to_files(trial, tess_mean(tess_multiply(x, scaled), TESS_AXIS(2)));
    trial->needed_bytes = (crew.workers - 1) * (double)tess_array_bytes(weights);
    trial->allowed = 0.01;
}

// Each map becomes accumulators of six times its size, which chains merge. Only a few should move.
static void
deviation(struct trial *trial)
{
    // With an even number of windows, no step of a chain reads the chunk in the middle of its
    // reach.
    const int64_t steps = INT64_C(168) * crew.threads;
    tess_array *x = open_input(trial, TESS_SHAPE(steps, LATITUDES, LONGITUDES),
                               TESS_CHUNKS(1, LATITUDES, LONGITUDES));
    write_to_files(trial, tess_std(x, TESS_AXIS(0), 0));
    trial->allowed = 0.1;
}

static void
subtract_means(struct trial *trial, tess_array *x)
{
    const int64_t steps = tess_array_shape(x).size[0];
    int64_t *months = malloc((size_t)steps * sizeof *months);
    TSI_CHECK(months != NULL);
    for (int64_t i = 0; i < steps; i++) {
        months[i] = i / HOURS_OF_MONTH % 12;
    }
    tess_array *means = tess_groupby_list(x, months, 0, 12, TESS_STATISTIC_MEAN, true, 0);
    tess_array *index = tess_from_memory(trial->session, months, TESS_I64, TESS_SHAPE(steps), NULL,
                                         TESS_CHUNKS_NONE);
    write_to_files(trial, tess_subtract(x, tess_take(means, index, 0)));
    trial->needed_bytes = 2.0 * (crew.workers - 1) * (double)tess_array_bytes(means);
    trial->allowed = 0.5;
    free(months);
}

static void
anomalies(struct trial *trial)
{
    subtract_means(trial, open_maps(trial, 1));
}

// Chunks of 25 MB instead of 4 MB.
static void
thick_anomalies(struct trial *trial)
{
    subtract_means(trial, open_maps(trial, 6));
}

static void
rechunk(struct trial *trial)
{
    tess_array *x = open_maps(trial, 1);
    const int64_t side = (int64_t)sqrt(0x1p22 / (double)tess_array_shape(x).size[0]) + 1;
    write_to_files(trial, tess_rechunk(x, TESS_CHUNKS(TESS_WHOLE_AXIS, side, side)));
    trial->needed_bytes = trial->input_bytes * (crew.workers - 1) / crew.workers;
    trial->allowed = 0.5;
}

// Two years of six-hourly maps of half a megabyte, for any number of workers.
static tess_array *
open_small_maps(struct trial *trial)
{
    trial->efficiency_min = 0;
    return open_input(trial, TESS_SHAPE(SMALL_STEPS, 241, 480), TESS_CHUNKS(1, 241, 480));
}

static void
small_mean(struct trial *trial)
{
    run(trial, tess_nanmean(open_small_maps(trial), TESS_AXIS(0)), TSI_TARGET_DELIVER);
    trial->allowed = 0.2;
}

static void
small_stencil(struct trial *trial)
{
    tess_array *x =
        tess_laplace(open_small_maps(trial), TESS_AXIS(0), TESS_PAD_EDGE, NULL, TESS_NONE);
    run(trial, tess_max(x, TESS_AXIS(1) | TESS_AXIS(2)), TSI_TARGET_DELIVER);
    trial->allowed = 0.2;
}

// Each map is compared with that of a year before.
static void
small_lag(struct trial *trial)
{
    tess_array *x = open_small_maps(trial);
    tess_array *later = tess_slice(x, TESS_INDEX(TESS_RANGE(365, SMALL_STEPS, 1)));
    tess_array *earlier = tess_slice(x, TESS_INDEX(TESS_RANGE(0, SMALL_STEPS - 365, 1)));
    write_to_files(trial, tess_subtract(later, earlier));
    trial->allowed = 0.02;
}

static const struct job {
    const char *name;
    void (*run)(struct trial *trial);
    bool has_slow_workers; // every fourth takes three times as long
    bool has_late_workers; // half of them
} jobs[] = {
    {"stencil", stencil, false, false},
    {"loop", loop, false, false},
    {"outer", outer, false, false},
    {"anomalies", anomalies, false, false},
    {"rechunk", rechunk, false, false},
    {"slow", stencil, true, false},
    {"slow-loop", uneven_loop, true, false},
    {"late-loop", uneven_loop, false, true},
    {"weighted", weighted, false, false},
    {"deviation", deviation, false, false},
    {"thick-anomalies", thick_anomalies, false, false},
    {"small-lag", small_lag, false, false},
    {"small-mean", small_mean, false, false},
    {"small-stencil", small_stencil, false, false},
};

static bool
measure(const struct job *job, const struct sim_lockstep_model *model, struct trial trial)
{
    trial.session = tess_session_open("embedded");
    TSI_CHECK(tess_session_status(trial.session) == TESS_OK);
    trial.session->backend->crew = get_crew;
    trial.session->is_local = false;
    const int workers = job->has_late_workers ? (crew.workers + 1) / 2 : crew.workers;
    sim_lockstep_init(&trial.cluster, workers, crew.threads / crew.workers, crew.memory_bytes,
                      model);
    for (int i = 0; i < workers && job->has_slow_workers; i += 4) {
        trial.cluster.workers.items[i].slowness = 3;
    }
    job->run(&trial);
    const struct sim_lockstep *cluster = &trial.cluster;
    const double threads_ns = (double)cluster->busy_ns / crew.threads;
    const double links_ns = trial.needed_bytes / crew.workers / model->link_bytes_per_ns;
    const double efficiency = fmax(threads_ns, links_ns) / (double)cluster->now_ns;
    const double moved = (double)cluster->fetched_bytes;
    const bool is_good = efficiency >= trial.efficiency_min &&
                         moved <= trial.needed_bytes + trial.allowed * trial.input_bytes;
    printf("%-15s %8.1f %9llu %8.2f %8.2f %8.2f %7.0f %% %8.4f %9.4f %8.4f %8.2f %8.2f %8.0f%s\n",
           job->name, trial.input_bytes / 1e9, (unsigned long long)cluster->runs,
           (double)cluster->now_ns / 1e9, threads_ns / 1e9, links_ns / 1e9, 100 * efficiency,
           moved / trial.input_bytes, trial.predicted_bytes / trial.input_bytes,
           trial.needed_bytes / trial.input_bytes,
           (double)cluster->spilled_bytes / trial.input_bytes,
           (double)cluster->messages / (double)cluster->runs,
           (double)cluster->busy_ns / (double)cluster->sched_busy_ns, is_good ? "" : "  MISSED");
    fflush(stdout);
    sim_lockstep_fini(&trial.cluster);
    while (trial.plans.count > 0) {
        struct tsi_planning *planning = tsi_vec_pop(&trial.plans);
        planning->targets[0].array->kept = false;
        tsi_planning_fini(planning);
        tsi_free(planning);
    }
    tsi_vec_fini(&trial.plans);
    tess_session_close(trial.session);
    return is_good;
}

int
main(int count, char **words)
{
    const int threads = count > 3 ? (int)strtol(words[2], NULL, 10) : 0;
    crew.workers = count > 3 ? (int)strtol(words[1], NULL, 10) : 0;
    if (crew.workers < 1 || threads < 1) {
        printf("usage: sim_network_main WORKERS THREADS GBIT-PER-SECOND [JOB [--plan]]\n");
        return 2;
    }
    crew.threads = crew.workers * threads;
    crew.memory_bytes = (uint64_t)threads << 31;
    const struct sim_lockstep_model model = {.round_ns = 100000,
                                             .link_bytes_per_ns = strtod(words[3], NULL) / 8,
                                             .disk_bytes_per_ns = 0.5,
                                             .jitter = 0.2,
                                             .message_ns = 20000,
                                             .task_ns = 1700};
    char path[] = "/tmp/tessera-network-XXXXXX"; // one hole, which nothing reads
    const int file = mkstemp(path);
    TSI_CHECK(file >= 0 && ftruncate(file, (off_t)(crew.threads + 1) << 30) == 0 &&
              close(file) == 0);
    printf("%-15s %8s %9s %8s %8s %8s %9s %8s %9s %8s %8s %8s %8s\n", "job", "GB", "tasks",
           "seconds", "threads", "links", "of limit", "moved", "predicted", "needed", "spilled",
           "messages", "feeds");
    int passed = 0;
    int failed = 0;
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        if (count <= 4 || strcmp(words[4], jobs[i].name) == 0) {
            const struct trial trial = {
                .path = path, .shows_plan = count > 5, .efficiency_min = 0.7};
            *(measure(&jobs[i], &model, trial) ? &passed : &failed) += 1;
        }
    }
    unlink(path);
    return passed == 0 || failed > 0;
}
