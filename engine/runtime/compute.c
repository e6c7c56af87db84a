// SPDX-License-Identifier: Apache-2.0
//
// The public calls that run expressions. Each is: check the arguments, plan, give the plan to the
// session's backend, wait.

#include "tessera/compute.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/file_name.h"
#include "engine/base/memory.h"
#include "engine/base/origin.h"
#include "engine/base/site.h"
#include "engine/base/text.h"
#include "engine/graph/dtypes/half.h"
#include "engine/graph/loops/history.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/planning.h"
#include "engine/runtime/retries.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/computes.h"
#include "engine/storage/npy/npy_draft.h"
#include "engine/storage/npy/npy_pairs.h"
#include "tessera/filling.h"
#include "tessera/selection.h"

#define GATHER_PART 16
#define WHOLE_PART 4

// Between hosts a copy costs less than the bytes that a task would fetch and not use, from here on.
#define WHOLE_APART_BYTES ((uint64_t)16 << 20)

// A future that failed before it started, for when there is no memory for one; its functions know
// it.
static struct tess_future no_memory = {
    .refs = 1u << 30,
    .event_fd = -1,
    .lock = PTHREAD_MUTEX_INITIALIZER,
    .ended_cond = PTHREAD_COND_INITIALIZER,
    .ended = true,
    .status = TESS_ENOMEM,
    .reported = true,
};

tess_status
tsi_compute_fail(struct tess_session *session, tess_status status, const char *call,
                 const char *text)
{
    char whole[TSI_ERROR_TEXT_MAX];
    const char *site = tsi_site_now();
    snprintf(whole, sizeof whole, site != NULL ? "%s: %s (at %s)" : "%s: %s", call, text, site);
    if (session != NULL) {
        tsi_session_fail(session, status, whole);
    }
    return status;
}

tess_status
tsi_compute_check(const char *call, struct tess_array *x)
{
    if (x == NULL || !tsi_session_claim(x->session)) {
        return TESS_EINVAL;
    }
    if (x->status != TESS_OK) {
        return x->session == NULL ? x->status : tsi_session_fail(x->session, x->status, x->error);
    }
    if (x->session->status != TESS_OK) {
        return tsi_compute_fail(x->session, x->session->status, call, "the session cannot be used");
    }
    return (tess_settle)(x);
}

tess_status
tsi_compute_check_all(const char *call, struct tess_array *const *arrays, int count)
{
    if (arrays == NULL || count <= 0) {
        return TESS_EINVAL;
    }
    for (int i = 0; i < count; i++) {
        const tess_status status = tsi_compute_check(call, arrays[i]);
        if (status != TESS_OK) {
            return status;
        }
        if (arrays[i]->session != arrays[0]->session) {
            return tsi_compute_fail(arrays[0]->session, TESS_ESESSION, call,
                                    "arrays of different sessions");
        }
    }
    return TESS_OK;
}

static tess_status
check_output(const char *call, const struct tess_array *x, const void *out, size_t bytes)
{
    char text[256];
    const size_t needed = tess_array_bytes(x);
    if (bytes < needed) {
        char shape[TSI_SHAPE_TEXT_MAX];
        const tess_shape size = tess_array_shape(x);
        snprintf(text, sizeof text,
                 "%s of shape %.100s and dtype %s needs %zu bytes, the buffer has %zu", x->name,
                 tsi_text_shape(shape, size.ndim, size.size), tess_dtype_name(x->dtype), needed,
                 bytes);
        return tsi_compute_fail(x->session, TESS_EBUFFER, call, text);
    }
    return out == NULL && needed > 0
               ? tsi_compute_fail(x->session, TESS_EINVAL, call, "the buffer is NULL")
               : TESS_OK;
}

void
tsi_compute_note_crew(struct tess_session *session, struct tsi_estimate_crew crew)
{
    const uint64_t memory = crew.memory_bytes;
    const uint64_t part = memory / GATHER_PART;
    session->gather_bytes = part < session->gather_bytes_max ? part : session->gather_bytes_max;
    session->threads = crew.threads;
    session->task_bytes_max = memory - memory / WHOLE_PART;
    if (memory == 0) { // of workers that are not there yet
        session->whole_bytes = session->whole_bytes_max;
        return;
    }
    const uint64_t whole = memory / WHOLE_PART;
    session->fetched_bytes = crew.is_apart ? WHOLE_APART_BYTES : UINT64_MAX;
    session->whole_bytes = whole < session->whole_bytes_max ? whole : session->whole_bytes_max;
}

