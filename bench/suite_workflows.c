// SPDX-License-Identifier: Apache-2.0
//
// Workflows of libraries that are built on Dask. Each row is a function of
// peer/workflow_programs.py, which peer/workflow_jobs.py runs with Dask and in Dask mode. The
// libraries need an environment of their own, so a row runs only if it or the suite is named.

#include "bench/bench.h"

#define PROGRAM "workflow_jobs.py"
#define ROW(name_, function)                                                                       \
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
        .rivals = {{BENCH_PEER, "dask-threads", PROGRAM, "dask-workflows", 0}},                    \
        .targets = {{BENCH_RATIO, "dask-threads", 1, 0}},                                          \
    }

static const struct bench benches[] = {
    ROW("xclim-percentile", "xclim_percentile"),
    ROW("xclim-spell", "xclim_spell"),
    ROW("xskillscore", "xskillscore"),
    ROW("xrft-spectrum", "xrft_spectrum"),
    ROW("xgcm-vorticity", "xgcm_vorticity"),
    ROW("xhistogram", "xhistogram"),
    ROW("ufunc-formula", "ufunc_formula"),
    ROW("ufunc-per-pixel", "ufunc_per_pixel"),
    ROW("xarray-extremes", "xarray_extremes"),
    ROW("xarray-index", "xarray_index"),
    ROW("xarray-map-blocks", "xarray_map_blocks"),
    ROW("overlap-stencil", "overlap_stencil"),
    ROW("dask-image", "dask_image"),
    ROW("scanpy", "scanpy"),
    ROW("dask-ml-pca", "dask_ml_pca"),
    ROW("dask-ml-kmeans", "dask_ml_kmeans"),
    ROW("iris-regrid", "iris_regrid"),
    ROW("satpy-resample", "satpy_resample"),
    ROW("odc-reproject", "odc_reproject"),
    ROW("xeofs", "xeofs"),
    ROW("xarray-spatial", "xarray_spatial"),
    ROW("hyperspy-map", "hyperspy_map"),
    {0},
};

const struct bench_suite bench_suite_workflows = {
    "workflows", "libraries that are built on Dask; not part of `all`", benches};
