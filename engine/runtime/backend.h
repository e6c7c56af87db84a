// SPDX-License-Identifier: Apache-2.0
//
// Who runs the computes of a session: the threads of this process (local.c) or a scheduler daemon
// (remote.c). Nothing above this header knows which.

#ifndef TSI_RUNTIME_BACKEND_H
#define TSI_RUNTIME_BACKEND_H

#include "engine/base/buf.h"
#include "engine/plan/peak.h"
#include "engine/runtime/future.h"

// The advice at the end of an error about a persisted array that is lost.
#define TSI_PERSIST_AGAIN "persist the original array again (in C, after tess_release())"

// The scratch space of all workers together, within their spill limits.
struct tsi_scratch_space {
    uint64_t free_bytes;     // that a job can expect
    uint64_t capacity_bytes; // an upper bound on memory and scratch space together
    bool is_memory;          // some of it is on a tmpfs
};

// The first member of each backend's own struct. The calls come from the session's thread; a
// backend reports from threads of its own through future.h.
struct tsi_backend {
    // Starts `future`, whose plan and outputs are filled. The backend takes the reference that is
    // given to it, and ends the future with tsi_future_end(), at once if it cannot start.
    void (*submit)(struct tsi_backend *backend, struct tess_future *future);
    void (*run)(struct tsi_backend *backend, struct tess_future *future); // outputs.c: its submit

    // Asks a started future to end. It may have ended already.
    void (*cancel)(struct tsi_backend *backend, struct tess_future *future);

    // Gives the kept chunks of an ended job back.
    void (*release)(struct tsi_backend *backend, uint64_t job);

    // The same for one of its operations, which begins with task `base`.
    void (*release_part)(struct tsi_backend *backend, uint64_t job, uint32_t base);

    // Gives a reference to the chunk of a task that a job keeps, with the results of
    // tess_chunk_pin(). NULL where chunks are in other processes.
    tess_status (*pin)(struct tsi_backend *backend, uint64_t job, uint32_t task,
                       struct tsi_buf **chunk);

    // Whether the calling thread, which may be any, runs its tasks. NULL if none does.
    bool (*has_thread)(const struct tsi_backend *backend);

    // Where the stashes of its futures are made. NULL where no worker can be lost.
    struct tsi_stash_room *room;

    // Says why all that was kept, those of this job too, is lost, or returns NULL if it is not. The
    // function is NULL where that cannot be.
    const char *(*why_lost)(struct tsi_backend *backend, uint64_t job);

    // Finds a detached job by its token and ends `future`, to which it gives a reference: with the
    // job's number and its program as the plan's. NULL where there are no detached jobs.
    void (*attach)(struct tsi_backend *backend, struct tess_future *future, uint64_t token);

    // This process, or the workers as far as they are known.
    struct tsi_estimate_crew (*crew)(struct tsi_backend *backend);
    struct tsi_scratch_space (*scratch)(struct tsi_backend *backend);

    bool is_local; // what is in the caller's memory need not be brought to where it is computed

    // Cancels what runs, ends all futures, and frees the backend.
    void (*close)(struct tsi_backend *backend);

    // Whether a caller that waits may look for the end before it sleeps: where other processes do
    // the work, and there is more than one processor. The next two are the session's thread's.
    bool may_look;
    int asleep;      // computes to be waited for asleep after the last one that was looked for
    int asleep_left; // of these, still to come
};

// Backends, or NULL with the reason in `error`. `session_options` is complete.
struct tsi_backend *tsi_local_open(const struct tess_session_options *options,
                                   struct tsi_error *error);
struct tsi_backend *tsi_remote_open(const char *where, const struct tess_session_options *options,
                                    struct tsi_error *error);

#endif
