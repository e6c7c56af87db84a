// SPDX-License-Identifier: Apache-2.0
//
// The suite for a user's own cluster. It needs nothing but the library, and it may share the
// cluster with other users. The size of a benchmark is its work for each thread of the cluster,
// which is reduced if the workers have too little free memory.
//
// Each run has other values, so that a stale chunk is noticed, and checks them after the
// measurement.

#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/bench_field.h"
#include "bench/bench_job.h"
#include "bench/bench_monitor.h"
#include "bench/bench_place.h"
#include "engine/storage/backend/tree.h"

enum { MAIN, TASKS, STENCIL, SHUFFLE, STORE_WRITE, STORE_READ, SCALING };
enum { COLUMNS = 1000, STEPS = 20, CHUNKS_PER_THREAD = 4, TASKS_MAX = 2000000 };

// An array takes at most this share of the free memory, since a run holds several at once.
#define MEMORY_SHARE (1.0 / 8)
#define CHUNK_BYTES_MAX 8e6
#define TASK_BYTES 256.0 // an estimate of what a worker needs to hold a tiny chunk
// These limits keep the suite short where the network or the file system sets the speed.
#define WORKER_BYTES_MAX 512e6
#define STORE_BYTES_MAX 4e9

struct state {
    struct bench_job *job;
    tess_session *session;
    int64_t size;
    int64_t threads;
    int64_t workers;
    double thread_bytes; // the free memory for each thread of the worker that has least
    struct bench_field field;
    const char *directory; // NULL if there is no store
    char store[PATH_MAX + 16];
    double offset; // of the values of this run
};

static double
number_of(const json_t *object, const char *key)
{
    return json_number_value(json_object_get(object, key));
}

static bool
survey(struct state *state)
{
    size_t i;
    json_t *worker;
    json_t *status = bench_monitor_status();
    if (status == NULL) {
        return false;
    }
    state->threads = (int64_t)number_of(status, "threads");
    state->workers = (int64_t)json_array_size(json_object_get(status, "workers"));
    state->thread_bytes = INFINITY;
    json_array_foreach(json_object_get(status, "workers"), i, worker)
    {
        const double limit = number_of(worker, "memory_limit_bytes");
        const double free_bytes = fmax(limit - number_of(worker, "memory_bytes"), 0);
        if (limit > 0) {
            state->thread_bytes =
                fmin(state->thread_bytes, free_bytes / number_of(worker, "threads"));
        }
    }
    json_decref(status);
    return true;
}

static struct bench_field
choose_field(const struct state *state)
{
    const double thread_bytes = fmin((double)state->size, state->thread_bytes * MEMORY_SHARE);
    double bytes = thread_bytes * (double)state->threads;
    bytes = fmin(bytes, WORKER_BYTES_MAX * (double)state->workers);
    bytes = state->directory != NULL ? fmin(bytes, STORE_BYTES_MAX) : bytes;
    return bench_field_of(bytes, CHUNKS_PER_THREAD * state->threads, CHUNK_BYTES_MAX);
}

static tess_array *
in_squares(const struct state *state)
{
    const int64_t chunk = state->field.side / state->field.cuts;
    return bench_field_array(state->session, &state->field, chunk, chunk);
}

// Without compression, the file system sets the speed.
static tess_status
write_store(const struct state *state, tess_array *x)
{
    const tess_store_options options = {
        .struct_bytes = sizeof options, .codecs = "none", .durable = true};
    return tess_store(x, state->store, NULL, &options);
}

static bool
check_store(const struct state *state)
{
    const tess_open_options options = {.struct_bytes = sizeof options, .missing_is_error = true};
    return bench_field_check(state->session, &state->field,
                             tess_open(state->session, state->store, NULL, &options));
}

// The parent process removes the directory too, in case this one is killed.
static void
close_state(void *context)
{
    struct state *state = context;
    bench_job_close(state->job);
    if (state->directory != NULL) {
        tsi_tree_remove(state->directory);
    }
    free(state);
}

static bool
prepare_store(struct state *state)
{
    if (state->directory == NULL) {
        bench_fail("no directory was given");
        return false;
    }
    snprintf(state->store, sizeof state->store, "%s/field.zarr", state->directory);
    if (state->job->setup.variant == STORE_READ &&
        write_store(state, in_squares(state)) != TESS_OK) {
        bench_job_fail(state->job);
        return false;
    }
    return true;
}

