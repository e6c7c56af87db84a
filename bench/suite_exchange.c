// SPDX-License-Identifier: Apache-2.0
//
// Work that touches more than there is memory for: arrays that are turned around, cut otherwise and
// folded across many chunks. Each run has a cluster or a session of its own with a memory limit,
// and tells beside its time what was moved between workers, written and read, and the most memory
// that one process had. Results are looked at, since what breaks here may do so in silence.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "bench/bench_job.h"
#include "bench/bench_monitor.h"
#include "bench/bench_stats.h"

#define INNER 8
#define WIDTH 256
#define SWEEPS 8
#define COLUMNS 80
#define WORKER_BYTES 256e6
#define LARGE_WORKER_BYTES 1e9

struct place;

// Where a row works, and what it does there: seconds, or −1 after bench_fail().
struct exchange {
    int workers; // 0: in this process
    enum bench_wire wire;
    const char *limit; // of each worker
    double (*work)(struct place *place);
    double detail;
};

struct place {
    const struct exchange *exchange;
    int64_t size;
    struct bench_cluster *cluster;
    tess_session *session;
};

static double
fail(const struct place *place)
{
    return bench_fail("%s", tess_session_error(place->session));
}

static int64_t
width_of(const struct place *place)
{
    return place->size / 8 < WIDTH ? place->size / 8 : WIDTH;
}

static double
compute(const struct place *place, tess_array *x, double *out, int64_t count)
{
    const double start = bench_now();
    return tess_compute(x, out, (size_t)count * sizeof *out) != TESS_OK ? fail(place)
                                                                        : bench_now() - start;
}

// The bytes that a plan tells behind `words`.
static double
told_bytes(const char *plan, const char *words)
{
    static const char units[] = "BKMGT";
    const char *at = strstr(plan, words);
    char *end = NULL;
    const double number = at != NULL ? strtod(at + strlen(words), &end) : 0;
    const char *unit = end != NULL ? strchr(units, end[1]) : NULL;
    return unit != NULL ? ldexp(number, 10 * (int)(unit - units)) : 0;
}

// Notes what `plan` told beside the peak of chunk memory of the last compute.
static void
note_plan(const struct place *place, const char *plan)
{
    bench_note("told-peak", told_bytes(plan, "predicted peak "), "B");
    bench_note("peak", (double)tess_session_report(place->session).peak_bytes_measured, "B");
    // The sum in the last line has fewer digits.
    double moved = 0;
    for (const char *at = strstr(plan, "fetches "); at != NULL; at = strstr(at + 1, "fetches ")) {
        moved += told_bytes(at, "fetches ");
    }
    bench_note("told-moved", moved, "B");
}

// The factors of a product that has columns of chunks, and the sums of its rows.
struct product {
    tess_array *u;
    tess_array *v;
    tess_array *sums;
};

static struct product
make_product(const struct place *place)
{
    const int64_t n = place->size;
    const int64_t width = width_of(place);
    struct product product = {
        .u = tess_random_uniform(place->session, TESS_SHAPE(n, INNER), TESS_CHUNKS_NONE, 0.0, 1.0),
        .v = tess_random_uniform(place->session, TESS_SHAPE(INNER, n), TESS_CHUNKS(INNER, width),
                                 0.0, 1.0)};
    tess_array *const rows =
        tess_rechunk(tess_matmul(product.u, product.v), TESS_CHUNKS(width, TESS_WHOLE_AXIS));
    product.sums = tess_sum(rows, TESS_AXIS(1));
    return product;
}

// Whether `sums` are what the factors say, to the digits that do not depend on an order.
static bool
is_right(const struct place *place, const struct product *product, const double *sums)
{
    const int64_t n = place->size;
    double weight[INNER];
    double *const u = malloc((size_t)n * INNER * sizeof *u);
    bool is_close = u != NULL && compute(place, product->u, u, n * INNER) >= 0 &&
                    compute(place, tess_sum(product->v, TESS_AXIS(1)), weight, INNER) >= 0;
    for (int64_t i = 0; i < n && is_close; i++) {
        double sum = 0;
        for (int k = 0; k < INNER; k++) {
            sum += u[i * INNER + k] * weight[k];
        }
        is_close = fabs(sums[i] - sum) <= 1e-12 * (double)n * sum;
    }
    free(u);
    return is_close;
}

