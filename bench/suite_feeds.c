// SPDX-License-Identifier: Apache-2.0
//
// How many busy cores one scheduler could feed: the processor time of the workers, divided by that
// of the scheduler with its sockets and encryption. The jobs read six-hourly maps of 462 KB from an
// uncompressed store. The workers send chunks as they would between hosts, and each result must
// have the bits that an embedded session computes.

#include <stdlib.h>
#include <string.h>

#include "bench/bench.h"
#include "bench/bench_cluster.h"
#include "bench/bench_store.h"
#include "engine/storage/backend/tree.h"

enum { WORKERS = 8, SIDE = 340, STEPS_OF_MONTH = 122, MONTHS = 12 };
enum job { MEAN, STENCIL, ANOMALIES, RECHUNK };

#define MAP_AXES (TESS_AXIS(1) | TESS_AXIS(2))

struct trial {
    enum job job;
    int64_t steps;
    int64_t *months;
    struct bench_cluster *cluster;
    tess_session *session;
    size_t result_bytes;
    void *expected;
    void *found;
};

// The maps from `first` on, without the last `2 - first`.
static tess_array *
shift(tess_array *x, int64_t first)
{
    const int64_t count = tess_array_shape(x).size[0] - 2;
    return tess_slice(x, TESS_INDEX(TESS_RANGE(first, first + count, 1)));
}

static tess_array *
build_anomalies(const struct trial *trial, tess_session *session, tess_array *x)
{
    tess_array *means =
        tess_groupby_list(x, trial->months, 0, MONTHS, TESS_STATISTIC_MEAN, true, 0);
    tess_array *index = tess_from_memory(session, trial->months, TESS_I64, TESS_SHAPE(trial->steps),
                                         NULL, TESS_CHUNKS_NONE);
    return tess_max(tess_abs(tess_subtract(x, tess_take(means, index, 0))), MAP_AXES);
}

static tess_array *
build(const struct trial *trial, tess_session *session)
{
    tess_array *x = tess_open(session, bench_store_path("maps"), NULL, NULL);
    switch (trial->job) {
    case MEAN:
        return tess_nanmean(x, TESS_AXIS(0));
    case STENCIL:
        return tess_max(
            tess_subtract(tess_add(shift(x, 0), shift(x, 2)), tess_add(shift(x, 1), shift(x, 1))),
            MAP_AXES);
    case ANOMALIES:
        return build_anomalies(trial, session, x);
    default:
        return tess_nanmedian(tess_rechunk(x, TESS_CHUNKS(TESS_WHOLE_AXIS, 8, 60)), TESS_AXIS(0));
    }
}

static void
close_trial(void *state)
{
    struct trial *trial = state;
    tess_session_close(trial->session);
    bench_cluster_stop(trial->cluster);
    tsi_tree_remove(bench_store_path(""));
    free(trial->months);
    free(trial->expected);
    free(trial->found);
    free(trial);
}

// Writes the store, and computes the expected result.
static bool
prepare(struct trial *trial, tess_session *session)
{
    if (!bench_store_make(session, trial->steps, trial->steps, SIDE, "[\"bytes\"]")) {
        return false;
    }
    tess_array *result = build(trial, session);
    trial->result_bytes = (size_t)tess_array_bytes(result);
    trial->expected = malloc(trial->result_bytes + 1);
    trial->found = malloc(trial->result_bytes + 1);
    if (trial->expected == NULL || trial->found == NULL) {
        return bench_fail("out of memory") > 0;
    }
    return tess_compute(result, trial->expected, trial->result_bytes) == TESS_OK ||
           bench_fail("%s", tess_session_error(session)) > 0;
}

static void *
open_trial(const struct bench_setup *setup)
{
    struct trial *trial = calloc(1, sizeof *trial);
    int64_t *months = calloc((size_t)setup->size, sizeof *months);
    if (trial == NULL || months == NULL) {
        free(trial);
        free(months);
        bench_fail("out of memory");
        return NULL;
    }
    for (int64_t i = 0; i < setup->size; i++) {
        months[i] = i / STEPS_OF_MONTH % MONTHS;
    }
    *trial =
        (struct trial){.job = (enum job)setup->variant, .steps = setup->size, .months = months};
    tess_session *embedded = tess_session_open("embedded");
    const bool is_prepared = prepare(trial, embedded);
    tess_session_close(embedded);
    trial->cluster =
        is_prepared ? bench_cluster_start_limited(WORKERS, BENCH_TCP_CURVE, "300MB") : NULL;
    if (trial->cluster == NULL) {
        close_trial(trial);
        return NULL;
    }
    trial->session = tess_session_open(bench_cluster_file(trial->cluster));
    return trial;
}

static double
run_trial(void *state)
{
    const struct trial *trial = state;
    tess_array *result = build(trial, trial->session);
    double own = -bench_cluster_scheduler_seconds(trial->cluster);
    double work = -bench_cluster_worker_seconds(trial->cluster);
    if (tess_compute(result, trial->found, trial->result_bytes) != TESS_OK) {
        return bench_fail("%s", tess_session_error(trial->session));
    }
    own += bench_cluster_scheduler_seconds(trial->cluster);
    work += bench_cluster_worker_seconds(trial->cluster);
    if (memcmp(trial->found, trial->expected, trial->result_bytes) != 0) {
        return bench_fail("the result differs from that of an embedded session");
    }
    if (own <= 0) {
        return bench_fail("the scheduler's processor time is unknown");
    }
    bench_note("scheduler", own, "s");
    bench_note("workers", work, "s");
    return work / own;
}

#define ROW(name_, job, what)                                                                      \
    {                                                                                              \
        .name = "feeds-" name_,                                                                    \
        .work = "cores that the scheduler could feed on " what " of n maps",                       \
        .unit = "",                                                                                \
        .more_is_better = true,                                                                    \
        .size = 2920,                                                                              \
        .quick_size = 40,                                                                          \
        .cluster = BENCH_LOCAL_CLUSTER,                                                            \
        .runs_only_by_name = true,                                                                 \
        .variant = (job),                                                                          \
        .open = open_trial,                                                                        \
        .run = run_trial,                                                                          \
        .close = close_trial,                                                                      \
        .targets = {{BENCH_AT_LEAST, NULL, 100, 0}},                                               \
    }

static const struct bench benches[] = {
    ROW("mean", MEAN, "the mean"),
    ROW("stencil", STENCIL, "a stencil in time"),
    ROW("anomalies", ANOMALIES, "the monthly anomalies"),
    ROW("rechunk", RECHUNK, "the rechunk and median"),
    {0},
};

const struct bench_suite bench_suite_feeds = {
    "feeds", "how many cores one scheduler can keep busy; not part of `all`", benches};
