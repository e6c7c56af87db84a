// SPDX-License-Identifier: Apache-2.0
//
// Whole jobs, from files to files, on threads and with a client. Each job is a module of
// peer/file_programs, which peer/file_jobs.py runs with Dask and in Dask mode. The libraries need
// an environment of their own, so a row runs only if it or the suite is named.
//
// The size 1 selects the full inputs, and 0 those of the warm-up. The rows of a job are adjacent,
// because only the inputs of one job are kept.

#include "bench/bench.h"

#define PROGRAM "file_jobs.py"
#define ROW(name_, source, rival, speedup)                                                         \
    {                                                                                              \
        .name = "job-" name_, .work = (source), .unit = "s", .size = 1, .quick_size = 0,           \
        .python_program = PROGRAM, .python_job = "tessera-jobs", .work_is_source = true,           \
        .starts_cold = true, .runs_only_by_name = true,                                            \
        .rivals = {{BENCH_PEER, (rival), PROGRAM, "dask-jobs", 0}},                                \
        .targets = {{BENCH_RATIO, (rival), (speedup), 0}},                                         \
    }
#define ON_THREADS(name, speedup) ROW(name, name " on threads", "dask-threads", speedup)
#define ON_WORKERS(name, speedup) ROW(name "-client", name " on workers", "dask", speedup)
#define JOB(name, speedup) ON_THREADS(name, speedup), ON_WORKERS(name, speedup)

static const struct bench benches[] = {
    JOB("climatology", 1),
    JOB("zonal-average", 3),
    JOB("rechunk", 1),
    JOB("satellite-filter", 1),
    JOB("annual-means", 5),
    JOB("rank-correlation", 1),
    JOB("stations", 4),
    JOB("deconvolve", 1),
    JOB("cube-moments", 1),
    JOB("fibre-filter", 1),
    JOB("regrid", 1),
    JOB("append", 1),
    JOB("detrend", 1),
    JOB("pyramid", 1),
    JOB("ensemble", 1),
    ON_THREADS("open-files", 10),
    {0},
};

const struct bench_suite bench_suite_jobs = {
    "jobs", "whole jobs, from files to files; not part of `all`", benches};

#define FORMAT(name, speedup)                                                                      \
    JOB(name, speedup), ROW(name "-server", name " on threads from a server", "dask-threads", 4),  \
        ROW(name "-server-client", name " on workers from a server", "dask", 4)

static const struct bench formats[] = {
    FORMAT("references", 3),
    FORMAT("manifests", 3),
    FORMAT("geotiff", 2.5),
    {0},
};

const struct bench_suite bench_suite_formats = {
    "formats", "means over references and GeoTIFF files; not part of `all`", formats};
