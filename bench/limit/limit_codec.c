// SPDX-License-Identifier: Apache-2.0
//
// How fast the chunks of a row of the suite `stores` are read and decoded by their library alone,
// each thread into one buffer. "-disk" takes them out of the page cache first; "-recode" encodes
// them again, to nowhere, and "-recode-write" to new files.

#include <blosc.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libdeflate.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#include "bench/limit/limit.h"

#define PATH_BYTES 128
#define ROOM_BYTES ((size_t)5 << 20)

static const char *const jobs[] = {"blosc", "blosc-disk", "blosc-recode", "blosc-recode-write",
                                   "zstd",  "zstd-disk",  "zlib",         NULL};

struct work {
    const char *job;
    int64_t size;
    int threads;
    int parent;
    atomic_int_fast64_t next;
};

// A map is the file "0" of its directory, and its copy lies beside it.
static const char *
path_of(char path[PATH_BYTES], const struct work *work, int64_t map, const char *name)
{
    snprintf(path, PATH_BYTES, "/tmp/tessera-bench-store-%d/maps/c/%" PRId64 "/0/%s", work->parent,
             map, name);
    return path;
}

static int
open_map(const struct work *work, int64_t map)
{
    char path[PATH_BYTES];
    const int file = open(path_of(path, work, map, "0"), O_RDONLY | O_CLOEXEC);
    if (file < 0) {
        exit(limit_fail("a chunk is not there"));
    }
    return file;
}

static bool
write_copy(const struct work *work, int64_t map, const char *data, int bytes)
{
    char path[PATH_BYTES];
    const int file =
        open(path_of(path, work, map, "copy"), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return file >= 0 && write(file, data, (size_t)bytes) == bytes && close(file) == 0;
}

static bool
run_blosc(const struct work *work, int64_t map, char *in, char *out)
{
    int bytes = blosc_decompress_ctx(in, out, ROOM_BYTES, 1);
    if (bytes > 0 && strstr(work->job, "recode") != NULL) {
        bytes = blosc_compress_ctx(5, BLOSC_SHUFFLE, sizeof(float), (size_t)bytes, out, in,
                                   ROOM_BYTES, "lz4", 0, 1);
    }
    return bytes > 0 && (strstr(work->job, "write") == NULL || write_copy(work, map, in, bytes));
}

static void
run_part(void *state, int, int)
{
    struct work *work = state;
    char *in = aligned_alloc(LIMIT_ALIGNMENT, 2 * ROOM_BYTES);
    ZSTD_DCtx *zstd = ZSTD_createDCtx();
    struct libdeflate_decompressor *flate = libdeflate_alloc_decompressor();
    bool is_good = in != NULL && zstd != NULL && flate != NULL;
    for (int64_t map; is_good && (map = atomic_fetch_add(&work->next, 1)) < work->size;) {
        const int file = open_map(work, map);
        size_t bytes = (size_t)read(file, in, ROOM_BYTES);
        char *out = in + ROOM_BYTES;
        close(file);
        if (bytes >= ROOM_BYTES) {
            is_good = false;
        } else if (strstr(work->job, "blosc") != NULL) {
            is_good = run_blosc(work, map, in, out);
        } else if (strstr(work->job, "zstd") != NULL) {
            is_good = ZSTD_isError(ZSTD_decompressDCtx(zstd, out, ROOM_BYTES, in, bytes)) == 0;
        } else {
            is_good = libdeflate_zlib_decompress(flate, in, bytes, out, ROOM_BYTES, &bytes) ==
                      LIBDEFLATE_SUCCESS;
        }
    }
    libdeflate_free_decompressor(flate);
    ZSTD_freeDCtx(zstd);
    free(in);
    if (!is_good) {
        exit(limit_fail("a chunk cannot be decoded"));
    }
}

static double
run(void *state)
{
    struct work *work = state;
    const bool is_cold = strstr(work->job, "disk") != NULL;
    for (int64_t map = 0; map < work->size && is_cold; map++) {
        const int file = open_map(work, map);
        posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
        close(file);
    }
    atomic_store(&work->next, 0);
    const double start = limit_now();
    // More threads than cores keep both the disk and the cores busy.
    limit_parallel(is_cold ? 2 * work->threads : work->threads, run_part, work);
    const double seconds = limit_now() - start;
    for (int64_t map = 0; map < work->size && strstr(work->job, "write") != NULL; map++) {
        char path[PATH_BYTES];
        unlink(path_of(path, work, map, "copy"));
    }
    return seconds;
}

int
main(int argc, char **argv)
{
    static struct work work;
    int job = 0;
    const int code = limit_arguments(argc, argv, jobs, &job, &work.size, &work.threads);
    if (code != 0) {
        return code;
    }
    work.job = jobs[job];
    work.parent = (int)getppid();
    return limit_serve(run, &work);
}
