// SPDX-License-Identifier: Apache-2.0
//
// Arrays that several programs have. When a value of the task queue names a job, that job becomes
// one of the *commons*: a client of the core that never leaves, and whose chunks all may read. Its
// former client, and each that attaches to it, is a *borrower*. It is released when neither a value
// nor a borrower has it.

#include "scheduler/daemon/loop.h"

static void
tell_core(struct tsi_loop *loop, enum tsi_sched_event_kind kind, uint32_t job)
{
    struct tsi_sched_event event = {.kind = kind, .peer = TSI_SCHED_COMMONS};
    event.job.job = job;
    tsi_loop_event(loop, &event);
}

void
tsi_shared_unlist(struct tsi_daemon_job *job)
{
    if (job->of_unused.le_prev != NULL) {
        LIST_REMOVE(job, of_unused);
        job->of_unused.le_prev = NULL;
    }
}

static void
note_unused(struct tsi_loop *loop, struct tsi_daemon_job *job)
{
    tsi_shared_unlist(job);
    LIST_INSERT_HEAD(&loop->tasks.unused, job, of_unused);
}

bool
tsi_shared_lend(struct tsi_daemon_job *job, uint32_t client)
{
    for (size_t i = 0; i < job->borrowers.count; i++) {
        if (job->borrowers.items[i] == client) {
            return true;
        }
    }
    return tsi_vec_push(&job->borrowers, client);
}

void
tsi_shared_return(struct tsi_loop *loop, struct tsi_daemon_job *job, uint32_t client)
{
    for (size_t i = 0; i < job->borrowers.count; i++) {
        if (job->borrowers.items[i] == client) {
            job->borrowers.items[i] = tsi_vec_pop(&job->borrowers);
            note_unused(loop, job);
        }
    }
}

static void
take_over(struct tsi_loop *loop, struct tsi_daemon_job *job)
{
    if (tsi_members_by_peer(loop, job->client) != NULL && !tsi_shared_lend(job, job->client)) {
        return;
    }
    if (!loop->tasks.has_commons) {
        loop->tasks.has_commons = true;
        tell_core(loop, TSI_SCHED_CLIENT_JOINED, TSI_JOB_NONE);
    }
    job->client = TSI_SCHED_COMMONS;
    job->is_shared = true;
    tell_core(loop, TSI_SCHED_JOB_CLAIMED, job->number);
}

void
tsi_shared_hold(void *context, uint64_t token, bool is_held)
{
    struct tsi_loop *loop = context;
    struct tsi_daemon_job *job = tsi_jobs_by_token(loop, token);
    if (job == NULL || job->pending) {
        return;
    }
    job->is_in_value = is_held;
    if (!is_held) {
        note_unused(loop, job);
    } else if (job->client != TSI_SCHED_COMMONS) {
        take_over(loop, job);
    }
}

// After a restart borrowers have the time of other clients to come back.
void
tsi_shared_sweep(struct tsi_loop *loop, uint64_t now)
{
    const bool may_come_back = now - loop->watch.start_ns < loop->options->client_lease_ns;
    struct tsi_daemon_job *next;
    for (struct tsi_daemon_job *job = LIST_FIRST(&loop->tasks.unused); job != NULL; job = next) {
        next = LIST_NEXT(job, of_unused);
        if (!job->is_shared || job->is_in_value || job->borrowers.count > 0) {
            tsi_shared_unlist(job);
        } else if (!may_come_back || job->number >= loop->tasks.first_new_job) {
            tsi_shared_unlist(job);
            job->is_shared = false;
            tell_core(loop, TSI_SCHED_JOB_RELEASED, job->number);
        }
    }
}