static double
sum_columns(struct place *place)
{
    double *const sums = calloc((size_t)place->size, sizeof *sums);
    const struct product product = make_product(place);
    double seconds = sums != NULL ? compute(place, product.sums, sums, place->size)
                                  : bench_fail("out of memory");
    note_plan(place, tess_explain(product.sums));
    if (seconds >= 0 && !is_right(place, &product, sums)) {
        seconds = bench_fail("the sums are wrong");
    }
    free(sums);
    return seconds;
}

// Waits for the compute while a worker is killed after `after` seconds.
static double
compute_with_loss(struct place *place, tess_array *x, double *out, double after)
{
    void *const outs[] = {out};
    const size_t bytes[] = {(size_t)place->size * sizeof *out};
    const double start = bench_now();
    tess_future *const future = tess_submit(&x, outs, bytes, 1);
    nanosleep(&(struct timespec){(time_t)after, (long)((after - floor(after)) * 1e9)}, NULL);
    const bool is_killed = bench_cluster_kill_worker(place->cluster);
    const tess_status status = tess_future_wait(future, -1);
    const double seconds = bench_now() - start;
    tess_future_free(future);
    if (!is_killed) {
        return -1;
    }
    return status != TESS_OK ? fail(place) : seconds;
}

// Once undisturbed, then with a worker killed after a share of that time: the same bits.
static double
sum_with_loss(struct place *place)
{
    double *const sums = calloc(2 * (size_t)place->size, sizeof *sums);
    const struct product product = make_product(place);
    if (sums == NULL) {
        return bench_fail("out of memory");
    }
    const double whole = compute(place, product.sums, sums, place->size);
    const uint64_t tasks = tess_session_report(place->session).tasks;
    double seconds = whole;
    if (whole >= 0) {
        bench_traffic_begin();
        seconds = compute_with_loss(place, product.sums, sums + place->size,
                                    whole * place->exchange->detail);
        bench_note("tasks", (double)tasks, "");
        bench_note("then", (double)tess_session_report(place->session).tasks, "");
    }
    if (seconds >= 0 && memcmp(sums, sums + place->size, (size_t)place->size * sizeof *sums) != 0) {
        seconds = bench_fail("a worker that died changed the result");
    }
    free(sums);
    return seconds;
}

// Columns of 100 MB at full size, each a chunk, and as many as `detail` says: below 0 of zeros.
static double
sum_long_columns(struct place *place)
{
    const int64_t n = place->size;
    const bool is_zero = place->exchange->detail < 0;
    const tess_shape shape = TESS_SHAPE(n, (int64_t)fabs(place->exchange->detail));
    const tess_chunks chunks = TESS_CHUNKS(n, 1);
    double *const sums = malloc((size_t)n * sizeof *sums);
    if (sums == NULL) {
        return bench_fail("out of memory");
    }
    memset(sums, 1, (size_t)n * sizeof *sums);
    tess_array *const x = is_zero ? tess_zeros(place->session, shape, chunks, TESS_F64)
                                  : tess_random_uniform(place->session, shape, chunks, 0.0, 1.0);
    double seconds = compute(place, tess_sum(x, TESS_AXIS(1)), sums, n);
    note_plan(place, tess_explain(tess_sum(x, TESS_AXIS(1))));
    double mean = 0;
    for (int64_t i = 0; i < n && seconds >= 0; i++) {
        mean += sums[i] / (double)n;
    }
    const double expected = is_zero ? 0 : (double)shape.size[1] / 2;
    if (seconds >= 0 && fabs(mean - expected) > 0.05 * expected) {
        seconds = bench_fail("the mean sum is %g and not %g", mean, expected);
    }
    free(sums);
    return seconds;
}

