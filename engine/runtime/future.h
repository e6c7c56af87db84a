// SPDX-License-Identifier: Apache-2.0
//
// Futures: one submitted compute, shared by the session's thread, which waits for it, and the
// threads of a backend, which bring its results.

#ifndef TSI_RUNTIME_FUTURE_H
#define TSI_RUNTIME_FUTURE_H

#include <pthread.h>
#include <stdatomic.h>

#include "engine/base/error.h"
#include "engine/base/helper.h"
#include "engine/base/vec.h"
#include "engine/graph/session.h"
#include "engine/plan/plan.h"
#include "engine/program/exchange.h"

// Where the chunks of one target go: `out` is the first element of the whole array, NULL if it is
// not delivered or goes to a sink.
struct tsi_future_output {
    void *out;
    size_t bytes;
    struct tess_sink *sink;
    const int64_t *strides; // in bytes, valid until the future has ended; NULL for C order
};

// What an output needs that lies over memory that is read (outputs.c): chunks come only when they
// are whole; or the array is put aside in `out`, and goes to `place` at the end.
struct tsi_future_care {
    bool comes_whole;
    bool is_aside;
    void *place;
    const int64_t *place_strides;
};

struct tess_future {
    atomic_uint refs;             // one of the session's thread, one of the backend while it runs
    struct tess_session *session; // NULL once it is closed; like the next three, the user thread's
    struct tsi_backend *backend;  // NULL if it never started, or has been closed
    struct tess_future *next;     // in the session's list
    struct tess_future *previous;
    struct tsi_plan plan;
    bool plan_taken; // the backend frees the plan, after the future's end
    bool is_awaited; // its thread waits for it right after the start, and tells nobody of progress
    // The arrays in the caller's memory that it reads, until it was seen to end; the user thread's.
    struct tess_array **foreign;
    int foreign_count;
    int target_count;
    struct tsi_future_output *outputs; // by target
    // For each operation its first target, then for each target the next one of its operation, or
    // −1. NULL if the targets are searched instead.
    int *target_links;
    struct tsi_future_care *cares; // likewise; NULL: none needs any
    uint64_t aside_bytes;          // of outputs that are put aside
    bool overwrites_input;         // it has started, and an output with `comes_whole` is not aside
    void *backend_data;            // the backend's own, while it runs
    bool detached;                 // it ends when the scheduler has it
    uint64_t token;                // of the job, on a cluster
    // Of a persist on a cluster: copies of what it reads of the caller's memory (checkpoint.h).
    TSI_VEC(struct tsi_stash *) snapshots;
    // Of a checkpoint: where its target goes, and the job that keeps those chunks.
    struct tsi_stash *checkpoint;
    uint64_t checkpoint_job;
    struct tsi_cut_job *cut_job; // the user thread's; NULL if it has nothing to do with cuts
    int event_fd;
    const char *subject; // NULL, or what the message of its failure begins with
    bool reported;       // its failure has been recorded in the session

    pthread_mutex_t lock; // of all that follows
    pthread_cond_t ended_cond;
    atomic_bool ended;      // set under the lock; may be looked at without it
    tess_status status;     // TESS_RUNNING until it has ended
    struct tsi_error error; // is set before the end only by a sink
    uint64_t started_ns;
    uint64_t job; // once accepted
    struct tess_progress progress;
    struct tess_report report;
    struct tess_worker_report *worker_reports; // as in the session
    struct tsi_tally *tally; // of the embedded runtime, whose it is until the end; may be NULL
};

// A future with one reference, not started, in the list of `session`, which may be NULL; NULL when
// memory is out.
struct tess_future *tsi_future_new(struct tess_session *session, int target_count);
struct tess_future *tsi_future_ref(struct tess_future *future);
void tsi_future_unref(struct tess_future *future); // accepts NULL

// Notes that it reads the arrays of its plan that are in the caller's memory; false when memory is
// out.
bool tsi_future_hold(struct tess_future *future);

// Gives up the reference of the session's thread.
void tsi_future_drop(struct tess_future *future);

// Makes the futures that the user still has live on without `session`, whose backend is closed.
void tsi_future_orphan_all(struct tess_session *session);

// Ends the future. Only the first call has an effect. `text` may be NULL if `status` is TESS_OK.
void tsi_future_end(struct tess_future *future, tess_status status, const char *text);

void tsi_future_set_job(struct tess_future *future, uint64_t job);
void tsi_future_set_progress(struct tess_future *future, uint64_t done, uint64_t total,
                             int workers);
void tsi_future_set_costs(struct tess_future *future, const struct tsi_job_costs *costs);

// The caller's memory for the whole array that target operation `op` makes, if it goes there and
// nowhere else, and its elements are aligned there; else NULL.
void *tsi_future_place(const struct tess_future *future, int op);

// Speeds up finding the targets of an operation, if the plan has many and memory allows it.
void tsi_future_link_targets(struct tess_future *future);

// Whether operation `op` is a target.
bool tsi_future_has_target(const struct tess_future *future, int op);

// Copies chunk `chunk` of target operation `op` into the outputs of all targets that are this
// operation. `data` is the chunk in C order, `bytes` long; nothing is copied if it is in its place.
// False if the size is not that of the chunk, or if a sink has failed; the caller then ends the
// job. May be called for different chunks from several threads at once, with a helper each, or
// NULL.
bool tsi_future_deliver(struct tess_future *future, int op, int64_t chunk, const void *data,
                        size_t bytes, struct tsi_helper *helper);

// Waits as tess_future_wait(), calls the progress callback, and records a failure in the session.
tess_status tsi_future_finish(struct tess_future *future, int64_t timeout_ms);

#endif