static void *
open_state(const struct bench_setup *setup)
{
    const bool has_store = setup->variant == STORE_WRITE || setup->variant == STORE_READ;
    struct state *state = calloc(1, sizeof *state);
    if (state == NULL) {
        bench_fail("out of memory");
        return NULL;
    }
    state->size = setup->size;
    state->directory = has_store ? bench_place_import().directory : NULL;
    state->job = bench_job_open(setup, BENCH_WORKERS);
    if (state->job == NULL || !survey(state)) {
        close_state(state);
        return NULL;
    }
    state->session = state->job->session;
    state->field = choose_field(state);
    if (has_store && !prepare_store(state)) {
        close_state(state);
        return NULL;
    }
    return state;
}

// Computes a vector of `count` elements into the job's output, and ends the count of traffic.
static double
time_compute(struct state *state, tess_array *x, int64_t count)
{
    struct bench_job *job = state->job;
    free(job->out);
    job->out_bytes = (size_t)count * sizeof(double);
    job->out = calloc(1, job->out_bytes);
    if (job->out == NULL) {
        return bench_fail("out of memory");
    }
    const double seconds = bench_job_compute(job, x, bench_now());
    return seconds >= 0 && bench_traffic_end() ? seconds : -1;
}

// The means of `n` normal numbers are normal with the variance 1/n. The bounds are eight standard
// deviations, which a correct result practically never exceeds.
static bool
check_distribution(const double *means, int64_t n, double expected)
{
    const double deviation = 1 / sqrt((double)n);
    double squares = 0;
    for (int64_t j = 0; j < n; j++) {
        if (!bench_check_value("the mean of column", j, means[j], expected, 8 * deviation)) {
            return false;
        }
        squares += (means[j] - expected) * (means[j] - expected);
    }
    return bench_check_value("the scaled variance of the means of", n, squares, 1,
                             8 * sqrt(2) * deviation);
}

// Statistics would miss a small error, so this process computes the last columns again.
static bool
check_last_columns(tess_array *x, const double *means, int64_t n)
{
    double expected[COLUMNS];
    tess_session *local = tess_session_open("embedded");
    tess_array *columns =
        tess_slice(tess_array_copy_to(local, x, NULL),
                   TESS_INDEX(TESS_RANGE(0, n, 1), TESS_RANGE(n - COLUMNS, n, 1)));
    bool ok = tess_compute(tess_mean(columns, TESS_AXIS(0)), expected, sizeof expected) == TESS_OK;
    if (!ok) {
        bench_fail("%s", tess_session_error(local));
    }
    for (int64_t j = n - COLUMNS; j < n && ok; j++) {
        ok =
            bench_check_value("the mean of column", j, means[j], expected[j - (n - COLUMNS)], 1e-9);
    }
    tess_session_close(local);
    return ok;
}

static double
run_main(struct state *state)
{
    const double side = sqrt((double)state->size * (double)state->threads);
    const int64_t n = (int64_t)ceil(side / COLUMNS) * COLUMNS;
    tess_array *x = tess_random_normal(state->session, TESS_SHAPE(n, n),
                                       TESS_CHUNKS(COLUMNS, COLUMNS), state->offset, 1.0);
    const double seconds = time_compute(state, tess_mean(x, TESS_AXIS(0)), n);
    const double bytes = (double)n * (double)n * sizeof(double);
    const double *means = state->job->out;
    bench_note("array", bytes, "B");
    return seconds >= 0 && check_distribution(means, n, state->offset) &&
                   check_last_columns(x, means, n)
               ? bytes / seconds
               : -1;
}

static double
run_tasks(struct state *state)
{
    const double each = fmin((double)state->size, state->thread_bytes * MEMORY_SHARE / TASK_BYTES);
    const double count = floor(fmin(fmax(each, 1) * (double)state->threads, TASKS_MAX));
    const double first = state->offset;
    double sum = 0;
    const double start = bench_now();
    tess_array *x = tess_arange(state->session, first, first + count, 1, TESS_CHUNKS(1), TESS_F64);
    if (tess_persist(x) != TESS_OK) {
        return bench_job_fail(state->job);
    }
    const double seconds = bench_now() - start;
    if (!bench_traffic_end()) {
        return -1;
    }
    if (tess_compute(tess_sum(x, TESS_AXES_ALL), &sum, sizeof sum) != TESS_OK) {
        return bench_job_fail(state->job);
    }
    bench_note("array", count * sizeof(double), "B");
    return bench_check_value("the sum of the tasks up to", (int64_t)count, sum,
                             count * first + count * (count - 1) / 2, 0)
               ? count / seconds
               : -1;
}

