// SPDX-License-Identifier: Apache-2.0
//
// What an exchange of the suite `workloads` cannot do without: the four fifths of its data that
// memory does not hold are written to files where workers spill, and read back.

#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "bench/limit/limit.h"

#define CHUNKS 256
#define PIECE_BYTES ((int64_t)1 << 20)

static const char *const jobs[] = {"exchange", NULL};

struct work {
    int64_t side; // of a chunk of float64
    int threads;
    atomic_bool has_failed;
};

static void
run_part(void *state, int, int threads)
{
    struct work *work = state;
    const int64_t bytes = work->side * work->side * 8 * CHUNKS * 4 / 5 / threads;
    const char *named = getenv("TMPDIR");
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/tessera-limit-XXXXXX", named != NULL ? named : "/var/tmp");
    const int fd = mkostemp(path, O_CLOEXEC);
    double *piece = limit_numbers(PIECE_BYTES / 8);
    bool ok = fd >= 0 && unlink(path) == 0;
    for (int64_t at = 0; at < bytes && ok; at += PIECE_BYTES) {
        ok = pwrite(fd, piece, PIECE_BYTES, at) == PIECE_BYTES;
    }
    for (int64_t at = 0; at < bytes && ok; at += PIECE_BYTES) {
        ok = pread(fd, piece, PIECE_BYTES, at) == PIECE_BYTES;
    }
    if (fd < 0 || close(fd) != 0 || !ok) {
        work->has_failed = true;
    }
    free(piece);
}

// Seconds.
static double
run(void *state)
{
    struct work *work = state;
    const double start = limit_now();
    limit_parallel(work->threads, run_part, work);
    if (work->has_failed) {
        exit(limit_fail("its files cannot be written"));
    }
    return limit_now() - start;
}

int
main(int argc, char **argv)
{
    static struct work work;
    int job;
    const int code = limit_arguments(argc, argv, jobs, &job, &work.side, &work.threads);
    return code != 0 ? code : limit_serve(run, &work);
}