// An array in columns that stays with the workers; NULL after bench_fail().
static tess_array *
keep_columns(const struct place *place)
{
    const int64_t n = place->size;
    tess_array *const x = tess_random_uniform(place->session, TESS_SHAPE(n, n),
                                              TESS_CHUNKS(n, width_of(place)), 0.0, 1.0);
    if (tess_persist(x) != TESS_OK) {
        fail(place);
        return NULL;
    }
    return x;
}

// Keeps `y`, which takes the time that counts, and looks whether its mean is `expected`.
static double
keep_result(const struct place *place, tess_array *y, double expected)
{
    double mean = 0;
    const char *plan = tess_explain(y);
    const double start = bench_now();
    if (tess_persist(y) != TESS_OK) {
        return fail(place);
    }
    const double seconds = bench_now() - start;
    note_plan(place, plan);
    if (compute(place, tess_mean(y, TESS_AXES_ALL), &mean, 1) < 0) {
        return -1;
    }
    return fabs(mean - expected) <= 0.05 * expected
               ? seconds
               : bench_fail("the mean is %g and not %g", mean, expected);
}

static double
rechunk_kept(struct place *place)
{
    tess_array *const x = keep_columns(place);
    const tess_chunks rows = TESS_CHUNKS(width_of(place), TESS_WHOLE_AXIS);
    return x != NULL ? keep_result(place, tess_rechunk(x, rows), 0.5) : -1;
}

static double
add_transposed(struct place *place)
{
    tess_array *const x = keep_columns(place);
    return x != NULL ? keep_result(place, tess_add(tess_transpose(x, TESS_REVERSED), x), 1.0) : -1;
}

static double
multiply_kept(struct place *place)
{
    const int64_t n = place->size;
    tess_array *const x = keep_columns(place);
    tess_array *const ones =
        tess_ones(place->session, TESS_SHAPE(n, n), TESS_CHUNKS(n / 8, n / 8), TESS_F64);
    return x != NULL ? keep_result(place, tess_matmul(ones, x), 0.5 * (double)n) : -1;
}

// Mean, standard deviation and maximum of `x`, or the one that `detail` counts alone.
static double
compute_statistics(const struct place *place, tess_array *x)
{
    double found[3] = {0};
    const int alone = (int)place->exchange->detail;
    const int first = alone > 0 ? alone - 1 : 0;
    tess_array *const arrays[] = {tess_mean(x, TESS_AXES_ALL), tess_std(x, TESS_AXES_ALL, 0.0),
                                  tess_max(x, TESS_AXES_ALL)};
    void *const outs[] = {&found[0], &found[1], &found[2]};
    const size_t bytes[] = {sizeof(double), sizeof(double), sizeof(double)};
    const double start = bench_now();
    if (tess_compute_many(arrays + first, outs, bytes, alone > 0 ? 1 : 3) != TESS_OK) {
        return fail(place);
    }
    const double seconds = bench_now() - start;
    // In the order of the arrays: of normal numbers about 0, 1 and a few.
    static const double least[] = {-0.1, 0.9, 2.0};
    static const double most[] = {0.1, 1.1, 8.0};
    for (int i = 0; i < (alone > 0 ? 1 : 3); i++) {
        if (found[i] < least[first + i] || found[i] > most[first + i]) {
            return bench_fail("statistic %d of normal numbers is %g", first + i, found[i]);
        }
    }
    return seconds;
}

// The median of several computes, since they are short; the first brings a file to the page cache.
static double
time_statistics(const struct place *place, tess_array *x)
{
    double seconds[SWEEPS];
    for (int i = 0; i < SWEEPS; i++) {
        seconds[i] = compute_statistics(place, x);
        if (seconds[i] < 0) {
            return -1;
        }
    }
    return bench_summarize(seconds + 1, SWEEPS - 1).median;
}

