// SPDX-License-Identifier: Apache-2.0
//
// The steps of the public calls that compute something: check, plan, start. Failures are recorded
// in the session, under the name of the call.

#ifndef TSI_RUNTIME_COMPUTE_H
#define TSI_RUNTIME_COMPUTE_H

#include "engine/runtime/backend.h"
#include "engine/runtime/purpose.h"

// Records a failure with the place of the call; returns `status`.
tess_status tsi_compute_fail(struct tess_session *session, tess_status status, const char *call,
                             const char *text);

// A sound array of a usable session, or why not. The message of a failed array becomes the
// session's.
tess_status tsi_compute_check(const char *call, struct tess_array *x);

// The same of `count` arrays, which must be of one session.
tess_status tsi_compute_check_all(const char *call, struct tess_array *const *arrays, int count);

// persist.c: tess_persist() on a cluster, after which `x` has a job of its own, so that its token
// names it. One that was persisted together with others is copied. It is meant to outlive this
// session, so no snapshots are taken for it.
tess_status tsi_compute_persist_alone(struct tess_array *x);

// buffer.c: whether elements of `dtype` mean the same in an output buffer with elements of
// `buffer`.
bool tsi_compute_buffer_takes(tess_dtype buffer, tess_dtype dtype);

// The array to plan for a result that goes to the caller's memory, where its chunks do not show.
struct tess_array *tsi_compute_without_last_rechunk(struct tess_array *x);

// buffer.c: warns, once a session, of a buffer that has just the size of wider elements than those
// of its array. The arrays are sound.
void tsi_compute_doubt_buffers(struct tess_array *const *arrays, const size_t *bytes, int count);

// Whether this thread is in a dry run, so that it cannot compute.
bool tsi_compute_is_dry(void);

// A future with the plan of the targets, without outputs and not started.
tess_status tsi_compute_plan(const char *call, enum tsi_purpose purpose,
                             const struct tsi_plan_target *targets, int count,
                             struct tess_future **future);

// The `cut_loops` of a session. Only an interruption matters to its caller: after any other
// failure, the compute that needs the arrays tries again.
tess_status tsi_compute_cut_loops(struct tess_session *session);
void tsi_compute_start(struct tess_future *future);

// Starts a planned future with one output for each target, or with NULL. If `is_awaited`, the
// caller waits for it at once, so this thread may do the work.
void tsi_compute_start_into(struct tess_future *future, const struct tsi_future_output *outputs,
                            bool is_awaited);

// Tells the planner how much one task may read only to write longer spans of a file, and how much
// of chunks that it uses in part: parts of the memory of these workers.
void tsi_compute_note_crew(struct tess_session *session, struct tsi_estimate_crew crew);

#endif
