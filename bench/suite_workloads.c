// SPDX-License-Identifier: Apache-2.0
//
// Jobs on two workers that together have a fifth of the memory that the data would take. Tessera
// and Dask evaluate the same source; peer/workload_jobs.py describes the names in it.

#include "bench/bench.h"

#define PROGRAM "workload_jobs.py"
#define SIDE 1024
#define WORKER_BYTES (256.0 * SIDE * SIDE * 8 / 10)

#define ROW(title, source, ahead)                                                                  \
    .name = (title), .work = (source), .unit = "s", .size = SIDE, .quick_size = 64, .once = true,  \
    .threads = 2, .cluster = BENCH_LOCAL_CLUSTER, .python_program = PROGRAM,                       \
    .python_job = "tessera-workload", .work_is_source = true, .paths = BENCH_CALLED,               \
    .targets = {{BENCH_RATIO, "dask-distributed", (ahead), 0},                                     \
                {BENCH_NOTED, "memory", WORKER_BYTES, 0}}
#define DASK {BENCH_PEER, "dask-distributed", PROGRAM, "dask-workload", 0}
#define JOB(title, source)                                                                         \
    {                                                                                              \
        ROW(title, source, 5), .rivals = { DASK }                                                  \
    }

static const struct bench benches[] = {
    JOB("column-sum", "uniform((n * n, k * k), (-1, 1)).sum(1)"),
    JOB("anomaly", "x = uniform((16 * k * k, n * n // 16), (16, -1)); "
                   "abs(x - monthly_means(x).rechunk(-1)[months(x)]).mean(0)"),
    JOB("vorticity", "periodic_slope(2) - periodic_slope(1)"),
    JOB("shifted-difference", "tiles(k, k // 2)[1:, 1:] - tiles(k, k // 2)[:-1, :-1]"),
    JOB("permuted", "x = stored((k, 256 * k, n * n // 256), (4, 256, n * n // 1024)); "
                    "x[:, np.arange(256 * k) * 1531 % (256 * k)]"),
    JOB("filtered-means", "x = uniform(k * k * n * n, n * n); "
                          "sum(x[x > t].mean() for t in (0.01, 0.1, 0.5, 0.99))"),
    JOB("residuals", "x = tiles(k, k); (x - x.mean(0)).sum(1)"),
    JOB("quadratic-means",
        "u, v = (uniform((8 * k * k, n // 4, n // 4), (16, -1, -1)) for _ in 'uv'); "
        "(u**2).mean(0) + (v**2).mean(0) + (u * v).mean(0)"),
    JOB("percentile",
        "xp.quantile(stored((1024, k * n // 32, k * n // 32), (256, n // 16, n // 16)), 0.9, 0)"),
    JOB("image-median", "xp.median(stored((64, k * n // 8, k * n // 8), (16, n // 4, n // 4)), 0)"),
    JOB("adjacent-groups", "stored((k * n, k * n), (2 * n, n // 2)).rechunk((n // 2, 2 * n))"),
    JOB("healing", "stored((k * n, k * n), n // 4).rechunk(n)"),
    JOB("tiles-to-rows", "stored((k * n, k * n), n).rechunk((n // k, -1))"),
    {
        ROW("columns-to-rows", "stored((k * n, k * n), (-1, n // k)).rechunk((n // k, -1))", 5),
        .rivals = {{BENCH_LIMIT, "files", "spill", "exchange", 0}, DASK},
    },
    {
        ROW("gram", "a = uniform((n, k * k * n), (n // 2, 2 * n)); a @ a.T", 1),
        .rivals = {DASK},
    },
    {0},
};

const struct bench_suite bench_suite_workloads = {
    "workloads", "jobs on five times the data that the workers' memory holds", benches};

static const struct bench culling[] = {
    JOB("overlap-window", "x = uniform((300 * k, 300 * k), 50); "
                          "x.map_overlap(same, depth=1, boundary='reflect')[510:610, 510:610]"),
    {0},
};

const struct bench_suite bench_suite_culling = {
    "culling", "a small part of an array that has many chunks and fits in memory", culling};
