// SPDX-License-Identifier: Apache-2.0
//
// Compares the traffic that explain predicts with that of a simulated cluster:
//
//     sim_traffic_main LAYOUT WORKERS THREADS GIB-OF-WORKER [JOB [--plan]]
//
// LAYOUT is a name from the table below, or "all". WORKERS is a list such as 2,8,64. JOB selects
// the jobs whose names begin with it. Each job reads a series of maps from a file and writes its
// result, on the cluster of sim_network_main.c with links of 10 Gbit/s. Bytes are printed as a part
// of the input. "Rough" is the estimate that very long programs get. A prediction misses if it is
// off by more than a factor of two, unless both it and the traffic are below 1 % of the input.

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

enum { STEPS_MAX = 1 << 15 };

static const struct layout {
    const char *name;
    int64_t steps_of_day;
    int64_t shape[3];
    int64_t chunks[3];
} layouts[] = {
    {"maps", 4, {2920, 241, 480}, {1, 241, 480}},
    {"slabs", 4, {5840, 361, 720}, {20, 361, 720}},
    {"tiles", 24, {17520, 360, 720}, {240, 120, 120}},
    {"series", 1, {3650, 360, 720}, {3650, 30, 30}},
    {"days", 24, {8760, 181, 360}, {24, 181, 360}},
    {"large-maps", 1, {1826, 721, 1440}, {1, 721, 1440}},
    {"cubes", 1, {7300, 500, 500}, {100, 100, 100}},
    {"strips", 8, {11680, 400, 600}, {7, 200, 600}},
    {"thin-tiles", 2, {5000, 600, 900}, {3, 300, 300}},
    {"years", 1, {14600, 145, 192}, {365, 145, 192}},
};

static struct tsi_estimate_crew crew = {.is_apart = true};
static const struct layout *layout;
static int64_t labels[STEPS_MAX];

static tess_array *
mean_of_time(tess_array *x)
{
    return tess_nanmean(x, TESS_AXIS(0));
}

static tess_array *
std_of_time(tess_array *x)
{
    return tess_std(x, TESS_AXIS(0), 0);
}

static tess_array *
max_of_time(tess_array *x)
{
    return tess_max(x, TESS_AXIS(0));
}

static tess_array *
mean_of_rows(tess_array *x)
{
    return tess_mean(x, TESS_AXIS(2));
}

static tess_array *
std_of_rows(tess_array *x)
{
    return tess_std(x, TESS_AXIS(2), 0);
}

static tess_array *
std_of_all(tess_array *x)
{
    return tess_std(x, TESS_AXES_ALL, 0);
}

static tess_array *
max_of_all(tess_array *x)
{
    return tess_max(x, TESS_AXES_ALL);
}

// Each group has `run` steps in a row, and then waits for its next turn.
static tess_array *
group(tess_array *x, int64_t run, int64_t groups, tess_statistic statistic)
{
    for (int64_t i = 0; i < layout->shape[0]; i++) {
        labels[i] = i / run % groups;
    }
    return tess_groupby_list(x, labels, 0, groups, statistic, true, 0);
}

static tess_array *
months(tess_array *x)
{
    return group(x, layout->steps_of_day * 365 / 12, 12, TESS_STATISTIC_MEAN);
}

static tess_array *
std_of_months(tess_array *x)
{
    return group(x, layout->steps_of_day * 365 / 12, 12, TESS_STATISTIC_STD);
}

static tess_array *
days_of_year(tess_array *x)
{
    return group(x, layout->steps_of_day, 365, TESS_STATISTIC_MEAN);
}

static tess_array *
hours(tess_array *x)
{
    return group(x, 1, layout->steps_of_day, TESS_STATISTIC_MEAN);
}

static tess_array *
weeks(tess_array *x)
{
    const int64_t run = layout->steps_of_day * 7;
    return group(x, run, (layout->shape[0] + run - 1) / run, TESS_STATISTIC_MEAN);
}

static tess_array *
scattered_labels(tess_array *x)
{
    enum { GROUPS = 10 };
    for (int64_t i = 0; i < layout->shape[0]; i++) {
        labels[i] = i * i % 7919 % GROUPS;
    }
    return tess_groupby_list(x, labels, 0, GROUPS, TESS_STATISTIC_MEAN, true, 0);
}

