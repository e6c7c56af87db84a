// SPDX-License-Identifier: Apache-2.0
//
// Programs that consist of Python tasks, on two threads and on two workers. Tessera and Dask run
// the same file, peer/graph_programs.py or peer/spill_programs.py. Dask is stopped after 170 s, so
// compare the rows graph-* with --scale 10, and spill-* with --scale 35. The note `growth` is the
// increase in the peak memory of the client and the scheduler together.

#include "bench/bench.h"

#define PROGRAM "graph_jobs.py"
#define ROW(title, place, use, job, text, count)                                                   \
    {                                                                                              \
        .name = title "-" place,                                                                   \
        .work = (text),                                                                            \
        .unit = "s",                                                                               \
        .size = (count),                                                                           \
        .quick_size = 128,                                                                         \
        .once = true,                                                                              \
        .threads = 2,                                                                              \
        .cluster = (use),                                                                          \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-" place "-" job,                                                    \
        .rivals = {{BENCH_PEER, "dask", PROGRAM, "dask-" place "-" job, 0}},                       \
        .targets = {{BENCH_RATIO, "dask", 1, 0}},                                                  \
    }
#define JOB(title, job, text, count)                                                               \
    ROW(title, "threads", BENCH_NO_CLUSTER, job, text, count),                                     \
        ROW(title, "workers", BENCH_LOCAL_CLUSTER, job, text, count)
#define SPILL(job, text, megabytes)                                                                \
    ROW("spill-" job, "workers", BENCH_LOCAL_CLUSTER, "spill_" job,                                \
        text ", on workers with n / 5 MB in all", megabytes)

static const struct bench benches[] = {
    JOB("graph-sum", "graph_sum", "the sum of an array from a graph of n small tasks", 100000),
    JOB("graph-array", "graph_array", "all elements of that array", 100000),
    JOB("graph-get", "graph_get", "get() of n small tasks and a tree of sums", 100000),
    JOB("frame-groups", "groups", "the means of 1,000 groups in a data frame of n rows", 64000000),
    JOB("sparse-normalise", "sparse", "n sparse rows of 1,200 bytes, scaled and summed", 840000),
    SPILL("shuffle", "a shuffle of a data frame of n MB", 6000),
    SPILL("large", "two passes over n MB of delayed blocks of 16 MB", 6000),
    SPILL("medium", "two passes over n MB of delayed blocks of 1 MB", 6000),
    SPILL("small", "two passes over n MB of futures of 100 kB", 6000),
    {0},
};

const struct bench_suite bench_suite_graphs = {
    "graphs", "graphs written by hand, data frames and sparse chunks", benches};
