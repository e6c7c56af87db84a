// SPDX-License-Identifier: Apache-2.0
//
// Arrays in stores (bench_store.h); the size of a row is its number of maps. Every run opens the
// store anew. The limit reads and decodes the same files, and does nothing with the elements.
// A peer compares its result with the one that Tessera's run has left in the store.
//
// The limit reuses one buffer, whereas Tessera's decoded elements pass through memory to the task
// that adds them. For HDF5, the limit does not undo the shuffle filter. For a time series, it
// decodes all blocks, whereas Tessera needs one in eight. In the rows over HTTP, Tessera and
// TensorStore use their default settings, and Dask uses automatic chunks, which are faster for it.
// The peers add up the maps with NumPy. In the climatology, Dask's time excludes its imports.

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "bench/bench_delay.h"
#include "bench/bench_job.h"
#include "bench/bench_store.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/tree.h"

#define SIDE 1024
#define SMALL_SIDE 64
#define SERIES_SIDE 32
#define DISTINCT_MAPS 4
#define PATH_BYTES 96
#define RECHUNK_BYTES 1e9

// A variant is a sum of these; none is a mean of large maps in blosc, in the page cache.
enum { ZSTD = 1, HDF5 = 2, SMALL = 4, DISK = 8, SERIES = 16, RECHUNK = 32, EMPTY = 64 };
// On a server with a delay; and there with a task for each map, as xarray's `chunks={}` cuts it.
enum { HTTP = 128, BY_MAP = 256 };

static const char *server;

static void
close_store(void *state)
{
    tsi_tree_remove(bench_store_path(""));
    bench_job_close(state);
}

static void *
open_maps(const struct bench_setup *setup)
{
    const int variant = setup->variant;
    const int64_t side = (variant & SMALL) != 0 ? SMALL_SIDE : SIDE;
    // Series of copies would compress to nothing.
    const int64_t distinct = variant == EMPTY                                    ? 0
                             : variant == RECHUNK || setup->size < DISTINCT_MAPS ? setup->size
                                                                                 : DISTINCT_MAPS;
    const char *codecs = (variant & HDF5) != 0   ? BENCH_STORE_HDF5_CODECS
                         : (variant & ZSTD) != 0 ? "zstd"
                                                 : "blosc";
    struct bench_job *job = bench_job_output(bench_job_open(setup, 0),
                                             (size_t)(side * side + setup->size) * sizeof(float));
    tsi_tree_remove(bench_store_path(""));
    if (job != NULL && !(bench_store_make(job->session, setup->size, distinct, side, codecs) &&
                         ((variant & HDF5) == 0 || bench_store_make_hdf5(setup->size, side)))) {
        close_store(job);
        return NULL;
    }
    server = job != NULL && (variant & HTTP) != 0 ? bench_delay_serve() : NULL;
    if (job != NULL && (variant & HTTP) != 0 && server == NULL) {
        close_store(job);
        return NULL;
    }
    return job;
}

static tess_array *
series_of(tess_array *x)
{
    return tess_slice(x, TESS_INDEX(TESS_WHOLE, TESS_AT(40), TESS_AT(50)));
}

static double
run_read(void *state)
{
    struct bench_job *job = state;
    const int variant = job->setup.variant;
    const tess_open_options cut = {.struct_bytes = sizeof cut,
                                   .chunks = (variant & BY_MAP) != 0
                                                 ? TESS_CHUNKS(1, SMALL_SIDE, SMALL_SIDE)
                                                 : TESS_CHUNKS_AUTO};
    const bool is_cut = (variant & BY_MAP) != 0 || (variant & (SERIES | EMPTY | HTTP)) == 0;
    if ((variant & DISK) != 0) {
        bench_store_evict();
    }
    const char *location =
        server != NULL ? server : bench_store_path((variant & HDF5) != 0 ? "maps.h5" : "");
    const double start = bench_now();
    tess_array *x =
        tess_open(job->session, location, server != NULL ? NULL : "maps", is_cut ? &cut : NULL);
    if (variant == EMPTY) {
        return tess_array_chunks_total(x) == job->setup.size ? bench_now() - start
                                                             : bench_job_fail(job);
    }
    const double seconds = bench_job_compute(
        job, (variant & SERIES) != 0 ? series_of(x) : tess_mean(x, TESS_AXIS(0)), start);
    const float first = *(float *)job->out;
    if (seconds >= 0 && !(first > 265 && first < 298)) {
        return bench_fail("the result is wrong");
    }
    return seconds >= 0 && bench_store_leave("result", job->out, job->out_bytes) ? seconds : -1;
}

