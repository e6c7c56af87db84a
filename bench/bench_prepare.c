// SPDX-License-Identifier: Apache-2.0
//
// Looks at the cluster and the directory of the suite `short` before anything is measured. By
// default, the workers of a local cluster share all processors.

#include <stdio.h>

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

static bool
survey_cluster(struct bench_options *options)
{
    json_t *status = bench_monitor_status();
    if (status == NULL) {
        return false;
    }
    options->cluster_workers = (int)json_array_size(json_object_get(status, "workers"));
    options->cluster_threads = (int)json_integer_value(json_object_get(status, "threads"));
    if (json_integer_value(json_object_get(status, "jobs_running")) > 0 ||
        json_array_size(json_object_get(status, "tasks_running")) > 0) {
        fprintf(stderr,
                "tessera-bench: warning: the cluster has other work, which affects the times "
                "and counts towards the bytes moved\n");
    }
    json_decref(status);
    return true;
}

static bool
check_directory(const struct bench_place *place)
{
    char room[PATH_MAX];
    if (place->directory == NULL) {
        return true;
    }
    if (!bench_room_make(place->directory, room)) {
        return false;
    }
    const bool ok = place->scheduler == NULL || bench_monitor_check_directory(room);
    tsi_tree_remove(room);
    return ok;
}

bool
bench_run_prepare(struct bench_options *options)
{
    const struct bench_place *place = &options->place;
    if (place->scheduler == NULL) {
        size_local_cluster(options);
        return check_directory(place);
    }
    const bool ok = bench_monitor_open(place->scheduler, place->insecure) &&
                    survey_cluster(options) && check_directory(place);
    bench_monitor_close();
    return ok;
}
