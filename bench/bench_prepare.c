// SPDX-License-Identifier: Apache-2.0
//
// Looks at the cluster and the directory of the suite `short` before anything is measured. By
// default, the workers of a local cluster share all processors.

#include <stdio.h>

#include "bench/bench_check.h"
#include "bench/bench_monitor.h"
#include "bench/bench_room.h"
#include "bench/bench_run.h"
#include "engine/storage/backend/tree.h"

static void
size_local_cluster(struct bench_options *options)
{
    const struct bench_place *place = &options->place;
    const int workers = place->workers > 0 ? place->workers : BENCH_WORKERS;
    const int share = options->threads > workers ? options->threads / workers : 1;
    options->cluster_workers = workers;
    options->cluster_threads =
        workers * (place->worker_threads > 0 ? place->worker_threads : share);
}

static void
survey_cluster(struct bench_options *options, const json_t *status)
{
    options->cluster_workers = (int)json_array_size(json_object_get(status, "workers"));
    options->cluster_threads = (int)json_integer_value(json_object_get(status, "threads"));
    if (json_integer_value(json_object_get(status, "jobs_running")) > 0 ||
        json_array_size(json_object_get(status, "tasks_running")) > 0) {
        fprintf(stderr,
                "tessera-bench: warning: the cluster has other work, which affects the times "
                "and counts towards the bytes moved\n");
    }
}

static bool
check_cluster(struct bench_options *options, const char *room, json_t *findings)
{
    const bool is_there = bench_monitor_open(options->place.scheduler, options->place.insecure) &&
                          bench_monitor_await(options->awaited_workers, options->timeout_s);
    json_t *status = is_there ? bench_monitor_status() : NULL;
    bool ok = status != NULL;
    if (ok) {
        survey_cluster(options, status);
        ok = bench_check(json_object_get(status, "workers"), room, findings);
    }
    json_decref(status);
    bench_monitor_close();
    return ok;
}

bool
bench_run_prepare(struct bench_options *options, json_t *findings)
{
    char room[PATH_MAX];
    const bool has_room = options->place.directory != NULL;
    bool ok = true;
    if (has_room && !bench_room_make(options->place.directory, room)) {
        return false;
    }
    if (options->place.scheduler == NULL) {
        size_local_cluster(options);
    } else {
        ok = check_cluster(options, has_room ? room : NULL, findings);
    }
    if (has_room) {
        tsi_tree_remove(room);
    }
    return ok;
}
