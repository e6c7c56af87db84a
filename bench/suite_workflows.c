// SPDX-License-Identifier: Apache-2.0
//
// Workflows of libraries that are built on Dask. Each row is a function of
// peer/workflow_programs.py, which peer/workflow_jobs.py runs with Dask and in Dask mode. The
// libraries need an environment of their own, so a row runs only if it or the suite is named.

#include "bench/bench.h"

#define PROGRAM "workflow_jobs.py"
#define ROW(name_, function, paths_)                                                               \
    {                                                                                              \
        .name = "workflow-" name_,                                                                 \
        .work = (function),                                                                        \
        .unit = "s",                                                                               \
        .size = 8,                                                                                 \
        .quick_size = 1,                                                                           \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-workflows",                                                         \
        .work_is_source = true,                                                                    \
        .starts_cold = true,                                                                       \
        .runs_only_by_name = true,                                                                 \
        .paths = (paths_),                                                                         \
        .rivals = {{BENCH_PEER, "dask-threads", PROGRAM, "dask-workflows", 0}},                    \
        .targets = {{BENCH_RATIO, "dask-threads", 1, 0}},                                          \
    }

static const struct bench benches[] = {
    ROW("xclim-percentile", "xclim_percentile", BENCH_NATIVE_READER | BENCH_CALLED),
    ROW("xclim-spell", "xclim_spell", BENCH_NATIVE_READER | BENCH_CALLED),
    ROW("xskillscore", "xskillscore", BENCH_NATIVE_READER),
    ROW("xrft-spectrum", "xrft_spectrum", BENCH_PYTHON_READER | BENCH_CALLED),
    ROW("xgcm-vorticity", "xgcm_vorticity", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    ROW("xhistogram", "xhistogram", BENCH_PYTHON_READER),
    ROW("ufunc-formula", "ufunc_formula", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    ROW("ufunc-per-pixel", "ufunc_per_pixel", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    ROW("xarray-extremes", "xarray_extremes", BENCH_NATIVE_READER),
    ROW("xarray-index", "xarray_index", BENCH_NATIVE_READER),
    ROW("xarray-map-blocks", "xarray_map_blocks", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    ROW("overlap-stencil", "overlap_stencil", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    ROW("dask-image", "dask_image", BENCH_NATIVE_READER),
    ROW("scanpy", "scanpy", 0), // its sparse chunks always take Python tasks
    ROW("dask-ml-pca", "dask_ml_pca", BENCH_NATIVE_READER),
    ROW("dask-ml-kmeans", "dask_ml_kmeans", BENCH_NATIVE_READER | BENCH_CALLED),
    ROW("iris-regrid", "iris_regrid", BENCH_PYTHON_READER | BENCH_CALLED),
    ROW("satpy-resample", "satpy_resample", BENCH_PYTHON_READER | BENCH_CALLED),
    ROW("odc-reproject", "odc_reproject", BENCH_PYTHON_READER),
    ROW("xeofs", "xeofs", BENCH_NATIVE_READER),
    ROW("xarray-spatial", "xarray_spatial", BENCH_NATIVE_READER | BENCH_CALLED),
    ROW("hyperspy-map", "hyperspy_map", BENCH_NATIVE_READER | BENCH_TRANSLATED),
    {0},
};

const struct bench_suite bench_suite_workflows = {
    "workflows", "libraries that are built on Dask; not part of `all`", benches};
