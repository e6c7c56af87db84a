// SPDX-License-Identifier: Apache-2.0
//
// Checks that the work of the cores grows no faster than a job's tasks and dependencies:
//
//     sim_scale_main [--verbose] [--times FACTOR] [SHAPE [INPUT [CLUSTER]]]
//
// Each case runs at a size and at ten times that size; `--times` multiplies both. A step is a basic
// block of the cores or the index maps, which tests/sim.cmake compiles to call the counter below.
// The counts therefore repeat exactly, and no loop can be forgotten.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/memory.h"
#include "engine/graph/session.h"
#include "engine/plan/plan.h"
#include "tests/sim/sim_lockstep.h"
#include "tests/sim/sim_shapes.h"

// A chunk that goes to the disk or back counts as this many tasks. To choose it, a worker may look
// at 64 others (worker_spill.c). It has fewer at the smaller size, so those cases may grow more.
enum { MOVE_WEIGHT = 16 };

// Operations let chunks grow up to this size, so that they keep the graphs of large arrays.
enum { CHUNK_BYTES = 128 << 10 };

static uint64_t steps;

void __sanitizer_cov_trace_pc(void); // NOLINT: the compiler chooses the name

void
__sanitizer_cov_trace_pc(void) // NOLINT
{
    steps++;
}

enum input { COMPUTED, PERSISTED, FOREIGN, INPUTS };

static const char *const input_names[INPUTS] = {"computed", "persisted", "foreign"};

struct setting {
    const char *name;
    int workers;
    enum tsi_target_mode mode;
    bool cuts;         // the planner cuts chunks that are read in part
    bool has_loss;     // of a worker, when a tenth of the tasks have run
    bool spills;       // a worker has memory for half of the matrix
    double growth_max; // of the steps for each task and dependency; it allows for a logarithm
};

static const struct setting settings[] = {
    {"one", 1, TSI_TARGET_KEEP, false, false, false, 1.6},
    {"four", 4, TSI_TARGET_DELIVER, true, false, false, 1.6},
    {"loss", 4, TSI_TARGET_KEEP, false, true, false, 1.6},
    {"spill", 2, TSI_TARGET_KEEP, true, false, true, 3},
};

struct trial {
    const struct sim_shape *shape;
    enum input input;
    const struct setting *setting;
};

static void
make_plan(const struct tsi_plan_target *targets, int64_t count, struct tsi_plan *plan)
{
    struct tsi_error error = {0};
    for (int64_t i = 0; i < count; i++) {
        if (tess_array_status(targets[i].array) != TESS_OK) {
            printf("%s\n", tess_array_error(targets[i].array));
            exit(1);
        }
    }
    if (tsi_plan_make(targets, (int)count, plan, &error) != TESS_OK) {
        printf("%s\n", error.text);
        exit(1);
    }
}

static void
plan_shape(const struct trial *trial, tess_array *x, int64_t n, struct tsi_plan *plan)
{
    const struct sim_shape *shape = trial->shape;
    const int64_t count = shape->whole != NULL ? 1 : n;
    struct tsi_plan_target *targets = tsi_calloc((size_t)count, sizeof *targets);
    TSI_CHECK(targets != NULL);
    for (int64_t i = 0; i < count; i++) {
        targets[i].array = shape->whole != NULL ? shape->whole(x, n) : shape->part(x, i);
        targets[i].mode = trial->setting->mode;
    }
    make_plan(targets, count, plan);
    tsi_free(targets);
}

static tess_array *
make_input(struct tess_session *session, enum input input, tess_result *matrix)
{
    static const double never_read;
    if (input == FOREIGN) {
        return tess_from_memory(session, &never_read, matrix->dtype, matrix->shape, NULL,
                                matrix->chunks);
    }
    return tess_from_function(
        session, &(tess_apply){.function = "read", .results = matrix, .result_count = 1});
}

static void
persist(struct sim_lockstep *cluster, tess_array *x, struct tsi_plan *plan)
{
    make_plan(&(struct tsi_plan_target){.array = x, .mode = TSI_TARGET_KEEP}, 1, plan);
    x->kept_job = sim_lockstep_run(cluster, plan->program, UINT64_MAX);
    x->kept_base = plan->program->ops[plan->target_ops[0]].task_base;
    x->kept = true;
}

