// SPDX-License-Identifier: Apache-2.0
//
// All of this happens on the session's thread. On a cluster, the chunks of cuts survive their
// workers in the same way as persisted ones (checkpoint.h).

#include "engine/runtime/cut_job.h"

#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/runtime/checkpoint.h"
#include "engine/runtime/compute.h"

bool
tsi_cut_job_hold(struct tsi_cut_job *job, struct tess_array *x)
{
    if (!tsi_vec_push(&job->held, x)) {
        return false;
    }
    tsi_owner_hold(x);
    return true;
}

// The nodes of a session that is closed, or belongs to a parent process, are left alone.
void
tsi_cut_job_free(struct tsi_cut_job *job)
{
    if (job == NULL) {
        return;
    }
    struct tess_array *nodes = NULL;
    struct tess_array **gone = job->session->status == TESS_OK ? &nodes : NULL;
    for (size_t i = 0; job->sources != NULL && i < job->cuts.count; i++) {
        tsi_cut_sources_fini(&job->sources[i], gone);
    }
    tsi_history_unref(job->history, gone);
    for (size_t i = 0; i < job->held.count; i++) {
        tsi_owner_drop(job->held.items[i], true, gone);
    }
    if (gone != NULL) {
        tsi_owner_free_gone(job->session, nodes);
    }
    tsi_free(job->sources);
    tsi_vec_fini(&job->cuts);
    tsi_vec_fini(&job->keeps);
    tsi_vec_fini(&job->held);
    tsi_free(job);
}

void
tsi_cut_job_attach(struct tsi_cut_job *job, struct tess_future *future)
{
    for (size_t i = 0; i < job->keeps.count; i++) {
        job->keeps.items[i].base = future->plan.program->ops[job->keeps.items[i].op].task_base;
    }
    job->future = future;
    job->next = job->session->cuts.jobs;
    job->session->cuts.jobs = job;
    future->cut_job = job;
}

void
tsi_cut_job_start(struct tess_future *future)
{
    struct tsi_cut_job *job = future->cut_job;
    if (job == NULL || job->keeps.count == 0 || job->session->backend->room == NULL) {
        tsi_compute_start(future);
        return;
    }
    (void)tsi_checkpoint_inputs(future, false, &job->lineage);
    tsi_checkpoint_plan_snapshots(future);
    tsi_compute_start(future);
    job->is_void = !tsi_checkpoint_take_snapshots(future);
}

// Without memory, the arrays stay as they are.
void
tsi_cut_job_commit(struct tsi_cut_job *job)
{
    struct tess_session *session = job->session;
    if (!tsi_vec_reserve(&session->cuts.retired, job->cuts.count * TSI_NODE_OPERANDS_MAX)) {
        return;
    }
    for (size_t i = 0; i < job->cuts.count; i++) {
        tsi_cut_become(job->cuts.items[i], job->history, (int)i, &job->sources[i]);
    }
    job->cuts.count = 0;
}

static bool
is_adopted(const struct tsi_cut_job *job, uint32_t base)
{
    bool is = false;
    for (size_t i = 0; i < job->keeps.count && !is; i++) {
        const struct tess_array *x = job->keeps.items[i].array;
        is = x->is_cached && x->kept_job == job->future->job && x->kept_base == base;
    }
    return is;
}

// A cut may have got chunks from another compute in the meantime.
static void
adopt(const struct tsi_cut_job *job)
{
    struct tess_session *session = job->session;
    const uint64_t number = job->future->job;
    struct tess_array *first = NULL;
    for (size_t i = 0; i < job->keeps.count && !job->is_void; i++) {
        const struct tsi_cut_keep *keep = &job->keeps.items[i];
        if (tsi_cut_is(keep->array) && !keep->array->is_cached) {
            tsi_owner_cache(keep->array, number, keep->base, first);
            keep->array->cut.digest = keep->digest;
            keep->array->lineage = job->lineage;
            first = keep->array;
        }
    }
    for (size_t i = 0; i < job->keeps.count && first != NULL; i++) {
        if (!is_adopted(job, job->keeps.items[i].base)) {
            session->forget_part(session, number, job->keeps.items[i].base);
        }
    }
    if (first == NULL) {
        session->forget(session, number);
    } else if (job->history != NULL && !job->history->is_complete) {
        struct tess_array *gone = NULL;
        tsi_history_drop_record(job->history, &gone);
        tsi_owner_free_gone(session, gone);
    }
}

// The cluster could not restore some chunk, so the next compute starts from the histories.
static void
give_up_inputs(const struct tsi_cut_job *job)
{
    for (size_t i = 0; i < job->held.count; i++) {
        struct tess_array *x = job->held.items[i];
        if (x->is_cached && (x->cut.history == NULL || x->cut.history->is_complete)) {
            tsi_owner_release(x);
        }
    }
}

static tess_status
status_of(struct tess_future *future)
{
    pthread_mutex_lock(&future->lock);
    const tess_status status = future->status;
    pthread_mutex_unlock(&future->lock);
    return status;
}

void
tsi_cut_job_end(struct tess_future *future)
{
    struct tsi_cut_job *job = future->cut_job;
    if (job == NULL) {
        return;
    }
    struct tess_session *session = job->session;
    struct tsi_cut_job **link = &session->cuts.jobs;
    while (*link != job) {
        link = &(*link)->next;
    }
    *link = job->next;
    future->cut_job = NULL;
    const tess_status status = session->status == TESS_OK ? status_of(future) : TESS_ECLOSED;
    if (status == TESS_OK && !job->is_void) {
        tsi_cut_job_commit(job);
    }
    if (status == TESS_OK && job->keeps.count > 0) {
        adopt(job);
    } else if (status == TESS_ELOST) {
        give_up_inputs(job);
    }
    const bool has_targets = future->target_count > 0;
    tsi_cut_job_free(job);
    if (status == TESS_OK && has_targets && session->builder == NULL) {
        tsi_cut_free_retired(session);
    }
}

// Freeing a job may run the program's callbacks, so the list is searched anew each time.
void
tsi_cut_job_settle_all(struct tess_session *session)
{
    for (struct tsi_cut_job *job = session->cuts.jobs; job != NULL;) {
        if (job->future->ended) {
            tsi_cut_job_end(job->future);
            job = session->cuts.jobs;
        } else {
            tsi_cut_job_commit(job);
            job = job->next;
        }
    }
}