// Two rows of all maps, on both sides of a boundary between the chunks of series.
static tess_array *
band_of(tess_array *x)
{
    return tess_slice(
        x, TESS_INDEX(TESS_WHOLE, TESS_RANGE(SERIES_SIDE - 1, SERIES_SIDE + 1, 1), TESS_WHOLE));
}

static double
run_rechunk(void *state)
{
    const struct bench_job *job = state;
    const int64_t side = job->setup.size < 100 ? SIDE / 2 : SERIES_SIDE;
    const tess_store_options storing = {.struct_bytes = sizeof storing,
                                        .chunks = TESS_CHUNKS(TESS_WHOLE_AXIS, side, side),
                                        .codecs = "blosc"};
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.threads = job->setup.threads;
    options.memory_limit_bytes = (uint64_t)(0.8 * RECHUNK_BYTES);
    tess_session *session = tess_session_open_with("embedded", &options);
    const double start = bench_now();
    tess_array *maps = tess_open(session, bench_store_path("maps"), NULL, NULL);
    tess_status status = tess_store(maps, bench_store_path("series"), NULL, &storing);
    double seconds = bench_now() - start;
    bool is_same = false;
    if (status == TESS_OK) {
        tess_array *stored = tess_open(session, bench_store_path("series"), NULL, NULL);
        status = tess_compute(tess_all(tess_equal(band_of(maps), band_of(stored)), TESS_AXES_ALL),
                              &is_same, 1);
    }
    seconds = is_same ? seconds
                      : bench_fail("%s", status != TESS_OK ? tess_session_error(session)
                                                           : "the result is wrong");
    tess_session_close(session);
    tsi_tree_remove(bench_store_path("series"));
    return seconds;
}

// The job's output holds the list of paths, and their characters behind it.
static void *
open_files(const struct bench_setup *setup)
{
    struct bench_job *job = bench_job_output(bench_job_open(setup, 0),
                                             (size_t)setup->size * (sizeof(char *) + PATH_BYTES));
    if (job == NULL) {
        return NULL;
    }
    char **paths = job->out;
    tess_array *x =
        tess_ones(job->session, TESS_SHAPE(SMALL_SIDE, SMALL_SIDE), TESS_CHUNKS_NONE, TESS_F32);
    tsi_disk_make(bench_store_path(""), false, NULL);
    bool is_done =
        tess_save_npy(x, bench_store_path("map.npy")) == TESS_OK || bench_job_fail(job) > 0;
    for (int64_t i = 0; i < setup->size && is_done; i++) {
        char name[32];
        snprintf(name, sizeof name, "%" PRId64 ".npy", i);
        paths[i] = (char *)(paths + setup->size) + i * PATH_BYTES;
        snprintf(paths[i], PATH_BYTES, "%s", bench_store_path(name));
        is_done = bench_store_copy("map.npy", name);
    }
    if (!is_done) {
        close_store(job);
    }
    return is_done ? job : NULL;
}

static double
run_stack(void *state)
{
    struct bench_job *job = state;
    const double start = bench_now();
    tess_array *x =
        tess_open_stack(job->session, job->out, job->setup.size, 0, true, TESS_CHUNKS_AUTO);
    return tess_array_status(x) == TESS_OK ? bench_now() - start : bench_job_fail(job);
}

#define ROW(title, about, kind, count)                                                             \
    .name = (title), .work = (about), .unit = "s", .size = (count), .quick_size = 2,               \
    .variant = (kind), .close = close_store
#define PEER(title, job) {BENCH_PEER, title, "store_jobs.py", title "-" job, 0}
#define READING(title, about, kind, count, limit, job, other)                                      \
    {                                                                                              \
        ROW(title, about, kind, count), .open = open_maps, .run = run_read,                        \
            .rivals = {{BENCH_LIMIT, "codec", "codec", limit, 0}, PEER(other, job)}, .targets = {  \
                {BENCH_RATIO, "codec", 0.8, 0},                                                    \
                {BENCH_RATIO, other, 1, 0}                                                         \
            }                                                                                      \
    }
#define ZARR(title, about, kind, limit, job)                                                       \
    READING(title, about, kind, 250, limit, job, "tensorstore")