static tess_array *
make_normal(const struct place *place)
{
    const int64_t n = place->size;
    return tess_random_normal(place->session, TESS_SHAPE(n, n), TESS_CHUNKS(n / 10, n / 10), 0, 1);
}

static double
sweep_random(struct place *place)
{
    return time_statistics(place, make_normal(place));
}

static double
sweep_file(struct place *place)
{
    char path[64];
    snprintf(path, sizeof path, "/tmp/tessera-bench-%d.npy", (int)getpid());
    double seconds = tess_save_npy(make_normal(place), path) == TESS_OK ? 0 : fail(place);
    if (seconds >= 0) {
        seconds = time_statistics(place, tess_load_npy(place->session, path, TESS_CHUNKS_AUTO));
    }
    unlink(path);
    return seconds;
}

enum {
    SUM_COLUMNS,
    SUM_COLUMNS_ROOMY,
    MOVED_2,
    MOVED_4,
    MOVED_8,
    LONG_ZEROS,
    LONG_RANDOM,
    LONG_HALF,
    LONG_ZEROS_EMBEDDED,
    LONG_RANDOM_EMBEDDED,
    RECHUNK_KEPT,
    TRANSPOSE_KEPT,
    MULTIPLY_KEPT,
    SWEEP_RANDOM,
    SWEEP_RANDOM_MEAN,
    SWEEP_RANDOM_STD,
    SWEEP_RANDOM_MAX,
    SWEEP_FILE,
    SWEEP_FILE_MEAN,
    SWEEP_FILE_STD,
    SWEEP_FILE_MAX,
    LOSS_25,
    LOSS_50,
    LOSS_75
};

static const struct exchange exchanges[] = {
    [SUM_COLUMNS] = {2, BENCH_IPC, "256MB", sum_columns, 0},
    [SUM_COLUMNS_ROOMY] = {2, BENCH_IPC, "5GB", sum_columns, 0},
    [MOVED_2] = {2, BENCH_TCP_CURVE, "2GB", sum_columns, 0},
    [MOVED_4] = {4, BENCH_TCP_CURVE, "2GB", sum_columns, 0},
    [MOVED_8] = {8, BENCH_TCP_CURVE, "2GB", sum_columns, 0},
    [LONG_ZEROS] = {2, BENCH_IPC, "1GB", sum_long_columns, -COLUMNS},
    [LONG_RANDOM] = {2, BENCH_IPC, "1GB", sum_long_columns, COLUMNS},
    [LONG_HALF] = {2, BENCH_IPC, "1GB", sum_long_columns, COLUMNS / 2.0},
    [LONG_ZEROS_EMBEDDED] = {0, BENCH_IPC, NULL, sum_long_columns, -COLUMNS},
    [LONG_RANDOM_EMBEDDED] = {0, BENCH_IPC, NULL, sum_long_columns, COLUMNS},
    [RECHUNK_KEPT] = {2, BENCH_IPC, "256MB", rechunk_kept, 0},
    [TRANSPOSE_KEPT] = {2, BENCH_IPC, "256MB", add_transposed, 0},
    [MULTIPLY_KEPT] = {2, BENCH_IPC, "256MB", multiply_kept, 0},
    [SWEEP_RANDOM] = {2, BENCH_IPC, "1GB", sweep_random, 0},
    [SWEEP_RANDOM_MEAN] = {2, BENCH_IPC, "1GB", sweep_random, 1},
    [SWEEP_RANDOM_STD] = {2, BENCH_IPC, "1GB", sweep_random, 2},
    [SWEEP_RANDOM_MAX] = {2, BENCH_IPC, "1GB", sweep_random, 3},
    [SWEEP_FILE] = {2, BENCH_IPC, "2GB", sweep_file, 0},
    [SWEEP_FILE_MEAN] = {2, BENCH_IPC, "2GB", sweep_file, 1},
    [SWEEP_FILE_STD] = {2, BENCH_IPC, "2GB", sweep_file, 2},
    [SWEEP_FILE_MAX] = {2, BENCH_IPC, "2GB", sweep_file, 3},
    [LOSS_25] = {3, BENCH_IPC, "256MB", sum_with_loss, 0.25},
    [LOSS_50] = {3, BENCH_IPC, "256MB", sum_with_loss, 0.5},
    [LOSS_75] = {3, BENCH_IPC, "256MB", sum_with_loss, 0.75},
};