static tess_array *
anomaly(tess_array *x)
{
    return tess_subtract(x, mean_of_time(x));
}

static tess_array *
monthly_anomaly(tess_array *x)
{
    tess_array *means = months(x);
    tess_array *index = tess_from_memory(tess_array_session(x), labels, TESS_I64,
                                         TESS_SHAPE(layout->shape[0]), NULL, TESS_CHUNKS_NONE);
    return tess_subtract(x, tess_take(means, index, 0));
}

static tess_array *
scan(tess_array *x)
{
    return tess_cumsum(x, 0);
}

static tess_array *
stencil(tess_array *x)
{
    return tess_laplace(x, TESS_AXES_ALL, TESS_PAD_EDGE, NULL, TESS_NONE);
}

static tess_array *
rolling(tess_array *x)
{
    return tess_rolling(x, TESS_STATISTIC_MEAN, 5, 0, true, 5);
}

static tess_array *
lag(tess_array *x)
{
    const int64_t steps = layout->shape[0] / 4;
    return tess_subtract(tess_slice(x, TESS_INDEX(TESS_RANGE(steps, TESS_OPEN, 1))),
                         tess_slice(x, TESS_INDEX(TESS_RANGE(0, -steps, 1))));
}

static tess_array *
rechunk(tess_array *x)
{
    const bool has_series = layout->chunks[0] == layout->shape[0];
    return tess_rechunk(x, has_series ? TESS_CHUNKS(10, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS)
                                      : TESS_CHUNKS(TESS_WHOLE_AXIS, 20, 40));
}

// The products between the series of the maxima of all columns.
static tess_array *
product(tess_array *x)
{
    tess_array *rows = tess_max(x, TESS_AXIS(1));
    return tess_matmul(tess_transpose(rows, TESS_ORDER(1, 0)), rows);
}

static const struct job {
    const char *name;
    tess_array *(*build)(tess_array *x);
} jobs[] = {
    {"reduce-mean-time", mean_of_time},
    {"reduce-std-time", std_of_time},
    {"reduce-max-time", max_of_time},
    {"reduce-mean-rows", mean_of_rows},
    {"reduce-std-rows", std_of_rows},
    {"reduce-std-all", std_of_all},
    {"reduce-max-all", max_of_all},
    {"group-months", months},
    {"group-std", std_of_months},
    {"group-days", days_of_year},
    {"group-hours", hours},
    {"group-weeks", weeks},
    {"group-labels", scattered_labels},
    {"anomaly", anomaly},
    {"anomaly-months", monthly_anomaly},
    {"scan", scan},
    {"stencil", stencil},
    {"rolling", rolling},
    {"lag", lag},
    {"rechunk", rechunk},
    {"product", product},
};

static struct tsi_estimate_crew
get_crew(struct tsi_backend *)
{
    return crew;
}

static double
simulate(struct tsi_program *program)
{
    static const struct sim_lockstep_model model = {.round_ns = 100000,
                                                    .link_bytes_per_ns = 1.25,
                                                    .disk_bytes_per_ns = 0.5,
                                                    .jitter = 0.2,
                                                    .message_ns = 20000,
                                                    .task_ns = 1700};
    struct sim_lockstep cluster = {0};
    sim_lockstep_init(&cluster, crew.workers, crew.threads / crew.workers, crew.memory_bytes,
                      &model);
    sim_files_set_costs(program);
    (void)sim_lockstep_run(&cluster, program, UINT64_MAX);
    const double bytes = (double)cluster.fetched_bytes;
    sim_lockstep_fini(&cluster);
    return bytes;
}