// Gives `future` the plan and the job of cuts. Without targets, it may get neither.
static tess_status
plan_and_hold(struct tess_future *future, enum tsi_purpose purpose,
              const struct tsi_plan_target *targets, struct tsi_error *error)
{
    struct tsi_planning planning = {future->session, purpose, .error = error};
    tess_status status = tsi_planning_run(&planning, targets, future->target_count);
    if (status == TESS_OK && planning.plan.program != NULL) {
        tsi_retries_assign(future->session, planning.plan.program);
    }
    if (status == TESS_OK) {
        future->plan = planning.plan;
        planning.plan = (struct tsi_plan){0};
        status = tsi_future_hold(future) ? TESS_OK : tsi_planning_nomem(&planning);
    }
    if (status == TESS_OK && planning.job != NULL) {
        tsi_cut_job_attach(planning.job, future);
        planning.job = NULL;
    }
    tsi_planning_fini(&planning);
    return status;
}

static thread_local enum { DRY_RUN_OFF, DRY_RUN_ON, DRY_RUN_REFUSED } dry_run;

void
tess_dry_run_begin(void)
{
    dry_run = DRY_RUN_ON;
}

bool
tess_dry_run_end(void)
{
    const bool has_refused = dry_run == DRY_RUN_REFUSED;
    dry_run = DRY_RUN_OFF;
    return has_refused;
}

bool
tsi_compute_is_dry(void)
{
    return dry_run != DRY_RUN_OFF;
}

tess_status
tsi_compute_plan(const char *call, enum tsi_purpose purpose, const struct tsi_plan_target *targets,
                 int count, struct tess_future **future)
{
    struct tess_session *session = targets[0].array->session;
    if (dry_run != DRY_RUN_OFF) {
        dry_run = DRY_RUN_REFUSED;
        return tsi_compute_fail(session, TESS_ECANCELLED, call, "a dry run cannot compute");
    }
    struct tess_future *fresh = tsi_future_new(session, count);
    struct tsi_error error = {.status = TESS_OK};
    if (fresh == NULL) {
        return tsi_compute_fail(session, TESS_ENOMEM, call, "out of memory");
    }
    const tess_status status = plan_and_hold(fresh, purpose, targets, &error);
    if (status != TESS_OK) {
        tsi_future_drop(fresh);
        return tsi_compute_fail(session, status, call, error.text);
    }
    fresh->progress.tasks_total = fresh->plan.program->task_count;
    *future = fresh;
    return TESS_OK;
}

void
tsi_compute_start(struct tess_future *future)
{
    tsi_computes_add();
    future->backend = future->session->backend;
    future->backend->submit(future->backend, tsi_future_ref(future));
}

void
tsi_compute_start_into(struct tess_future *future, const struct tsi_future_output *outputs,
                       bool is_awaited)
{
    for (int i = 0; i < future->target_count && outputs != NULL; i++) {
        future->outputs[i] = outputs[i];
    }
    tsi_future_link_targets(future);
    future->is_awaited = is_awaited && future->session->options.on_progress == NULL;
    tsi_cut_job_start(future);
}

// Plans and starts. `*future` is set if the result is TESS_OK.
static tess_status
start(const char *call, const struct tsi_plan_target *targets, int count,
      const struct tsi_future_output *outputs, bool is_awaited, struct tess_future **future)
{
    const tess_status status = tsi_compute_plan(call, TSI_PURPOSE_COMPUTE, targets, count, future);
    if (status == TESS_OK) {
        TSI_CHECK(*future != NULL);
        tsi_compute_start_into(*future, outputs, is_awaited);
    }
    return status;
}

tess_status
tsi_compute_cut_loops(struct tess_session *session)
{
    struct tess_future *future = dry_run == DRY_RUN_OFF ? tsi_future_new(session, 0) : NULL;
    struct tsi_error error = {.status = TESS_OK};
    if (future == NULL) {
        return TESS_OK; // the next operation tries again
    }
    session->iterations.listed_operations = session->iterations.postponed_count = 0;
    tess_status status = plan_and_hold(future, TSI_PURPOSE_COMPUTE, NULL, &error);
    if (status == TESS_OK && future->plan.program != NULL) {
        future->reported = true;
        tsi_cut_job_start(future);
        status = tsi_future_finish(future, -1);
    }
    if (future->cut_job != NULL && future->cut_job->history->is_complete) {
        tsi_cut_job_commit(future->cut_job);
    }
    tsi_future_drop(future);
    return status;
}

static tess_status
finish(struct tess_future *future)
{
    const tess_status status = tsi_future_finish(future, -1);
    tsi_future_drop(future);
    return status;
}

