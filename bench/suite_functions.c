// SPDX-License-Identifier: Apache-2.0
//
// NumPy functions that are applied to chunks, which Tessera translates into expressions. They are
// in peer/function_programs.py, and peer/function_jobs.py defines the arrays and the ways to call.

#include "bench/bench.h"

#define PROGRAM "function_jobs.py"
#define ROW_ON_PATH(name_, source, path)                                                           \
    {                                                                                              \
        .name = "function-" name_,                                                                 \
        .work = (source),                                                                          \
        .unit = "s",                                                                               \
        .size = 6000000,                                                                           \
        .quick_size = 102400,                                                                      \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-functions",                                                         \
        .work_is_source = true,                                                                    \
        .paths = (path),                                                                           \
        .rivals = {{BENCH_PEER, "dask-threads", PROGRAM, "dask-functions", 0},                     \
                   {BENCH_PEER, "numpy", PROGRAM, "numpy-functions", 0}},                          \
        .targets = {{BENCH_RATIO, "dask-threads", 2, 0}, {BENCH_RATIO, "numpy", 2, 0}},            \
    }
#define ROW(name, source) ROW_ON_PATH(name, source, BENCH_TRANSLATED)

static const struct bench benches[] = {
    ROW("polynomial", "mapped(polynomial, a)"),
    ROW("gaussian", "mapped(gaussian, f)"),
    ROW("sigmoid", "mapped(sigmoid, a).sum()"),
    ROW("ndvi", "mapped(ndvi, f, g)"),
    ROW("haversine", "mapped(haversine, a, b).mean()"),
    ROW("z-score", "blocks(z_score, a)"),
    ROW("z-score-max", "blocks(z_score, f).max()"),
    ROW("row-scores", "mapped(row_scores, r)"),
    ROW("column-scores", "mapped(column_scores, t)"),
    ROW("min-max", "blocks(min_max, a)"),
    ROW("softmax", "mapped(softmax, r)"),
    ROW("softmax-blocks", "blocks(softmax, f).max(axis=0)"),
    ROW("masked", "mapped(masked, a)"),
    ROW("classify", "mapped(classify, f)"),
    ROW("to-bytes", "mapped(to_bytes, a)"),
    ROW("running-sum", "mapped(running_sum, r)"),
    ROW("running-blocks", "blocks(running_sum, a).max()"),
    ROW("differences", "blocks(differences, a)"),
    ROW("rolled", "mapped(rolled, r)"),
    ROW("binned", "mapped(binned, a).sum()"),
    ROW("calibrated", "mapped(calibrated, a)"),
    ROW("filled", "blocks(filled, gaps)"),
    ROW("coarsened", "mapped(coarsened, a, shrink=2)"),
    ROW("gray", "mapped(gray, img, drop_axis=2)"),
    ROW("rms", "rows(rms, r)"),
    ROW("correlation", "rows(correlation, r, s)"),
    ROW("laplacian", "overlap(laplacian, a, 'periodic')"),
    ROW_ON_PATH("slope", "overlap(slope, f, 'none')", BENCH_CALLED), // too small for the cost rule
    ROW("life", "overlap(life, a, 'periodic').sum()"),
    ROW("diffused", "overlap(diffused, a, 'reflect')"),
    ROW("humidity", "mapped(humidity, f, g)"),
    ROW("wind-direction", "mapped(wind_direction, a, b).mean()"),
    ROW("decibels", "blocks(decibels, f)"),
    ROW("unit-rows", "mapped(unit_rows, r)"),
    ROW("entropy", "rows(entropy, r)"),
    ROW("detrended", "mapped(detrended, t)"),
    ROW("outliers", "mapped(clipped_outliers, gaps)"),
    ROW("cloud-mask", "mapped(cloud_mask, k).sum()"),
    ROW("stretched", "blocks(stretched, k)"),
    ROW("drawdown", "rows(drawdown, r)"),
    ROW("moving-average", "blocks(moving_average, a)"),
    ROW("skewness", "rows(skewness, r)"),
    ROW("peaks", "overlap(peaks, f, 'reflect').sum()"),
    ROW("saturation", "mapped(saturation, img, drop_axis=2)"),
    ROW("crossings", "rows(crossings, r)"),
    {0},
};

const struct bench_suite bench_suite_functions = {
    "functions", "NumPy functions that are applied to chunks", benches};

static const struct bench costs[] = {
    {
        .name = "translation-cost",
        .work = "the largest share of the bounds on time and memory, among n random functions",
        .unit = "",
        .once = true,
        .size = 100,
        .quick_size = 2,
        .python_program = "cost_jobs.py",
        .python_job = "tessera-cost",
        .targets = {{BENCH_AT_MOST, NULL, 1, 0}},
    },
    {0},
};

const struct bench_suite bench_suite_translation = {
    "translation", "what translation costs where it does not pay", costs};