static uint64_t
count_tasks(const struct tsi_program *program)
{
    uint64_t count = 0;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        count += op->work != TSI_WORK_KEPT && op->work != TSI_WORK_FOREIGN ? op->task_count : 0;
    }
    return count;
}

// Returns the steps for each task and dependency, and the number of those in `*size`.
static double
measure(const struct trial *trial, int64_t n, uint64_t *size)
{
    const struct setting *setting = trial->setting;
    tess_result matrix = sim_shapes_matrix(trial->shape->layout, n);
    struct tess_session session;
    struct sim_lockstep cluster;
    struct tsi_plan kept = {0};
    struct tsi_plan plan;
    TSI_CHECK(tsi_session_init(&session, NULL));
    session.chunk_bytes = CHUNK_BYTES;
    tess_array *x = make_input(&session, trial->input, &matrix);
    const uint64_t memory_bytes =
        setting->spills ? tess_array_bytes(x) / 2 + (1 << 20) : 1ULL << 50;
    if (setting->cuts) {
        session.whole_bytes = tess_array_bytes(x) / 16;
        session.part_bytes = 1;
    }
    sim_lockstep_init(&cluster, setting->workers, 2, memory_bytes, NULL);
    if (trial->input == PERSISTED) {
        persist(&cluster, x, &kept);
    }
    plan_shape(trial, x, n, &plan);
    steps = cluster.runs = cluster.inputs = cluster.moves = 0;
    sim_lockstep_run(&cluster, plan.program,
                     setting->has_loss ? count_tasks(plan.program) / 10 : UINT64_MAX);
    *size = cluster.runs + cluster.inputs + MOVE_WEIGHT * cluster.moves;
    const double each = (double)steps / (double)*size;
    sim_lockstep_fini(&cluster);
    x->kept = false;
    tsi_plan_fini(&plan);
    tsi_plan_fini(&kept);
    tsi_session_fini(&session);
    return each;
}

static bool
check(const struct trial *trial, int64_t times, bool is_verbose)
{
    uint64_t sizes[2];
    const double small = measure(trial, trial->shape->n * times, &sizes[0]);
    const double large = measure(trial, trial->shape->n * times * 10, &sizes[1]);
    const bool is_good = large <= trial->setting->growth_max * small;
    if (is_verbose || !is_good) {
        printf("%-16s %-9s %-5s %7llu at %5.0f steps, %8llu at %6.0f: %5.2f%s\n",
               trial->shape->name, input_names[trial->input], trial->setting->name,
               (unsigned long long)sizes[0], small, (unsigned long long)sizes[1], large,
               large / small, is_good ? "" : " TOO MANY");
        fflush(stdout);
    }
    return is_good;
}

static bool
is_chosen(const struct trial *trial, char **words, int count)
{
    const char *names[] = {trial->shape->name, input_names[trial->input], trial->setting->name};
    for (int i = 0; i < count && i < 3; i++) {
        if (strcmp(words[i], "all") != 0 && strcmp(words[i], names[i]) != 0) {
            return false;
        }
    }
    return true;
}

int
main(int argc, char **argv)
{
    enum { SETTINGS = sizeof settings / sizeof *settings };
    const bool is_verbose = argc > 1 && strcmp(argv[1], "--verbose") == 0;
    int at = is_verbose ? 2 : 1;
    int64_t times = 1;
    if (at + 1 < argc && strcmp(argv[at], "--times") == 0) {
        times = strtoll(argv[at + 1], NULL, 10);
        at += 2;
    }
    int checked = 0;
    int failed = 0;
    for (size_t i = 0; i < sim_shape_count * INPUTS * SETTINGS && times > 0; i++) {
        const struct trial trial = {&sim_shapes[i / SETTINGS / INPUTS],
                                    (enum input)(i / SETTINGS % INPUTS), &settings[i % SETTINGS]};
        if (is_chosen(&trial, argv + at, argc - at)) {
            checked++;
            failed += check(&trial, times, is_verbose) ? 0 : 1;
        }
    }
    printf("%d cases, of which %d grow too fast\n", checked, failed);
    return checked > 0 && failed == 0 ? 0 : 1;
}