struct tess_array *
tsi_compute_without_last_rechunk(struct tess_array *x)
{
    if (x->kind != TSI_NODE_VIEW || x->kept || !x->session->is_local) {
        return x;
    }
    struct tess_array *made = x->operand[0];
    bool is_same = made->kind == TSI_NODE_CALL && made->grid.ndim == x->grid.ndim &&
                   made->premises == x->premises;
    for (int a = 0; a < x->grid.ndim && is_same; a++) {
        is_same = x->view.axis[a] == a && x->view.offset[a] == 0 && x->view.stride[a] == 1 &&
                  x->grid.axis[a].size == made->grid.axis[a].size;
    }
    return is_same ? made : x;
}

static tess_status
start_compute(const char *call, struct tess_array *const *arrays, void *const *outs,
              const size_t *bytes, tess_sink *const *sinks, int count, bool is_awaited,
              struct tess_future **future)
{
    tess_status status = tsi_compute_check_all(call, arrays, count);
    if (status != TESS_OK) {
        return status;
    }
    struct tess_session *session = arrays[0]->session;
    if (outs == NULL || bytes == NULL) {
        return tsi_compute_fail(session, TESS_EINVAL, call, "the list of buffers is NULL");
    }
    struct tsi_plan_target *targets = tsi_calloc((size_t)count, sizeof *targets);
    struct tsi_future_output *outputs = tsi_calloc((size_t)count, sizeof *outputs);
    if (targets == NULL || outputs == NULL) {
        tsi_free(targets);
        tsi_free(outputs);
        return tsi_compute_fail(session, TESS_ENOMEM, call, "out of memory");
    }
    for (int i = 0; i < count && status == TESS_OK; i++) {
        outputs[i] =
            (struct tsi_future_output){outs[i], bytes[i], .sink = sinks != NULL ? sinks[i] : NULL};
        targets[i] = (struct tsi_plan_target){
            .array =
                outputs[i].sink != NULL ? arrays[i] : tsi_compute_without_last_rechunk(arrays[i]),
            .mode = TSI_TARGET_DELIVER};
        if (outputs[i].sink == NULL || outs[i] != NULL) {
            status = check_output(call, arrays[i], outs[i], bytes[i]);
        }
    }
    if (status == TESS_OK) {
        status = start(call, targets, count, outputs, is_awaited, future);
    }
    tsi_free(targets);
    tsi_free(outputs);
    return status;
}

tess_status(tess_compute_many)(tess_array *const *arrays, void *const *outs, const size_t *bytes,
                               int count)
{
    struct tess_future *future = NULL;
    const tess_status status =
        start_compute("compute", arrays, outs, bytes, NULL, count, true, &future);
    if (status != TESS_OK) {
        return status;
    }
    tsi_compute_doubt_buffers(arrays, bytes, count);
    return finish(future);
}

tess_status(tess_compute)(tess_array *x, void *out, size_t out_bytes)
{
    struct tess_future *future = NULL;
    const tess_status status =
        start_compute("compute", &x, &out, &out_bytes, NULL, 1, true, &future);
    return status != TESS_OK ? status : finish(future);
}

tess_future *(tess_submit)(tess_array *const *arrays, void *const *outs, const size_t *bytes,
                           int count)
{
    return (tess_submit_into)(arrays, outs, bytes, NULL, count);
}

tess_future *(tess_submit_into)(tess_array *const *arrays, void *const *outs, const size_t *bytes,
                                tess_sink *const *sinks, int count)
{
    struct tess_future *future = NULL;
    const tess_status status =
        start_compute("submit", arrays, outs, bytes, sinks, count, false, &future);
    if (status == TESS_OK) {
        tsi_compute_doubt_buffers(arrays, bytes, count);
        return future;
    }
    struct tess_session *session =
        arrays != NULL && count > 0 && arrays[0] != NULL ? arrays[0]->session : NULL;
    session = tsi_session_claim(session) ? session : NULL;
    future = tsi_future_new(session, 0);
    if (future == NULL) {
        return &no_memory;
    }
    tsi_future_end(future, status, session != NULL ? session->error : "submit: no arrays");
    future->reported = true;
    return future;
}

// The absolute form of `path`, whose directory must exist.
static bool
absolute_path(const char *path, char out[TSI_PATH_MAX])
{
    char typed[TSI_PATH_MAX];
    char directory[TSI_PATH_MAX];
    if (path[0] == '\0' || path[strlen(path) - 1] == '/') {
        errno = EISDIR;
        return false;
    }
    if (!tsi_file_name_absolute(path, typed)) {
        return false;
    }
    char *slash = strrchr(typed, '/');
    *slash = '\0';
    if (!tsi_origin_resolve(slash > typed ? typed : "/", directory)) {
        return false;
    }
    errno = ENAMETOOLONG;
    return snprintf(out, TSI_PATH_MAX, "%s/%s", directory[1] != '\0' ? directory : "", slash + 1) <
           TSI_PATH_MAX;
}

