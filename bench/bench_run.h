// SPDX-License-Identifier: Apache-2.0
//
// Runs benches with their rivals. What was measured is a JSON document; every report is made from
// it, so that one of a file is the same as one of a run. docs/reference/man/tessera-bench.1
// describes it.

#ifndef BENCH_RUN_H
#define BENCH_RUN_H

#include <jansson.h>

#include "bench/bench.h"
#include "bench/bench_place.h"

struct bench_options {
    int repeat;
    int threads;       // of this machine that may be used
    int scale_percent; // of the size of each bench, which is never below its quick one
    bool peers;
    bool quick;
    double seconds;   // after which a bench stops, once it has three runs
    double timeout_s; // of one answer
    struct bench_place place;
    int awaited_workers; // of a running cluster
    int cluster_workers; // of the cluster of the suite `short`
    int cluster_threads; // of all these workers
};

// bench_prepare.c: finds the size of the cluster of the suite `short`, and checks a running one as
// bench_check() does. Returns false after bench_fail().
bool bench_run_prepare(struct bench_options *options, json_t *findings);

// Runs one bench; a new object that says also what failed. NULL when memory runs out. `chunks`
// selects the point of a curve, and is otherwise 0.
json_t *bench_run(const struct bench_suite *suite, const struct bench *bench, int chunks,
                  const struct bench_options *options);

// Ends the contestants that were kept for another row.
void bench_run_end(void);

#endif
