// SPDX-License-Identifier: Apache-2.0
//
// What people who work with large arrays compute, on two workers of one thread that together have a
// fifth of the memory that the data would take. The data are 256 chunks of n × n uniform numbers,
// in the shape that a workload has. Each ends in one number whose expectation is known, and is
// looked at. bench/peer/dask_workloads.py has the same expressions.

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/bench_job.h"

#define WORKERS 2
#define CHUNKS 256
#define SIDE 1408
#define SIDE_QUICK 64
// Sides are multiples of this, so that all shapes come out even.
#define SIDE_STEP 32
#define WORKER_BYTES(n) (8.0 * CHUNKS * (double)(n) * (double)(n) / (5 * WORKERS))
// However little the data are, since a worker of Dask takes a good part of this for itself.
#define WORKER_BYTES_MIN 400e6
// The limit of a product is one of squares with so many times the side.
#define LIMIT_SIDES 4
#define MONTHS 12
#define MONTH_DAYS 30

struct data {
    tess_session *session;
    int64_t n;
};

static tess_array *
uniform(struct data data, tess_shape shape, tess_chunks chunks)
{
    return tess_random_uniform(data.session, shape, chunks, 0.0, 1.0);
}

static tess_array *
tiles(struct data data, int64_t rows, int64_t columns)
{
    return uniform(data, TESS_SHAPE(rows * data.n, columns * data.n), TESS_CHUNKS_EACH(data.n));
}

// Random numbers would be drawn in whatever cut is wanted, and nothing moved. Behind a function
// they come in their own chunks, as from a store.
static tess_array *
stored(tess_array *x)
{
    return tess_map_blocks(&(tess_apply){.function = "tessera.pass"}, &x, 1);
}

static tess_array *
months(struct data data, int64_t days)
{
    tess_array *day = tess_arange(data.session, 0, days, 1, TESS_CHUNKS(16), TESS_I64);
    return tess_remainder(tess_floor_divide(day, tess_scalar_int(data.session, MONTH_DAYS)),
                          tess_scalar_int(data.session, MONTHS));
}

static tess_array *
column_sum(struct data data)
{
    return tess_sum(
        uniform(data, TESS_SHAPE(data.n * data.n, CHUNKS), TESS_CHUNKS(TESS_WHOLE_AXIS, 1)),
        TESS_AXIS(1));
}

static tess_array *
anomaly(struct data data)
{
    tess_array *x =
        uniform(data, TESS_SHAPE(4096, data.n * data.n / 16), TESS_CHUNKS(16, TESS_WHOLE_AXIS));
    tess_array *month = months(data, 4096);
    tess_array *usual = tess_groupby(x, month, 0, MONTHS, TESS_STATISTIC_MEAN, false, 0);
    return tess_mean(tess_subtract(x, tess_take(usual, month, 0)), TESS_AXIS(0));
}

static tess_array *
climatology(struct data data)
{
    const int64_t side = data.n / 8;
    tess_array *x =
        uniform(data, TESS_SHAPE(4, 1024, 2, 2, side, side), TESS_CHUNKS(1, 16, 2, 2, side, side));
    return tess_groupby(x, months(data, 1024), 1, MONTHS, TESS_STATISTIC_MEAN, false, 0);
}

static tess_array *
periodic_slope(struct data data, int axis)
{
    tess_array *field =
        uniform(data, TESS_SHAPE(CHUNKS / 2, data.n, data.n), TESS_CHUNKS(1, data.n, data.n));
    tess_array *padded = tess_pad(field, TESS_AXIS(axis), 0, 1, TESS_PAD_WRAP);
    return tess_multiply(tess_diff(padded, 1, axis), tiles(data, 1, 1));
}

static tess_array *
vorticity(struct data data)
{
    tess_array *eastward = periodic_slope(data, 2);
    return tess_subtract(eastward, periodic_slope(data, 1));
}