// A program that was compiled before there was such a field does not have it.
static bool
is_quick(const tess_save_options *options)
{
    const size_t end = offsetof(tess_save_options, quick) + sizeof(int);
    return options != NULL && options->struct_bytes >= end && options->quick != 0;
}

// `subject` names the file in messages if the tasks do not know it.
static tess_status
write_npy(tess_array *x, const char *path, const char *temporary, const char *subject)
{
    struct tess_future *future = NULL;
    const struct tsi_plan_target target = {
        .array = x, .mode = TSI_TARGET_RUN, .path = path, .temporary = temporary};
    const tess_status status = start("save_npy", &target, 1, NULL, false, &future);
    if (status != TESS_OK) {
        return status;
    }
    future->subject = subject;
    return finish(future);
}

// The last task gives the file its name.
static tess_status
save_here(tess_array *x, const char *path, const char *temporary)
{
    const tess_status status = write_npy(x, path, temporary, NULL);
    if (status != TESS_OK) {
        unlink(temporary);
    }
    return status;
}

// A task may run twice, or long after the compute has ended, so no task gives the file its name.
static tess_status
save_by_workers(tess_array *x, const char *path, bool is_quick)
{
    struct tsi_npy_draft draft;
    struct tsi_error error;
    const tess_array *stored = tsi_half_stored(x);
    const tess_shape shape = tsi_grid_shape(&stored->grid);
    tess_status status = tsi_npy_draft_make(&draft, path, is_quick, &error);
    if (status != TESS_OK) {
        tsi_compute_fail(x->session, status, "save_npy", error.text);
    }
    status = status == TESS_OK ? write_npy(x, "", draft.temporary, path) : status;
    if (status == TESS_OK &&
        (status = tsi_npy_draft_commit(&draft, path, stored->dtype, &shape, &error)) != TESS_OK) {
        tsi_compute_fail(x->session, status, "save_npy", error.text);
    }
    tsi_npy_draft_remove(&draft);
    return status;
}

tess_status(tess_save_npy_with)(tess_array *x, const char *path, const tess_save_options *options)
{
    char whole[PATH_MAX];
    char temporary[PATH_MAX + 64];
    char floats[PATH_MAX + 96];
    char text[TSI_ERROR_TEXT_MAX];
    const tess_status status = tsi_compute_check("save_npy", x);
    if (status != TESS_OK) {
        return status;
    }
    if (path == NULL) {
        return tsi_compute_fail(x->session, TESS_EINVAL, "save_npy", "the path is NULL");
    }
    if (x->dtype == TESS_BF16) {
        return tsi_compute_fail(x->session, TESS_EDTYPE, "save_npy",
                                "NPY has no bfloat16; float32 holds all its values");
    }
    if (!absolute_path(path, whole)) {
        snprintf(text, sizeof text, "%.700s: %s", path, strerror(errno));
        return tsi_compute_fail(x->session, TESS_EIO, "save_npy", text);
    }
    if (!tsi_file_name_is_free(AT_FDCWD, whole)) {
        snprintf(text, sizeof text, "cannot replace %.700s: it is not a regular file", path);
        return tsi_compute_fail(x->session, TESS_EIO, "save_npy", text);
    }
    struct tsi_error error = {.status = TESS_OK};
    if (tsi_permissions_check_file(AT_FDCWD, whole, &error) != TESS_OK) {
        return tsi_compute_fail(x->session, error.status, "save_npy", error.text);
    }
    snprintf(temporary, sizeof temporary, "%s.%ld-%llx%s", whole, (long)getpid(),
             (unsigned long long)tsi_clock_wall_ns(),
             is_quick(options) ? TSI_NPY_QUICK_END : ".part");
    // A file of pairs or of bits gets another header, and then the name.
    const bool is_disguised = tsi_half_stored(x) != x;
    snprintf(floats, sizeof floats, "%s.floats", temporary);
    const char *saved = is_disguised ? floats : whole;
    if (is_disguised && access(whole, F_OK) == 0) {
        (void)mknod(floats, S_IFREG | S_IRUSR | S_IWUSR, 0); // whose successor stays private
    }
    const tess_status ended = x->session->is_local ? save_here(x, saved, temporary)
                                                   : save_by_workers(x, saved, is_quick(options));
    if (ended != TESS_OK && is_disguised) {
        unlink(floats);
    }
    if (ended == TESS_OK && is_disguised && tsi_npy_join_pairs(floats, whole, &error) != TESS_OK) {
        return tsi_compute_fail(x->session, error.status, "save_npy", error.text);
    }
    return ended;
}

tess_status(tess_save_npy)(tess_array *x, const char *path)
{
    return (tess_save_npy_with)(x, path, NULL);
}