// Returns the persisted average of the four neighbours, and frees the chunks of `x`.
static tess_array *
smooth(const struct state *state, tess_array *x)
{
    const int64_t chunk = state->field.side / state->field.cuts;
    tess_array *sum = tess_add(tess_add(tess_roll(x, 1, 0), tess_roll(x, -1, 0)),
                               tess_add(tess_roll(x, 1, 1), tess_roll(x, -1, 1)));
    tess_array *next = tess_rechunk(tess_multiply(sum, tess_scalar(state->session, 0.25)),
                                    TESS_CHUNKS(chunk, chunk));
    if (tess_persist(next) != TESS_OK) {
        return NULL;
    }
    tess_release(x);
    return next;
}

// Persists the input of a measurement, which then begins. Returns NULL after bench_fail().
static tess_array *
load(const struct state *state, tess_array *x)
{
    if (tess_persist(x) != TESS_OK) {
        bench_job_fail(state->job);
        return NULL;
    }
    bench_note("array", bench_field_bytes(&state->field), "B");
    bench_traffic_begin();
    return x;
}

static double
run_stencil(struct state *state)
{
    state->field.offset = state->offset;
    tess_array *x = load(state, in_squares(state));
    const double start = bench_now();
    for (int step = 0; step < STEPS && x != NULL; step++) {
        x = smooth(state, x);
    }
    const double seconds = bench_now() - start;
    if (x == NULL) {
        return bench_job_fail(state->job);
    }
    const struct bench_field expected = bench_field_smoothed(&state->field, STEPS);
    return bench_traffic_end() && bench_field_check(state->session, &expected, x)
               ? STEPS * bench_field_bytes(&expected) / seconds
               : -1;
}

static double
run_shuffle(struct state *state)
{
    const int64_t side = state->field.side;
    const int64_t width =
        (int64_t)fmax((double)side / (double)(state->field.cuts * state->field.cuts), 1);
    state->field.offset = state->offset;
    tess_array *rows = load(state, bench_field_array(state->session, &state->field, width, side));
    if (rows == NULL) {
        return -1;
    }
    const double start = bench_now();
    tess_array *columns = tess_rechunk(rows, TESS_CHUNKS(side, width));
    if (tess_persist(columns) != TESS_OK) {
        return bench_job_fail(state->job);
    }
    const double seconds = bench_now() - start;
    return bench_traffic_end() && bench_field_check(state->session, &state->field, columns)
               ? bench_field_bytes(&state->field) / seconds
               : -1;
}

static double
run_store_write(struct state *state)
{
    state->field.offset = state->offset;
    tsi_tree_remove(state->store);
    tess_array *x = load(state, in_squares(state));
    if (x == NULL) {
        return -1;
    }
    const double start = bench_now();
    if (write_store(state, x) != TESS_OK) {
        return bench_job_fail(state->job);
    }
    const double seconds = bench_now() - start;
    return bench_traffic_end() && check_store(state) ? bench_field_bytes(&state->field) / seconds
                                                     : -1;
}

// The sums that check the store are also the work that is measured.
static double
run_store_read(struct state *state)
{
    const double bytes = bench_field_bytes(&state->field);
    const double start = bench_now();
    bench_note("array", bytes, "B");
    return check_store(state) ? bytes / (bench_now() - start) : -1;
}

// Adds a note with the number of workers that have finished a task since the status `before`.
static bool
note_active_workers(const json_t *before)
{
    size_t i;
    size_t j;
    json_t *worker;
    json_t *earlier;
    int count = 0;
    json_t *after = bench_monitor_status();
    json_array_foreach(json_object_get(after, "workers"), i, worker)
    {
        double tasks = number_of(worker, "tasks_done");
        json_array_foreach(json_object_get(before, "workers"), j, earlier)
        {
            tasks -= number_of(earlier, "id") == number_of(worker, "id")
                         ? number_of(earlier, "tasks_done")
                         : 0;
        }
        count += tasks > 0 ? 1 : 0;
    }
    bench_note("workers", count, "");
    json_decref(after);
    return after != NULL;
}

