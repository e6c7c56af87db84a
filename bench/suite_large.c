// SPDX-License-Identifier: Apache-2.0
//
// Workloads on files of many times the memory. Each is a function of peer/large_programs.py, which
// peer/large_jobs.py runs in the environment of the suite `jobs`. The size is that of one variable
// in megabytes.

#include "bench/bench.h"

#define PROGRAM "large_jobs.py"
#define COMMON(name_, source, megabytes)                                                           \
    .name = "large-" name_, .work = (source), .unit = "s", .size = (megabytes), .quick_size = 40,  \
    .python_program = PROGRAM, .python_job = "tessera-large", .work_is_source = true,              \
    .once = true, .repeat = 1, .runs_only_by_name = true

// The bounds are multiples of the input, with some tolerance. Reads include those of scratch space.
#define READS(count) {BENCH_FACTOR, "read", 0.25 + 1.25 * (count), 0}
#define SCRATCH(count) {BENCH_FACTOR, "scratch", 0.25 + 1.25 * (count), 0}
#define COUNTED(name, reads, shuffles)                                                             \
    {                                                                                              \
        COMMON(name, name " of zarr on threads", 2000),                                            \
        .targets = {READS((reads) + (shuffles)), SCRATCH(shuffles)},                               \
    }

#define DASK {BENCH_PEER, "dask", PROGRAM, "dask-large", 0}
#define CUBED {BENCH_PEER, "cubed", PROGRAM, "cubed-large", 0}
#define TIMED(...) TIMED_ON(BENCH_NO_CLUSTER, __VA_ARGS__)
#define ON_WORKERS(...) TIMED_ON(BENCH_LOCAL_CLUSTER, __VA_ARGS__)
#define TIMED_ON(use, name, source, ...)                                                           \
    {                                                                                              \
        COMMON("versus-" name, source, 20000),                                                     \
        .cluster = (use),                                                                          \
        .rivals = {__VA_ARGS__},                                                                   \
        .targets = {{BENCH_RATIO, "dask", 3, 0}},                                                  \
    }

// Four hosts with links of 200 Mbit/s (peer/hosts.py).
#define ON_HOSTS(name, source)                                                                     \
    {                                                                                              \
        COMMON("hosts-" name, source " of zarr on hosts", 1000),                                   \
        .cluster = BENCH_FIXED_CLUSTER,                                                            \
        .rivals = {DASK},                                                                          \
        .targets = {{BENCH_RATIO, "dask", 3, 0}},                                                  \
    }

static const struct bench benches[] = {
    COUNTED("mean", 1, 0),
    COUNTED("deviation", 1, 0),
    COUNTED("quadratic-means", 1, 0),
    COUNTED("anomalies", 2, 0),
    COUNTED("standardize", 2, 0),
    COUNTED("daily-climatology", 1, 0),
    COUNTED("rolling-then-months", 1, 0),
    COUNTED("quantile", 1, 1),
    COUNTED("median", 1, 1),
    COUNTED("narrow-median", 1, 1),
    COUNTED("trend", 1, 0),
    COUNTED("spectrum", 1, 1),
    COUNTED("rechunk", 1, 1),
    COUNTED("track", 1, 0),
    COUNTED("interp-space", 1, 0),
    COUNTED("interp-time", 1, 1),
    COUNTED("regrid", 1, 0),
    COUNTED("eof", 3, 0),
    COUNTED("histogram", 1, 0),
    COUNTED("correlation", 2, 0),
    COUNTED("cumsum", 1, 0),
    COUNTED("sort-longitudes", 1, 0),
    COUNTED("stack-and-unstack", 1, 0),
    COUNTED("annual-change", 2, 0),
    COUNTED("fifty-variables", 1, 0),
    COUNTED("volume-overlap", 2, 0),
    COUNTED("volume-pyramid", 1, 0),
    TIMED("anomalies", "anomalies of zarr on threads", DASK),
    ON_WORKERS("anomalies-client", "anomalies of zarr on workers", DASK),
    TIMED("trend", "trend of zarr on threads", DASK),
    ON_WORKERS("trend-client", "trend of zarr on workers", DASK),
    TIMED("median", "median of zarr on threads", DASK),
    ON_WORKERS("median-client", "median of zarr on workers", DASK),
    TIMED("rechunk", "rechunk of zarr on threads", DASK, CUBED),
    ON_WORKERS("rechunk-client", "rechunk of zarr on workers", DASK),
    TIMED("netcdf", "anomalies of netcdf on threads", DASK),
    ON_WORKERS("netcdf-client", "anomalies of netcdf on workers", DASK),
    ON_HOSTS("stencil", "volume-overlap"),
    ON_HOSTS("anomalies", "anomalies"),
    ON_HOSTS("rechunk", "rechunk"),
    {0},
};

const struct bench_suite bench_suite_large = {
    "large", "files of many times the memory; not part of `all`", benches};
