// SPDX-License-Identifier: Apache-2.0
//
// The Python package. All contestants of a row run the same function of peer/python_jobs.py.

#include "bench/bench.h"

#define PEER(name, job) {BENCH_PEER, (name), "python_jobs.py", (job), 0}
#define THREADS(job) PEER("dask-threads", "dask." job)
#define DISTRIBUTED(job) PEER("dask-distributed", "dask-cluster." job)
#define FRISKY(job) PEER("frisky", "frisky-cluster." job)

#define ROW(title, job, what, n, quick)                                                            \
    .name = (title), .python_job = (job), .work = (what), .size = (n), .quick_size = (quick)
#define TIME(...) ROW(__VA_ARGS__), .unit = "s"
#define RATE(...) ROW(__VA_ARGS__), .unit = "tasks/s", .more_is_better = true

#define MEAN "normal(size=(n, n), chunks=n // 10).mean(axis=0)"

static const struct bench benches[] = {
    {
        TIME("python-main", "tessera.main", "random." MEAN, 10000, 1000),
        .rivals = {{BENCH_SELF, "c", "main-embedded", NULL, 0}, THREADS("main")},
        .targets = {{BENCH_TIMES, "c", 1.05, 0}, {BENCH_RATIO, "dask-threads", 12, 0}},
    },
    {
        TIME("python-main-rng", "tessera.generator", "random.default_rng()." MEAN, 10000, 1000),
        .rivals = {THREADS("generator")},
        .targets = {{BENCH_RATIO, "dask-threads", 8, 0}},
    },
    {
        TIME("python-cluster", "tessera-cluster.main", "random." MEAN " on 2 workers", 10000, 1000),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {{BENCH_SELF, "embedded", "python-main", NULL, 2}, DISTRIBUTED("main")},
        .targets = {{BENCH_TIMES, "embedded", 1.1, 2e-3}, {BENCH_RATIO, "dask-distributed", 15, 0}},
    },
    {
        TIME("python-cluster-rng", "tessera-cluster.generator",
             "random.default_rng()." MEAN " on 2 workers", 10000, 1000),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("generator")},
    },
    {
        TIME("python-import", "tessera.import",
             "import the array module, in a new process that has imported NumPy", 1, 1),
        .rivals = {THREADS("import")},
        .targets = {{BENCH_AT_MOST, NULL, 60e-3, 0}},
    },
    {
        TIME("python-tiny", "tessera.tiny",
             "(x + i).sum() of 10 elements, built and computed: median of n", 200, 20),
        .rivals = {THREADS("tiny")},
        .targets = {{BENCH_AT_MOST, NULL, 60e-6, 0}},
    },
    {
        TIME("python-latency", "tessera-cluster.tiny", "python-tiny on 2 workers", 30, 10),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("tiny"), FRISKY("tiny")},
    },
    {
        RATE("python-chunks", "tessera-cluster.chunks",
             "(arange(n, chunks=1) + i).persist() on 2 workers", 1000, 20),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("chunks"), FRISKY("chunks")},
    },
    {
        RATE("python-map", "tessera-cluster.map",
             "client.gather(client.map(add, ...)) of n calls on 2 workers", 1000, 20),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("map"), FRISKY("map")},
    },
    {
        TIME("python-chain", "tessera.chain",
             "five map_blocks(lambda b: b + 1) and a sum of n x n in memory, 10 x 10 chunks", 4000,
             100),
        .paths = BENCH_TRANSLATED,
        .rivals = {THREADS("chain")},
    },
    {
        TIME("python-chain-large", "tessera.chain-large", "python-chain with 4 x 4 chunks", 4000,
             100),
        .paths = BENCH_TRANSLATED,
        .rivals = {THREADS("chain-large")},
    },
    {
        TIME("python-chain-called", "tessera.chain-called",
             "python-chain with a function that cannot be translated", 4000, 100),
        .paths = BENCH_CALLED,
        .rivals = {THREADS("chain-called")},
    },
    {
        TIME("python-chain-large-called", "tessera.chain-large-called",
             "python-chain-called with 4 x 4 chunks", 4000, 100),
        .paths = BENCH_CALLED,
        .rivals = {THREADS("chain-large-called")},
    },
    {
        TIME("python-lambda", "tessera-cluster.blocks",
             "map_blocks(lambda b: sqrt(b) + sin(b)) and a sum of n x n on 2 workers, 10 x 10 "
             "chunks",
             3000, 100),
        .cluster = BENCH_LOCAL_CLUSTER,
        .paths = BENCH_TRANSLATED,
        .rivals = {DISTRIBUTED("blocks"), FRISKY("blocks")},
        .targets = {{BENCH_RATIO, "dask-distributed", 1, 0}, {BENCH_RATIO, "frisky", 1, 0}},
    },
    {
        TIME("python-map-busy", "tessera-cluster.calls",
             "client.map of 100 Python loops of n steps on 2 workers", 100000, 100),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("calls"), FRISKY("calls")},
        .targets = {{BENCH_RATIO, "dask-distributed", 1, 0}, {BENCH_RATIO, "frisky", 1, 0}},
    },
    {
        TIME("python-map-runners", "tessera-runners.calls",
             "those loops on one worker of 2 threads, with --run-calls=runners", 100000, 100),
        .cluster = BENCH_FIXED_CLUSTER,
        .rivals = {PEER("dask-distributed", "dask-threads.calls")},
    },
    {
        TIME("python-map-threads", "tessera-threads.calls",
             "the same with --run-calls=threads, where they share the interpreter lock", 100000,
             100),
        .cluster = BENCH_FIXED_CLUSTER,
        .rivals = {PEER("dask-distributed", "dask-threads.calls")},
    },
    {
        TIME("python-pass", "tessera-cluster.passing",
             "one submitted call makes n float64, and the next sums them, on 2 workers", 12500000,
             200000),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {DISTRIBUTED("passing")},
    },
    {
        TIME("python-gather-tls", "tessera-encrypted.gather",
             "compute n x n float64 that are persisted on 2 workers, encrypted", 5000, 100),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {PEER("dask-tls", "dask-encrypted.gather")},
        .targets = {{BENCH_RATIO, "dask-tls", 1, 0}},
    },
    {
        TIME("python-rechunk-tls", "tessera-encrypted.rechunk",
             "rechunk that array from rows to columns, and take its column maxima, encrypted", 5000,
             100),
        .cluster = BENCH_LOCAL_CLUSTER,
        .rivals = {PEER("dask-tls", "dask-encrypted.rechunk")},
        .targets = {{BENCH_RATIO, "dask-tls", 1, 0}},
    },
    {0},
};

const struct bench_suite bench_suite_python = {
    "python", "the main job, small computes and functions, from Python", benches};