static tess_array *
shifted_difference(struct data data)
{
    const tess_index later = TESS_RANGE(1, TESS_OPEN, 1);
    const tess_index earlier = TESS_RANGE(0, -1, 1);
    tess_array *a = tess_slice(tiles(data, 16, 8), TESS_INDEX(later, later));
    return tess_subtract(a, tess_slice(tiles(data, 16, 8), TESS_INDEX(earlier, earlier)));
}

static tess_array *
gram(struct data data)
{
    tess_array *a =
        uniform(data, TESS_SHAPE(data.n, CHUNKS * data.n), TESS_CHUNKS(data.n / 2, 2 * data.n));
    return tess_divide(tess_sum(tess_matmul(a, tess_transpose(a, TESS_REVERSED)), TESS_AXES_ALL),
                       tess_scalar(data.session, CHUNKS * pow((double)data.n, 3)));
}

static tess_array *
overlap_window(struct data data)
{
    tess_array *x = uniform(data, TESS_SHAPE(10000, 10000), TESS_CHUNKS_EACH(50));
    const tess_halo halo = {.before = 1, .after = 1, .boundary = TESS_BOUNDARY_REFLECT};
    tess_result grown = {
        .dtype = TESS_F64, .shape = TESS_SHAPE(10400, 10400), .chunks = TESS_CHUNKS(52, 52)};
    const tess_apply apply = {.function = "tessera.pass", .results = &grown, .result_count = 1};
    const tess_index window = TESS_RANGE(5000, 5100, 1);
    return tess_slice(tess_map_overlap(&apply, &x, 1, (tess_halo[]){halo, halo}),
                      TESS_INDEX(window, window));
}

// The multiples of an odd number are a permutation of a power of two.
static tess_array *
permuted(struct data data)
{
    const int64_t depth = data.n * data.n / 1024;
    tess_array *x = uniform(data, TESS_SHAPE(16, 4096, 4 * depth), TESS_CHUNKS(4, 256, depth));
    static int64_t order[4096];
    for (int64_t i = 0; i < 4096; i++) {
        order[i] = i * 1531 % 4096;
    }
    return tess_take(
        stored(x),
        tess_from_memory(data.session, order, TESS_I64, TESS_SHAPE(4096), NULL, TESS_CHUNKS_NONE),
        1);
}

static tess_array *
filtered_means(struct data data)
{
    static const double thresholds[] = {0.01, 0.1, 0.5, 0.99};
    tess_array *x =
        uniform(data, TESS_SHAPE(CHUNKS * data.n * data.n), TESS_CHUNKS(data.n * data.n));
    tess_array *sum = tess_scalar(data.session, 0);
    for (int t = 0; t < 4; t++) {
        tess_array *above = tess_greater(x, tess_scalar(data.session, thresholds[t]));
        sum = tess_add(sum, tess_mean(tess_compress(x, above, 0), TESS_AXES_ALL));
    }
    return sum;
}

static tess_array *
residuals(struct data data)
{
    tess_array *x = tiles(data, 16, 16);
    return tess_sum(tess_subtract(x, tess_mean(x, TESS_AXIS(0))), TESS_AXES_ALL);
}

static tess_array *
recut(struct data data, tess_chunks from, tess_chunks to)
{
    return tess_rechunk(stored(uniform(data, TESS_SHAPE(16 * data.n, 16 * data.n), from)), to);
}

static tess_array *
tiles_to_rows(struct data data)
{
    return recut(data, TESS_CHUNKS_EACH(data.n), TESS_CHUNKS(data.n / 16, TESS_WHOLE_AXIS));
}

static tess_array *
columns_to_rows(struct data data)
{
    return recut(data, TESS_CHUNKS(TESS_WHOLE_AXIS, data.n / 16),
                 TESS_CHUNKS(data.n / 16, TESS_WHOLE_AXIS));
}

static tess_array *
adjacent_groups(struct data data)
{
    return recut(data, TESS_CHUNKS(2 * data.n, data.n / 2), TESS_CHUNKS(data.n / 2, 2 * data.n));
}

