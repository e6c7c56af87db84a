// SPDX-License-Identifier: Apache-2.0
//
// Running a worker inside a program, and sharing memory with workers.
//
// A program, such as an MPI job, can contribute its process to a cluster as a worker, and can
// allocate memory that workers read in place. See docs/guide/messages.md for a guide.

#ifndef TESSERA_WORKER_H
#define TESSERA_WORKER_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/status.h"

TESS_BEGIN

// What the `ask` callback tells the worker to do.
typedef enum tess_worker_wish {
    TESS_WORKER_GO_ON = 0, // keep running
    // Leave once its tasks have ended and other workers have copies of the chunks that only it
    // holds.
    TESS_WORKER_LEAVE = 1,
    TESS_WORKER_STOP = 2, // stop now; its chunks are recomputed elsewhere if possible
} tess_worker_wish;

// Options for tess_worker_run(). Initialize them with TESS_WORKER_OPTIONS_INIT. The fields
// correspond to the flags of tessera-worker, and 0 or NULL selects the default. Later releases may
// append fields.
typedef struct tess_worker_options {
    size_t struct_bytes;
    const char *scheduler; // an address or connection file; NULL: TESSERA_SCHEDULER or the default
    const char *name;
    const char *host; // address at which workers on other hosts fetch its chunks
    int threads;
    uint64_t memory_limit_bytes; // in addition to the program's own memory
    const char *spill_directory;
    int64_t spill_limit_bytes; // negative: never spill to disk
    int64_t death_timeout_ms;  // how long to run without a scheduler; 0: no limit

    // A NULL-terminated list of up to 64 paths that the worker may access.
    const char *const *allow_paths;
    // A NULL-terminated list of up to 64 URLs that the worker may access. The restriction applies
    // to the whole process while the worker runs.
    const char *const *allow_urls;

    // Called at the start and then about 100 times per second. It runs on the thread that called
    // tess_worker_run(), so it may use MPI. The worker is blocked until it returns. If it is NULL,
    // the worker keeps running.
    tess_worker_wish (*ask)(void *user);
    void *user;
} tess_worker_options;

#ifdef __cplusplus
#define TESS_WORKER_OPTIONS_INIT (tess_worker_options_of(sizeof(tess_worker_options)))
extern "C++" inline tess_worker_options
tess_worker_options_of(size_t struct_bytes)
{
    tess_worker_options options = {};
    options.struct_bytes = struct_bytes;
    return options;
}
#else
#define TESS_WORKER_OPTIONS_INIT                                                                   \
    ((tess_worker_options){.struct_bytes = sizeof(tess_worker_options)})
#endif

// Runs this process as a worker for array computations until `ask` ends it. `options` may be NULL.
// The worker offers the functions that the process has registered or loaded. It does not change
// signal handlers or malloc() settings, and prints only warnings. Other threads may use sessions in
// the meantime, and the function may be called again after it returns.
//
// Fails with TESS_EINVAL for invalid options or if the process is already a worker, TESS_EMEMLIMIT
// if the memory limit leaves nothing for chunks, and TESS_ECONNECT after the death timeout. If the
// scheduler rejects the worker, returns the scheduler's status. On failure, writes the reason to
// `message` unless that is NULL.
TESS_NODISCARD TESS_API tess_status tess_worker_run(const tess_worker_options *options,
                                                    char *message, size_t message_bytes);

// Allocates zeroed, page-aligned memory for any use, or returns NULL if memory is exhausted. A
// child of fork() does not inherit it.
//
// If the memory is passed to tess_from_memory(), workers on this host read chunks from it without
// copying, provided that a chunk has at least 1 MiB and is contiguous in C order. Tasks of a failed
// or cancelled computation may continue to read it briefly.
TESS_API void *tess_shared_new(size_t bytes);

// Frees memory from tess_shared_new(). Accepts NULL.
TESS_API void tess_shared_free(void *memory);

TESS_END

#endif