static void *
open_exchange(const struct bench_setup *setup)
{
    struct place *const place = calloc(1, sizeof *place);
    if (place == NULL) {
        bench_fail("out of memory");
        return NULL;
    }
    *place = (struct place){.exchange = &exchanges[setup->variant], .size = setup->size};
    return place;
}

static bool
enter(struct place *place)
{
    const struct exchange *const exchange = place->exchange;
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    if (exchange->workers > 0) {
        place->cluster =
            bench_cluster_start_limited(exchange->workers, exchange->wire, exchange->limit);
        if (place->cluster == NULL) {
            return false;
        }
    } else {
        options.memory_limit_bytes = (uint64_t)LARGE_WORKER_BYTES;
    }
    place->session = tess_session_open_with(
        place->cluster != NULL ? bench_cluster_file(place->cluster) : "embedded", &options);
    return true;
}

static double
run_exchange(void *state)
{
    struct place *const place = state;
    struct bench_costs costs = {0};
    if (!enter(place)) {
        return -1;
    }
    const double seconds = place->exchange->work(place);
    if (place->cluster == NULL) {
        bench_costs_add(&costs, getpid());
    }
    tess_session_close(place->session);
    if (place->cluster != NULL) {
        bench_cluster_stop_and_tell(place->cluster, &costs);
    }
    place->cluster = NULL;
    bench_costs_note(&costs);
    return seconds;
}

#define ROW(...) ROW_ON(BENCH_LOCAL_CLUSTER, __VA_ARGS__)
#define ROW_ON(use, title, what, which, all, few)                                                  \
    .name = (title), .work = (what), .unit = "s", .once = true, .size = (all),                     \
    .quick_size = (few), .open = open_exchange, .run = run_exchange, .close = free,                \
    .variant = (which), .cluster = (use)

#define MEMORY(bytes) {BENCH_NOTED, "memory", (bytes), 0}
#define ARRAY_BYTES(n) ((double)(n) * (double)(n) * 8)

#define ALONE(title)                                                                               \
    {{BENCH_SELF, "mean", title "-mean", NULL, 0},                                                 \
     {BENCH_SELF, "std", title "-std", NULL, 0},                                                   \
     {BENCH_SELF, "max", title "-max", NULL, 0}}

#define MOVED(title, workers, which)                                                               \
    {                                                                                              \
        ROW_ON(BENCH_FIXED_WORKERS, title,                                                         \
               "sum-columns on " workers " workers that share no memory", which, 8192, 512),       \
        .targets = {{BENCH_NOTED, "moved", 1.1 * ARRAY_BYTES(8192), 0}},                           \
    }

#define LOSS(title, share, which)                                                                  \
    {                                                                                              \
        ROW_ON(BENCH_KILLS_WORKER, title,                                                          \
               "sum-columns on 3 workers, one killed after " share " of the time", which, 16384,   \
               2048),                                                                              \
        .targets = {MEMORY(WORKER_BYTES)},                                                         \
    }

