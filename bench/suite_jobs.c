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
#define ROW(use, name_, source, rival, speedup, paths_)                                            \
    {                                                                                              \
        .name = "job-" name_,                                                                      \
        .work = (source),                                                                          \
        .unit = "s",                                                                               \
        .size = 1,                                                                                 \
        .quick_size = 0,                                                                           \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-jobs",                                                              \
        .work_is_source = true,                                                                    \
        .starts_cold = true,                                                                       \
        .runs_only_by_name = true,                                                                 \
        .cluster = (use),                                                                          \
        .paths = (paths_),                                                                         \
        .rivals = {{BENCH_PEER, (rival), PROGRAM, "dask-jobs", 0}},                                \
        .targets = {{BENCH_RATIO, (rival), (speedup), 0}},                                         \
    }
#define ON_THREADS(name, speedup, paths)                                                           \
    ROW(BENCH_NO_CLUSTER, name, name " on threads", "dask-threads", speedup, paths)
#define ON_WORKERS(name, speedup, paths)                                                           \
    ROW(BENCH_LOCAL_CLUSTER, name "-client", name " on workers", "dask", speedup, paths)
#define JOB(name, speedup, paths) ON_THREADS(name, speedup, paths), ON_WORKERS(name, speedup, paths)

static const struct bench benches[] = {
    JOB("climatology", 1, BENCH_NATIVE_READER | BENCH_CALLED),
    JOB("zonal-average", 3, BENCH_NATIVE_READER),
    JOB("rechunk", 1, BENCH_NATIVE_READER),
    JOB("satellite-filter", 1, BENCH_PYTHON_READER),
    JOB("annual-means", 5, BENCH_NATIVE_READER),
    JOB("rank-correlation", 1, BENCH_NATIVE_READER | BENCH_TRANSLATED),
    JOB("stations", 4, BENCH_NATIVE_READER),
    ON_THREADS("deconvolve", 1, BENCH_PYTHON_READER | BENCH_TRANSLATED),
    ON_WORKERS("deconvolve", 1, BENCH_PYTHON_READER | BENCH_CALLED),
    JOB("cube-moments", 1, BENCH_NATIVE_READER),
    JOB("fibre-filter", 1, BENCH_PYTHON_READER | BENCH_TRANSLATED),
    JOB("regrid", 1, BENCH_NATIVE_READER),
    JOB("append", 1, BENCH_NATIVE_READER),
    JOB("detrend", 1, BENCH_NATIVE_READER),
    JOB("pyramid", 1, BENCH_PYTHON_READER),
    JOB("ensemble", 1, BENCH_NATIVE_READER),
    ON_THREADS("open-files", 10, BENCH_NATIVE_READER),
    JOB("script-ensemble-merge", 1.5, BENCH_NATIVE_READER),
    JOB("script-oxygen-sections", 1.5, BENCH_NATIVE_READER),
    JOB("script-brain-to-zarr", 1.5, BENCH_NATIVE_READER),
    JOB("script-jet-modes", 1.5, BENCH_NATIVE_READER),
    JOB("script-interface-filter", 1.5, BENCH_NATIVE_READER),
    JOB("script-wall-flux", 1.5, BENCH_NATIVE_READER),
    JOB("script-camera-noise", 1.5, BENCH_NATIVE_READER),
    JOB("script-flammability", 1.5, BENCH_NATIVE_READER),
    JOB("loop-days", 1.5, BENCH_NATIVE_READER),
    JOB("loop-regions", 1.5, BENCH_NATIVE_READER),
    JOB("loop-windows", 1.5, BENCH_NATIVE_READER),
    JOB("loop-bands", 1.5, BENCH_NATIVE_READER),
    JOB("field-stitched-slices", 1, BENCH_NATIVE_READER),
    JOB("field-diffraction-maps", 1, 0),
    JOB("field-seismic-cube", 1, BENCH_NATIVE_READER),
    JOB("field-radio-covariance", 1, 0),
    JOB("field-ancestry-traits", 1, BENCH_NATIVE_READER | BENCH_TRANSLATED),
    JOB("field-sea-breeze", 1, BENCH_NATIVE_READER),
    JOB("field-pore-features", 1, 0),
    JOB("field-vegetation-change", 1, BENCH_NATIVE_READER),
    {0},
};

const struct bench_suite bench_suite_jobs = {
    "jobs", "whole jobs, from files to files; not part of `all`", benches};

#define FROM_SERVER(name)                                                                          \
    ROW(BENCH_NO_CLUSTER, name "-server", name " on threads from a server", "dask-threads", 4,     \
        BENCH_NATIVE_READER),                                                                      \
        ROW(BENCH_LOCAL_CLUSTER, name "-server-client", name " on workers from a server", "dask",  \
            4, BENCH_NATIVE_READER)
#define FORMAT(name, speedup) JOB(name, speedup, BENCH_NATIVE_READER), FROM_SERVER(name)

static const struct bench formats[] = {
    FORMAT("references", 3),
    FORMAT("manifests", 3),
    FORMAT("geotiff", 2.5),
    FROM_SERVER("bucket-zarr-mean"),
    FROM_SERVER("bucket-netcdf-mean"),
    {0},
};

const struct bench_suite bench_suite_formats = {
    "formats", "means over references, GeoTIFF files and S3; not part of `all`", formats};
