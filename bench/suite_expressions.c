// SPDX-License-Identifier: Apache-2.0
//
// The everyday expressions of expressions.def. Every contestant evaluates the same source, and
// compares all elements of its result with those of NumPy.

#include "bench/bench.h"

#define PROGRAM "expression_jobs.py"
#define ROW(name_, source, job)                                                                    \
    .name = (name_), .topic = TOPIC, .work = (source), .unit = "s", .size = 16000000,              \
    .quick_size = 160000, .python_program = PROGRAM, .python_job = (job), .work_is_source = true

#define AHEAD_OF(peer) {BENCH_RATIO, (peer), 1, 0}
#define IN_PROCESS(name, source)                                                                   \
    ROW("expr-" name, source, "tessera"),                                                          \
        .rivals = {{BENCH_PEER, "dask-threads", PROGRAM, "dask", 0},                               \
                   {BENCH_PEER, "numpy", PROGRAM, "numpy", 0}}

static const struct bench in_process[] = {
#define FUNCTION(name, paths_, source)                                                             \
    {IN_PROCESS(name, source), .is_core = true, .paths = (paths_),                                 \
     .targets = {AHEAD_OF("dask-threads"), AHEAD_OF("numpy")}},
#define CORE(name, source) FUNCTION(name, 0, source)
#define GRAPH(name, source)                                                                        \
    {IN_PROCESS(name, source), .is_core = true, .targets = {AHEAD_OF("dask-threads")}},
#define MORE(name, source)                                                                         \
    {IN_PROCESS(name, source), .targets = {AHEAD_OF("dask-threads"), AHEAD_OF("numpy")}},
#include "bench/expressions.def"
    {0},
};

static const struct bench on_cluster[] = {
#define FUNCTION(name, paths_, source)                                                             \
    {ROW("cluster-" name, source, "tessera-cluster"),                                              \
     .cluster = BENCH_LOCAL_CLUSTER,                                                               \
     .is_core = true,                                                                              \
     .paths = (paths_),                                                                            \
     .rivals = {{BENCH_PEER, "dask-distributed", PROGRAM, "dask-cluster", 0},                      \
                {BENCH_PEER, "frisky", PROGRAM, "frisky-cluster", 0}},                             \
     .targets = {AHEAD_OF("dask-distributed"), AHEAD_OF("frisky")}},
#define CORE(name, source) FUNCTION(name, 0, source)
#define GRAPH CORE
#define MORE(name, source)
#include "bench/expressions.def"
    {0},
};

const struct bench_suite bench_suite_expressions = {
    "expressions", "everyday expressions on arrays in memory", in_process};
const struct bench_suite bench_suite_cluster = {
    "cluster", "everyday expressions on arrays that two workers hold", on_cluster};