#define DELAYED(title, about, kind, count)                                                         \
    {                                                                                              \
        ROW(title, about, HTTP + (kind), count), .open = open_maps, .run = run_read,               \
            .rivals = {PEER("tensorstore", "mean-http"), PEER("dask", "mean-http")}, .targets = {  \
                {BENCH_RATIO, "tensorstore", 1, 0},                                                \
                {BENCH_RATIO, "dask", 1, 0}                                                        \
            }                                                                                      \
    }
#define CLIMATOLOGY(title, about, level, days)                                                     \
    {                                                                                              \
        .name = (title),                                                                           \
        .work = (about),                                                                           \
        .unit = "s",                                                                               \
        .size = (days),                                                                            \
        .quick_size = 40,                                                                          \
        .python_program = "climatology_jobs.py",                                                   \
        .python_job = "tessera-" level,                                                            \
        .starts_cold = true,                                                                       \
        .repeat = 3,                                                                               \
        .rivals = {{BENCH_PEER, "dask", "climatology_jobs.py", "dask-" level, 0},                  \
                   {BENCH_PEER, "cdo", "climatology_jobs.py", "cdo-" level, 0}},                   \
        .targets = {{BENCH_RATIO, "dask", 3, 0},                                                   \
                    {BENCH_RATIO, "cdo", 1, 0},                                                    \
                    {BENCH_NOTED, "peak", 256e6, 0}},                                              \
    }

static const struct bench benches[] = {
    ZARR("zarr-mean-blosc", "mean over n maps of 4 MiB in Zarr, blosc, cached", 0, "blosc", "mean"),
    ZARR("zarr-mean-zstd", "zarr-mean-blosc with zstd", ZSTD, "zstd", "mean"),
    ZARR("zarr-mean-blosc-disk", "zarr-mean-blosc from the disk", DISK, "blosc-disk", "mean-disk"),
    ZARR("zarr-mean-zstd-disk", "zarr-mean-blosc with zstd, from the disk", ZSTD + DISK,
         "zstd-disk", "mean-disk"),
    ZARR("zarr-series", "one point of each of these maps, blosc, cached", SERIES, "blosc",
         "series"),
    ZARR("zarr-series-disk", "zarr-series from the disk", SERIES + DISK, "blosc-disk",
         "series-disk"),
    READING("zarr-mean-small", "mean over n maps of 16 KiB, zstd, cached", ZSTD + SMALL, 4000,
            "zstd", "mean", "tensorstore"),
    READING("hdf5-mean", "mean over n maps of 4 MiB in HDF5, shuffle and deflate, cached", HDF5,
            100, "zlib", "mean-hdf5", "h5py"),
    DELAYED("zarr-http", "mean over n maps of 4 MiB, blosc, from a server with 50 ms of delay", 0,
            250),
    DELAYED("zarr-http-small", "zarr-http with maps of 16 KiB, zstd", ZSTD + SMALL, 1000),
    DELAYED("zarr-http-tasks", "zarr-http-small with a task for each map", ZSTD + SMALL + BY_MAP,
            1000),
    {
        ROW("zarr-rechunk", "n maps of 4 MiB to series of 32 x 32 points in a new store, in 1 GB",
            RECHUNK, 500),
        .once = true,
        .open = open_maps,
        .run = run_rechunk,
        .rivals = {{BENCH_LIMIT, "codec", "codec", "blosc-recode", 0},
                   {BENCH_LIMIT, "written", "codec", "blosc-recode-write", 0},
                   PEER("tensorstore", "rechunk")},
        .targets = {{BENCH_RATIO, "codec", 0.8, 0},
                    {BENCH_RATIO, "tensorstore", 1, 0},
                    {BENCH_PEAK, NULL, RECHUNK_BYTES, 0}},
    },
    {
        ROW("zarr-open", "opening an array of n chunks", EMPTY, 10000000),
        .open = open_maps,
        .run = run_read,
        .targets = {{BENCH_AT_MOST, NULL, 10e-3, 0}},
    },
    {
        ROW("stack-open", "opening n NPY files as one array", 0, 1000),
        .open = open_files,
        .run = run_stack,
        .targets = {{BENCH_AT_MOST, NULL, 50e-3, 0}},
    },
    CLIMATOLOGY("climatology", "monthly anomalies of n packed maps of 130 kB, NetCDF to NetCDF",
                "0", 7665),
    CLIMATOLOGY("climatology-zlib", "climatology with zlib at level 1 in all files", "1", 1825),
    {0},
};

const struct bench_suite bench_suite_stores = {"stores", "Zarr, HDF5 and stacks of files", benches};
