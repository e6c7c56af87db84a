// SPDX-License-Identifier: Apache-2.0
//
// The cluster and the directory that the command line chooses for a benchmark. Contestants, which
// include Python programs, receive them in their environment.

#ifndef BENCH_PLACE_H
#define BENCH_PLACE_H

#include "bench/bench.h"

// The number of workers in most local clusters.
#define BENCH_WORKERS 2
#define BENCH_WORKERS_MAX 256

// A field is NULL or 0 if the benchmark should use its default.
struct bench_place {
    const char *scheduler; // as for tess_session_open()
    const char *directory;
    int workers;
    int worker_threads;
    bool insecure;
};

// Says why `bench` cannot run at `place`, or returns NULL if it can.
const char *bench_place_refusal(const struct bench_place *place, const struct bench *bench);

// Sets the place of the contestants that this process starts from now on.
void bench_place_export(const struct bench_place *place);

// Returns the place of this contestant.
struct bench_place bench_place_import(void);

#endif
