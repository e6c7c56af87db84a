// SPDX-License-Identifier: Apache-2.0
//
// Opens and closes sessions: chooses the backend by the name that the user gave.

#include <stdlib.h>
#include <string.h>

#include "engine/base/affinity.h"
#include "engine/base/memory.h"
#include "engine/kernel/kernel.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/forked.h"
#include "engine/runtime/outputs.h"
#include "engine/runtime/prepared.h"
#include "engine/runtime/variables.h"
#include "engine/task/caller.h"

// What tess_session_open() returns when there is no memory for a session.
static struct tess_session no_memory = {.status = TESS_ENOMEM, .error = "session: out of memory"};

static bool
is_set(const char *text)
{
    return text != NULL && *text != '\0';
}

static void
forget(struct tess_session *session, uint64_t job)
{
    session->backend->release(session->backend, job);
}

static void
forget_part(struct tess_session *session, uint64_t job, uint32_t base)
{
    session->backend->release_part(session->backend, job, base);
}

// A cluster may be gone when its arrays are moved, so the wait is bounded and is not repeated.
static bool
read_kept(struct tess_array *x, void *out, size_t bytes)
{
    enum { CLUSTER_WAIT_MS = 5000 };
    struct tess_session *session = x->session;
    session->iterations.pauses++; // the caller is traversing the expression
    tess_future *future = (tess_submit)(&x, &out, &bytes, 1);
    session->iterations.pauses--;
    const tess_status status = tess_future_wait(future, session->is_local ? -1 : CLUSTER_WAIT_MS);
    tess_future_free(future);
    if (status == TESS_RUNNING) {
        session->read_kept = NULL;
    }
    return status == TESS_OK;
}

// `where` is NULL for the embedded runtime. Returns NULL after a failure.
static struct tsi_backend *
start_backend(const char *where, struct tess_session *session, struct tsi_error *error)
{
    const struct tess_session_options *options = &session->options;
    if (options->processor_count != 0 &&
        tsi_affinity_make(&session->processors, options->processors, options->processor_count,
                          error) != TESS_OK) {
        return NULL;
    }
    tsi_affinity_choose(&session->processors);
    struct tsi_backend *backend =
        where == NULL ? tsi_local_open(options, error) : tsi_remote_open(where, options, error);
    tsi_affinity_choose(NULL);
    return backend;
}

static void
open_backend(struct tess_session *session, const char *where)
{
    struct tsi_error error = {.status = TESS_OK};
    if (!is_set(where)) {
        where = getenv("TESSERA_SCHEDULER");
    }
    const bool is_embedded = !is_set(where) || strcmp(where, "embedded") == 0;
    if (tsi_kernel_check_processor(&error) == TESS_OK &&
        tsi_variables_apply(&session->options, is_embedded, &error) == TESS_OK) {
        session->backend = start_backend(is_embedded ? NULL : where, session, &error);
    }
    if (session->backend != NULL && !tsi_forked_watch(session)) {
        session->backend->close(session->backend);
        session->backend = NULL;
        tsi_error_set(&error, TESS_ENOMEM, "session: out of memory");
    }
    if (session->backend == NULL) {
        session->status = error.status;
        tsi_session_fail(session, error.status, error.text);
        return;
    }
    tsi_outputs_guard(session->backend);
    session->is_local = session->backend->is_local;
    session->forget = forget;
    session->forget_part = forget_part;
    session->read_kept = read_kept;
    session->cut_loops = tsi_compute_cut_loops;
}

tess_session *
tess_session_open_with(const char *where, const tess_session_options *options)
{
    struct tess_session *session = tsi_calloc(1, sizeof *session);
    if (session == NULL || !tsi_session_init(session, options)) {
        tsi_free(session);
        return &no_memory;
    }
    open_backend(session, where);
    return session;
}

tess_session *
tess_session_open(const char *where)
{
    return tess_session_open_with(where, NULL);
}

void
tess_session_close(tess_session *session)
{
    // One that this process found when it was forked is its parent's.
    if (session == NULL || session == &no_memory || session->status == TESS_ECLOSED) {
        return;
    }
    if (session->caller != NULL) {
        tsi_caller_close(session->caller);
    }
    if (session->backend != NULL) {
        tsi_forked_unwatch(session);
        session->backend->close(session->backend);
        session->backend = NULL;
        session->forget = NULL;
        session->forget_part = NULL;
        session->status = TESS_ECLOSED;
    }
    tsi_future_orphan_all(session);
    tsi_prepared_free_all(session);
    tsi_session_fini(session);
    tsi_free(session);
}
