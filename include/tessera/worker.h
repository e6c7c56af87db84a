// SPDX-License-Identifier: Apache-2.0
//
// What a program, such as one of MPI, can lend to a cluster: its process as a worker, and memory
// that workers read where it is. docs/messages.md is the guide.

#ifndef TESSERA_WORKER_H
#define TESSERA_WORKER_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/status.h"

TESS_BEGIN

typedef enum tess_worker_wish {
    TESS_WORKER_GO_ON = 0,
    TESS_WORKER_LEAVE =
        1,                // once its tasks have ended and others have the chunks that only it holds
    TESS_WORKER_STOP = 2, // now: what it has is made again elsewhere, if that can be
} tess_worker_wish;

// Start from TESS_WORKER_OPTIONS_INIT. Fields mean what the flags of tessera-worker do, and 0 and
// NULL are their defaults. Later releases append fields.
typedef struct tess_worker_options {
    size_t struct_bytes;
    const char *scheduler; // an address or connection file; NULL: TESSERA_SCHEDULER or the default
    const char *name;
    const char *host; // at which workers of other hosts reach its chunks
    int threads;
    uint64_t memory_limit_bytes; // beside what the program takes itself
    const char *spill_directory;
    int64_t spill_limit_bytes; // negative: nothing goes to disk
    int64_t death_timeout_ms;  // without a scheduler; 0: for ever

    // Lists of up to 64 that end with NULL. The addresses hold for the whole process meanwhile.
    const char *const *allow_paths;
    const char *const *allow_urls;

    // Asked at the start and about a hundred times a second, on the calling thread, so it may use
    // MPI. The worker stands still until it answers. NULL: it goes on.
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

// Makes this process a worker of arrays until `ask` ends it; `options` may be NULL. It offers the
// functions that the process has registered or loaded, touches neither signals nor the settings of
// malloc(), and prints only warnings. Other threads may use sessions meanwhile. It may be called
// again later.
//
// Fails with TESS_EINVAL for options that cannot be and while the process is a worker already, with
// TESS_EMEMLIMIT if the limit leaves nothing to chunks, TESS_ECONNECT after the death timeout, and
// as the scheduler refuses it. `message`, which may be NULL, says why.
TESS_NODISCARD TESS_API tess_status tess_worker_run(const tess_worker_options *options,
                                                    char *message, size_t message_bytes);

// Memory, all zero and on a page's boundary, for any use. Given to tess_from_memory(), workers of
// this host read it without a copy: those chunks that have 1 MiB or more and lie in one piece, in C
// order. Tasks of a compute that failed or was cancelled may read it a moment longer. A forked
// child does not have it. NULL when memory is out.
TESS_API void *tess_shared_new(size_t bytes);
TESS_API void tess_shared_free(void *memory); // accepts NULL

TESS_END

#endif