static const struct bench benches[] = {
    {
        ROW("sum-columns", "n x n product in columns of 256, summed by rows; 2 workers of 256 MB",
            SUM_COLUMNS, 16384, 512),
        .rivals = {{BENCH_SELF, "roomy", "sum-columns-roomy", NULL, 0}},
        .targets = {{BENCH_TIMES, "roomy", 3, 0}, MEMORY(WORKER_BYTES)},
    },
    {ROW("sum-columns-roomy", "sum-columns with memory for all", SUM_COLUMNS_ROOMY, 16384, 512)},
    MOVED("moved-by-2", "2", MOVED_2),
    MOVED("moved-by-4", "4", MOVED_4),
    MOVED("moved-by-8", "8", MOVED_8),
    {
        ROW("sum-long-zeros", "sums over 80 columns of n zeros, a chunk each; 2 workers of 1 GB",
            LONG_ZEROS, 12500000, 10000),
        .targets = {MEMORY(LARGE_WORKER_BYTES)},
    },
    {
        ROW("sum-long-random", "sum-long-zeros with random numbers", LONG_RANDOM, 12500000, 10000),
        .rivals = {{BENCH_SELF, "half", "sum-long-half", NULL, 0}},
        .targets = {{BENCH_TIMES, "half", 2.5, 0}, MEMORY(LARGE_WORKER_BYTES)},
    },
    {ROW("sum-long-half", "sum-long-random with 40 columns", LONG_HALF, 12500000, 10000)},
    {ROW_ON(BENCH_NO_CLUSTER, "sum-long-zeros-embedded",
            "80 columns of zeros in this process, with 1 GB for chunks", LONG_ZEROS_EMBEDDED,
            12500000, 10000)},
    {ROW_ON(BENCH_NO_CLUSTER, "sum-long-embedded",
            "80 columns of random numbers in this process, with 1 GB for chunks",
            LONG_RANDOM_EMBEDDED, 12500000, 10000)},
    {
        ROW("rechunk-kept", "n x n from kept columns to kept rows; 2 workers of 256 MB",
            RECHUNK_KEPT, 18432, 512),
        .targets = {{BENCH_NOTED, "written", 3.3 * ARRAY_BYTES(18432), 0}, MEMORY(WORKER_BYTES)},
    },
    {
        ROW("transpose-add-kept", "x.T + x, kept as x is, n x n; 2 workers of 256 MB",
            TRANSPOSE_KEPT, 8192, 512),
        .targets = {MEMORY(WORKER_BYTES)},
    },
    {
        ROW("multiply-kept", "ones @ x, kept as x is, n x n; 2 workers of 256 MB", MULTIPLY_KEPT,
            8192, 512),
        .targets = {MEMORY(WORKER_BYTES)},
    },
    {
        ROW("sweep-random", "mean, std and max of n x n normal numbers at once; 2 workers",
            SWEEP_RANDOM, 10000, 500),
        .rivals = ALONE("sweep-random"),
        .targets = {{BENCH_TIMES, "std", 1.2, 0}},
    },
    {ROW("sweep-random-mean", "mean alone", SWEEP_RANDOM_MEAN, 10000, 500)},
    {ROW("sweep-random-std", "std alone", SWEEP_RANDOM_STD, 10000, 500)},
    {ROW("sweep-random-max", "max alone", SWEEP_RANDOM_MAX, 10000, 500)},
    {
        ROW("sweep-file", "mean, std and max at once of an n x n file that is in the page cache",
            SWEEP_FILE, 10000, 500),
        .rivals = ALONE("sweep-file"),
        .targets = {{BENCH_TIMES, "std", 1.2, 0}},
    },
    {ROW("sweep-file-mean", "mean alone", SWEEP_FILE_MEAN, 10000, 500)},
    {ROW("sweep-file-std", "std alone", SWEEP_FILE_STD, 10000, 500)},
    {ROW("sweep-file-max", "max alone", SWEEP_FILE_MAX, 10000, 500)},
    LOSS("sum-columns-loss-25", "25 %", LOSS_25),
    LOSS("sum-columns-loss-50", "50 %", LOSS_50),
    LOSS("sum-columns-loss-75", "75 %", LOSS_75),
    {0},
};

const struct bench_suite bench_suite_exchange = {
    "exchange", "what touches more than there is memory for", benches};
