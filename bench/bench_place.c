// SPDX-License-Identifier: Apache-2.0
//
// An option is never ignored: a benchmark either follows it or does not run. peer/peer.py reads the
// same environment variables.

#include "bench/bench_place.h"

#include <stdio.h>
#include <stdlib.h>

#define SCHEDULER "TESSERA_BENCH_SCHEDULER"
#define DIRECTORY "TESSERA_BENCH_DIRECTORY"
#define WORKERS "TESSERA_BENCH_WORKERS"
#define WORKER_THREADS "TESSERA_BENCH_WORKER_THREADS"
#define INSECURE "TESSERA_BENCH_INSECURE"

const char *
bench_place_refusal(const struct bench_place *place, const struct bench *bench)
{
    const enum bench_cluster_use use = bench->cluster;
    if (place->scheduler != NULL && use != BENCH_ANY_CLUSTER) {
        return "--scheduler applies only to the suite 'short'";
    }
    if (place->directory != NULL && use != BENCH_ANY_CLUSTER) {
        return "--directory applies only to the suite 'short'";
    }
    if (place->scheduler != NULL && place->directory == NULL && bench->needs_directory) {
        return "it needs a --directory that all workers can see";
    }
    if (place->workers > 0 && use == BENCH_NO_CLUSTER) {
        return "--workers does not apply, because it has no cluster";
    }
    if (place->workers > 0 && (use == BENCH_FIXED_CLUSTER || use == BENCH_FIXED_WORKERS)) {
        return "--workers does not apply, because its number of workers is fixed";
    }
    if (place->workers == 1 && use == BENCH_KILLS_WORKER) {
        return "it kills a worker, so it needs --workers 2 or more";
    }
    if (place->worker_threads > 0 && use == BENCH_FIXED_CLUSTER) {
        return "--threads does not apply, because the threads of its workers are fixed";
    }
    return NULL;
}

static void
export_text(const char *name, const char *text)
{
    if (text != NULL) {
        setenv(name, text, 1);
    } else {
        unsetenv(name);
    }
}

static void
export_number(const char *name, int number)
{
    char text[16];
    snprintf(text, sizeof text, "%d", number);
    export_text(name, number > 0 ? text : NULL);
}

void
bench_place_export(const struct bench_place *place)
{
    export_text(SCHEDULER, place->scheduler);
    export_text(DIRECTORY, place->directory);
    export_number(WORKERS, place->workers);
    export_number(WORKER_THREADS, place->worker_threads);
    export_number(INSECURE, place->insecure ? 1 : 0);
}

static int
import_number(const char *name)
{
    const char *text = getenv(name);
    return text != NULL ? atoi(text) : 0;
}

struct bench_place
bench_place_import(void)
{
    return (struct bench_place){.scheduler = getenv(SCHEDULER),
                                .directory = getenv(DIRECTORY),
                                .workers = import_number(WORKERS),
                                .worker_threads = import_number(WORKER_THREADS),
                                .insecure = import_number(INSECURE) > 0};
}