static tess_array *
healing(struct data data)
{
    return recut(data, TESS_CHUNKS_EACH(data.n / 4), TESS_CHUNKS_EACH(data.n));
}

static tess_array *
quadratic_means(struct data data)
{
    const tess_shape shape = TESS_SHAPE(2048, data.n / 4, data.n / 4);
    const tess_chunks chunks = TESS_CHUNKS(16, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS);
    tess_array *u = uniform(data, shape, chunks);
    tess_array *v = uniform(data, shape, chunks);
    tess_array *two = tess_scalar_int(data.session, 2);
    return tess_add(tess_add(tess_mean(tess_power(u, two), TESS_AXIS(0)),
                             tess_mean(tess_power(v, two), TESS_AXIS(0))),
                    tess_mean(tess_multiply(u, v), TESS_AXIS(0)));
}

static tess_array *
percentile(struct data data)
{
    tess_array *x = uniform(data, TESS_SHAPE(1024, data.n / 2, data.n / 2),
                            TESS_CHUNKS(256, data.n / 16, data.n / 16));
    return tess_percentile(stored(x), tess_scalar(data.session, 90), TESS_AXIS(0),
                           TESS_QUANTILE_LINEAR);
}

static tess_array *
image_median(struct data data)
{
    tess_array *x = uniform(data, TESS_SHAPE(64, 2 * data.n, 2 * data.n),
                            TESS_CHUNKS(16, data.n / 4, data.n / 4));
    return tess_median(stored(x), TESS_AXIS(0));
}

// W(function, name, the mean of its result, what it is)
#define WORKLOADS(W)                                                                               \
    W(column_sum, "column-sum", 0.5 * CHUNKS, "sums of rows whose columns are a chunk each")       \
    W(anomaly, "anomaly", 0, "mean over 4,096 days of the distance from the month's mean")         \
    W(climatology, "climatology", 0.5, "means by month of data with six axes")                     \
    W(vorticity, "vorticity", 0, "periodic padding by one, differences, products")                 \
    W(shifted_difference, "shifted-difference", 0, "a[1:, 1:] - b[:-1, :-1]")                      \
    W(overlap_window, "overlap-window", 0.5, "100 x 100 of map_overlap over 40,000 chunks")        \
    W(permuted, "permuted", 0.5, "x[:, permuted, :]")                                              \
    W(filtered_means, "filtered-means", 2.8, "x[x > t].mean() for four thresholds at once")        \
    W(residuals, "residuals", 0, "(x - x.mean(0)).sum()")                                          \
    W(tiles_to_rows, "tiles-to-rows", 0.5, "16 x 16 tiles cut into 256 rows")                      \
    W(adjacent_groups, "adjacent-groups", 0.5, "each four upright chunks cut into four flat")      \
    W(healing, "healing", 0.5, "4,096 small chunks joined to 256")                                 \
    W(quadratic_means, "quadratic-means", 11.0 / 12, "means over time of u**2, v**2 and u*v")      \
    W(percentile, "percentile", 0.9, "90th percentile over 1,024 days in 4 chunks")                \
    W(image_median, "image-median", 0.5, "median of a stack of 64 images in 4 chunks")

#define NUMBER(function, ...) WORK_##function,
enum { WORKLOADS(NUMBER) WORK_TURN, WORK_GRAM };

#define ENTRY(function, name, mean, what) {function, mean},
static const struct {
    tess_array *(*build)(struct data data);
    double mean;
} workloads[] = {WORKLOADS(ENTRY){columns_to_rows, 0.5}, {gram, 0.25}};

static void *
open_workload(const struct bench_setup *setup)
{
    struct bench_setup *copy = malloc(sizeof *copy);
    if (copy == NULL) {
        bench_fail("out of memory");
        return NULL;
    }
    *copy = *setup;
    return copy;
}

