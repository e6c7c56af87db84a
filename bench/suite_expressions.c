// SPDX-License-Identifier: Apache-2.0
//
// The everyday expressions of expressions.def. Every contestant evaluates the same source, and
// compares all elements of its result with those of NumPy.

#include "bench/bench.h"

#define PROGRAM "expression_jobs.py"
#define ROW(name_, source, job)                                                                    \
    .name = (name_), .topic = TOPIC, .work = (source), .unit = "s", .size = 16000000,              \
    .quick_size = 160000, .python_program = PROGRAM, .python_job = (job), .work_is_source = true

static const struct bench in_process[] = {
#define MORE(name, source)                                                                         \
    {ROW("expr-" name, source, "tessera"),                                                         \
     .rivals = {{BENCH_PEER, "dask-threads", PROGRAM, "dask", 0},                                  \
                {BENCH_PEER, "numpy", PROGRAM, "numpy", 0}}},
#define CORE MORE
#include "bench/expressions.def"
    {0},
};

static const struct bench on_cluster[] = {
#define CORE(name, source)                                                                         \
    {ROW("cluster-" name, source, "tessera-cluster"),                                              \
     .rivals = {{BENCH_PEER, "dask-distributed", PROGRAM, "dask-cluster", 0},                      \
                {BENCH_PEER, "frisky", PROGRAM, "frisky-cluster", 0}}},
#define MORE(name, source)
#include "bench/expressions.def"
    {0},
};

const struct bench_suite bench_suite_expressions = {
    "expressions", "everyday expressions on arrays in memory", in_process};
const struct bench_suite bench_suite_cluster = {
    "cluster", "everyday expressions on arrays that two workers hold", on_cluster};