// The sum of cos(j + i) over i < m is cos(j + (m − 1)/2) · sin(m/2) / sin(1/2).
static bool
check_cosine_sums(const double *sums, int64_t count, int64_t rows, double first)
{
    const double m = (double)rows;
    bool ok = true;
    for (int64_t j = 0; j < count && ok; j++) {
        const double expected = cos(first + (double)j + (m - 1) / 2) * sin(m / 2) / sin(0.5);
        ok = bench_check_value("the sum of column", j, sums[j], expected, 1e-12 * m);
    }
    return ok;
}

// A client cannot choose the workers of a job, but it can limit the number of its tasks. Each chunk
// is one task of the same length, which needs no input and almost no memory.
static double
run_scaling(struct state *state)
{
    tess_session *session = state->session;
    const int64_t rows = (state->size + COLUMNS - 1) / COLUMNS;
    const int64_t count = (int64_t)state->job->setup.threads * COLUMNS;
    const double first = state->offset;
    json_t *before = bench_monitor_status();
    if (before == NULL) {
        return -1;
    }
    tess_array *down = tess_arange(session, 0, rows, 1, TESS_CHUNKS(rows), TESS_F64);
    tess_array *across =
        tess_arange(session, first, first + (double)count, 1, TESS_CHUNKS(COLUMNS), TESS_F64);
    tess_array *x = tess_cos(tess_add(tess_expand_dims(down, TESS_AXIS(1)), across));
    const double seconds = time_compute(state, tess_sum(x, TESS_AXIS(0)), count);
    const double bytes = (double)rows * (double)count * sizeof(double);
    bench_note("array", bytes, "B");
    bench_note("tasks", (double)tess_session_report(session).tasks, "");
    const bool ok = seconds >= 0 && note_active_workers(before) &&
                    check_cosine_sums(state->job->out, count, rows, first);
    json_decref(before);
    return ok ? bytes / seconds : -1;
}

// The scope frees all chunks of a run, whatever its outcome.
static double
run(void *context)
{
    static double (*const runs[])(struct state *) = {[MAIN] = run_main,
                                                     [TASKS] = run_tasks,
                                                     [STENCIL] = run_stencil,
                                                     [SHUFFLE] = run_shuffle,
                                                     [STORE_WRITE] = run_store_write,
                                                     [STORE_READ] = run_store_read,
                                                     [SCALING] = run_scaling};
    struct state *state = context;
    state->offset++;
    tess_scope_begin(state->session);
    const double rate = runs[state->job->setup.variant](state);
    tess_scope_end(state->session);
    return rate;
}

#define ROW(title, which, rate, n, quick, what)                                                    \
    .name = "short-" title, .work = (what), .unit = (rate), .more_is_better = true, .size = (n),   \
    .quick_size = (quick), .variant = (which), .cluster = BENCH_ANY_CLUSTER, .open = open_state,   \
    .run = run, .close = close_state

static const struct bench benches[] = {
    {ROW("main", MAIN, "B/s", 1000000000, 1000000, "column means of n normal numbers per thread")},
    {ROW("tasks", TASKS, "tasks/s", 400000, 200, "up to n tasks of one element per thread")},
    {ROW("stencil", STENCIL, "B/s", 256000000, 200000,
         "20 persisted steps of a five-point stencil on up to n bytes per thread")},
    {ROW("shuffle", SHUFFLE, "B/s", 256000000, 200000,
         "rechunk up to n bytes per thread from rows to columns")},
    {ROW("store-write", STORE_WRITE, "B/s", 256000000, 200000,
         "write and flush up to n bytes per thread as uncompressed Zarr"),
     .needs_directory = true},
    {ROW("store-read", STORE_READ, "B/s", 256000000, 200000,
         "read and sum such a store, which the hosts may have cached"),
     .needs_directory = true},
    {ROW("scaling", SCALING, "B/s", 400000000, 100000,
         "sums of n cosines per chunk, in 1, 2, 4, ... chunks up to the number of threads"),
     .is_curve = true},
    {0},
};

const struct bench_suite bench_suite_short = {"short", "a cluster of your choice, in a few minutes",
                                              benches};