static double
measure(struct data data, int variant)
{
    double mean;
    const double wanted = workloads[variant].mean;
    const double start = bench_now();
    if (tess_compute(tess_mean(workloads[variant].build(data), TESS_AXES_ALL), &mean,
                     sizeof mean) != TESS_OK) {
        return bench_fail("%s", tess_session_error(data.session));
    }
    const double seconds = bench_now() - start;
    if (!(fabs(mean - wanted) < 0.01 * (1 + wanted))) {
        return bench_fail("the result is %g, not about %g", mean, wanted);
    }
    return variant == WORK_GRAM ? 2 * CHUNKS * pow((double)data.n, 3) / seconds : seconds;
}

static double
run_workload(void *state)
{
    const struct bench_setup *setup = state;
    const int64_t side = setup->variant == WORK_GRAM ? setup->size / LIMIT_SIDES : setup->size;
    const int64_t n = ((side - 1) / SIDE_STEP + 1) * SIDE_STEP;
    const double worker_bytes = fmax(WORKER_BYTES(n), WORKER_BYTES_MIN);
    char limit[32];
    snprintf(limit, sizeof limit, "%.0f", worker_bytes);
    struct bench_cluster *cluster = bench_cluster_start_limited(WORKERS, BENCH_IPC, limit);
    if (cluster == NULL) {
        return -1;
    }
    struct bench_costs costs = {0};
    tess_session *session = tess_session_open(bench_cluster_file(cluster));
    const double measured = measure((struct data){session, n}, setup->variant);
    tess_session_close(session);
    bench_cluster_stop_and_tell(cluster, &costs);
    bench_costs_note(&costs);
    return measured;
}

#define COMMON                                                                                     \
    .once = true, .threads = WORKERS, .open = open_workload, .run = run_workload, .close = free

#define ROW(function, title, mean, what)                                                           \
    {.name = (title),                                                                              \
     .work = (what),                                                                               \
     .unit = "s",                                                                                  \
     .size = SIDE,                                                                                 \
     .quick_size = SIDE_QUICK,                                                                     \
     .variant = WORK_##function,                                                                   \
     COMMON,                                                                                       \
     .rivals = {{BENCH_PEER, "dask", "dask_workloads.py", #function, 0}},                          \
     .targets = {{BENCH_RATIO, "dask", 5, 0}, {BENCH_NOTED, "memory", WORKER_BYTES(SIDE), 0}}},

static const struct bench benches[] = {
    WORKLOADS(ROW){
        .name = "columns-to-rows",
        .work = "256 columns cut into 256 rows",
        .unit = "s",
        .size = SIDE,
        .quick_size = SIDE_QUICK,
        .variant = WORK_TURN,
        COMMON,
        .rivals = {{BENCH_LIMIT, "files", "spill", "exchange", 0},
                   {BENCH_PEER, "dask", "dask_workloads.py", "columns_to_rows", 0}},
        .targets = {{BENCH_RATIO, "dask", 5, 0}, {BENCH_NOTED, "memory", WORKER_BYTES(SIDE), 0}},
    },
    {
        .name = "gram",
        .work = "(a @ a.T).sum() of n/4 x 64 n in 2 x 128 chunks",
        .unit = "FLOP/s",
        .more_is_better = true,
        .size = LIMIT_SIDES * SIDE,
        .quick_size = LIMIT_SIDES * SIDE_QUICK,
        .variant = WORK_GRAM,
        COMMON,
        .rivals = {{BENCH_LIMIT, "openblas", "blas", "f64", 0},
                   {BENCH_PEER, "dask", "dask_workloads.py", "gram", 0}},
        .targets = {{BENCH_RATIO, "openblas", 0.8, 0},
                    {BENCH_RATIO, "dask", 1, 0},
                    {BENCH_NOTED, "memory", WORKER_BYTES(SIDE), 0}},
    },
    {0},
};

const struct bench_suite bench_suite_workloads = {
    "workloads", "the field's own work, on five times the data that memory holds", benches};