static bool
compare(const struct job *job, struct tsi_program *program, double input_bytes)
{
    uint64_t *fetched = tsi_traffic_new(program, &crew);
    TSI_CHECK(fetched != NULL);
    double predicted = 0;
    double rough = 0;
    for (int i = 0; i < program->op_count; i++) {
        predicted += (double)fetched[i];
        rough += (double)tsi_traffic_estimate(program, i, program->ops[i].task_count, crew.workers);
    }
    tsi_free(fetched);
    const double moved = simulate(program);
    const bool is_good =
        fmax(predicted, moved) <= fmax(2 * fmin(predicted, moved), input_bytes / 100);
    printf("%-11s %-17s %7d %9.4f %9.4f %9.4f%s\n", layout->name, job->name, crew.workers,
           moved / input_bytes, predicted / input_bytes, rough / input_bytes,
           is_good ? "" : "  MISSED");
    fflush(stdout);
    return is_good;
}

static bool
measure(const struct job *job, const char *path, bool shows_plan)
{
    static struct tsi_error error;
    tess_session *session = tess_session_open("embedded");
    TSI_CHECK(tess_session_status(session) == TESS_OK);
    session->backend->crew = get_crew;
    session->is_local = false;
    const int64_t *shape = layout->shape;
    const int64_t *chunks = layout->chunks;
    tess_array *x = tess_open_raw(session, path, TESS_F32, TESS_SHAPE(shape[0], shape[1], shape[2]),
                                  0, false, NULL, TESS_CHUNKS(chunks[0], chunks[1], chunks[2]));
    tess_array *done = sim_files_write(job->build(x));
    struct tsi_planning planning = {session, TSI_PURPOSE_INSPECT, .error = &error};
    struct tsi_plan_target target = {done, .mode = TSI_TARGET_DELIVER};
    if (tess_array_status(done) != TESS_OK || tsi_planning_run(&planning, &target, 1) != TESS_OK) {
        printf("%s%s\n", tess_array_error(done), error.text);
        exit(1);
    }
    if (shows_plan) {
        puts(tess_explain(done));
    }
    const bool is_good = compare(job, planning.plan.program, (double)tess_array_bytes(x));
    tsi_planning_fini(&planning);
    tess_session_close(session);
    return is_good;
}

struct sweep {
    char *workers; // the list
    int threads;   // of each
    const char *job_prefix;
    bool shows_plan;
    const char *path;
    int passed;
    int missed;
};

static void
sweep_workers(struct sweep *sweep, const struct job *job)
{
    for (char *rest = sweep->workers; (crew.workers = (int)strtol(rest, &rest, 10)) > 0;) {
        crew.threads = crew.workers * sweep->threads;
        *(measure(job, sweep->path, sweep->shows_plan) ? &sweep->passed : &sweep->missed) += 1;
        rest += *rest == ',';
    }
}

static void
sweep_jobs(struct sweep *sweep)
{
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
        if (strncmp(jobs[i].name, sweep->job_prefix, strlen(sweep->job_prefix)) == 0) {
            sweep_workers(sweep, &jobs[i]);
        }
    }
}

int
main(int count, char **words)
{
    const int threads = count > 4 ? (int)strtol(words[3], NULL, 10) : 0;
    const double gib = count > 4 ? strtod(words[4], NULL) : 0;
    if (threads < 1 || !(gib > 0)) {
        printf("usage: sim_traffic_main LAYOUT WORKERS THREADS GIB-OF-WORKER [JOB [--plan]]\n");
        return 2;
    }
    crew.memory_bytes = (uint64_t)(gib * 0x1p30);
    char path[] = "/tmp/tessera-traffic-XXXXXX"; // one hole, which nothing reads
    const int file = mkstemp(path);
    TSI_CHECK(file >= 0 && ftruncate(file, (off_t)1 << 35) == 0 && close(file) == 0);
    struct sweep sweep = {words[2], threads, count > 5 ? words[5] : "", count > 6, .path = path};
    printf("%-11s %-17s %7s %9s %9s %9s\n", "layout", "job", "workers", "moved", "predicted",
           "rough");
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++) {
        layout = &layouts[i];
        if (strcmp(words[1], "all") == 0 || strcmp(words[1], layout->name) == 0) {
            sweep_jobs(&sweep);
        }
    }
    unlink(path);
    printf("%d of %d missed\n", sweep.missed, sweep.passed + sweep.missed);
    return sweep.passed == 0 || sweep.missed > 0;
}
