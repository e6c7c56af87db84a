// SPDX-License-Identifier: Apache-2.0
//
// Jobs are submitted, cancelled and released, and their targets taken.
//
// A program that was submitted is the core's until JOB_DROPPED gives it back, whatever comes of it;
// so a job that is refused is one that ends at once.

#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_lineage.h"

// A place in the list of jobs, TSI_SLOT_NONE when memory is out.
static uint32_t
free_job_slot(struct tsi_sched *sched)
{
    for (; sched->jobs_taken < sched->jobs.count; sched->jobs_taken++) {
        if (sched->jobs.items[sched->jobs_taken] == NULL) {
            return sched->jobs_taken;
        }
    }
    const bool has_bit =
        sched->jobs.count / 64 < sched->active.count || tsi_vec_push(&sched->active, 0);
    if (!has_bit || !tsi_vec_push(&sched->jobs, NULL)) {
        return TSI_SLOT_NONE;
    }
    return (uint32_t)(sched->jobs.count - 1);
}

int
tsi_sched_job_kept_op(const struct tsi_sched_job *job, uint32_t base)
{
    if (base >= job->program->task_count) {
        return -1;
    }
    const int found = tsi_program_op_of(job->program, base);
    const struct tsi_sched_op *op = &job->ops[found];
    const bool is_kept = op->target_mode == TSI_TARGET_KEEP && tsi_sched_op_runs(op);
    return is_kept && op->base == base ? found : -1;
}

uint32_t
tsi_sched_job_server(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const struct tsi_sched_client *server =
        job->client == TSI_SCHED_COMMONS ? tsi_sched_peer_client(sched, job->server) : NULL;
    if (server != NULL && !server->left) {
        return job->server;
    }
    const struct tsi_sched_client *client = tsi_sched_peer_client(sched, job->client);
    return client != NULL && !client->left ? job->client : TSI_SCHED_COMMONS;
}

// A job that has just failed for a changed chunk, of which its client has not heard; or NULL.
static const struct tsi_sched_job *
find_changed(const struct tsi_sched *sched, uint64_t id)
{
    const uint64_t *slot = id <= UINT32_MAX ? tsi_map_get(&sched->job_slots, id) : NULL;
    return slot != NULL && sched->jobs.items[*slot]->has_changed ? sched->jobs.items[*slot] : NULL;
}

// Finds the job that made the chunks of a KEPT operation.
static void
join_kept(struct tsi_sched *sched, struct tsi_sched_job *job, int i)
{
    const struct tsi_chunk_op *op = &job->program->ops[i];
    struct tsi_sched_job *maker =
        op->kept.job <= UINT32_MAX ? tsi_sched_job_find(sched, (uint32_t)op->kept.job) : NULL;
    if (maker == NULL && job->restored && job->ended) {
        return; // what was made from it may be there all the same (sched_lineage.h)
    }
    const struct tsi_sched_job *changed = find_changed(sched, op->kept.job);
    if (changed != NULL) {
        tsi_sched_job_doom(sched, job, changed->status, "%s", changed->text);
        return;
    }
    if (maker == NULL || (maker->client != job->client && maker->client != TSI_SCHED_COMMONS) ||
        maker->released) {
        tsi_sched_job_doom(
            sched, job, TESS_EINVAL,
            "an input refers to job %llu, which has persisted nothing for this client",
            (unsigned long long)op->kept.job);
        return;
    }
    const int made = tsi_sched_job_kept_op(maker, op->kept.base);
    if (made < 0 || maker->ops[made].count != op->task_count || maker->ops[made].is_released) {
        tsi_sched_job_doom(sched, job, TESS_EINVAL,
                           "an input of %u chunks from task %u on is not what job %u has persisted",
                           op->task_count, op->kept.base, maker->id);
        return;
    }
    job->ops[i].kept_slot = maker->slot;
    job->ops[i].kept_op = (uint32_t)made;
    maker->ops[made].readers++;
    maker->refs++;
}

bool
tsi_sched_job_add(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t client,
                  uint32_t number)
{
    const uint32_t slot = free_job_slot(sched);
    const uint32_t id = number >= sched->next_job ? number : sched->next_job;
    sched->next_job = id + 1;
    if (slot == TSI_SLOT_NONE || !tsi_map_put(&sched->job_slots, id, slot)) {
        return false;
    }
    job->id = id;
    job->slot = slot;
    job->client = client;
    job->progress_ns = sched->now_ns;
    sched->jobs.items[slot] = job;
    tsi_sched_active_add(sched, job);
    sched->emit_due = true;
    sched->settle_due = true;
    sched->policy_due = true;
    for (int i = 0; i < job->program->op_count && !job->doomed; i++) {
        if (job->ops[i].work == TSI_WORK_KEPT && job->ops[i].count > 0) {
            join_kept(sched, job, i);
        }
    }
    return true;
}

void
tsi_sched_job_turn_down(struct tsi_sched *sched, uint32_t client, uint32_t job, uint64_t token,
                        const struct tsi_program *program)
{
    if (sched->refused_count == TSI_SCHED_REFUSED_MAX) {
        return; // the driver takes no actions out, so it cannot miss this one
    }
    sched->refused[sched->refused_count++] = (struct tsi_sched_refused){
        .client = client,
        .job = job,
        .token = token,
        .program = program,
        .steps_left = tsi_sched_peer_client(sched, client) != NULL ? 3 : 1,
    };
}

void
tsi_sched_on_job_submitted(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_client *client = tsi_sched_peer_client(sched, event->peer);
    struct tsi_sched_job *job =
        client == NULL || client->left ? NULL : tsi_sched_job_new(event->job_submitted.program);
    const uint32_t number = event->job_submitted.job;
    const uint32_t refused = number >= sched->next_job ? number : sched->next_job;
    if (job == NULL || !tsi_sched_job_add(sched, job, event->peer, number)) {
        if (job != NULL) {
            tsi_sched_job_free(job);
        }
        sched->next_job = refused + 1;
        tsi_sched_job_turn_down(sched, event->peer, refused, event->job_submitted.token,
                                event->job_submitted.program);
        return;
    }
    job->token = event->job_submitted.token;
    job->detached = event->job_submitted.detached;
    job->home = event->job_submitted.home;
    job->accept_due = true;
}

// The job of an event, if it is one of the client that the event is from.
static struct tsi_sched_job *
job_of_event(struct tsi_sched *sched, const struct tsi_sched_event *event, uint32_t id)
{
    struct tsi_sched_job *job = tsi_sched_job_find(sched, id);
    if (job == NULL || job->client != event->peer) {
        sched->stale_reports++;
        return NULL;
    }
    return job;
}

void
tsi_sched_on_job_cancelled(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_job *job = job_of_event(sched, event, event->job.job);
    if (job != NULL) {
        tsi_sched_job_doom(sched, job, TESS_ECANCELLED, "cancelled");
    }
}

void
tsi_sched_on_job_released(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_job *job = job_of_event(sched, event, event->job.job);
    if (job != NULL) {
        job->released = true;
        sched->settle_due = true;
        tsi_sched_lineage_note(sched, job);
    }
}

// After a restart a client amends its jobs before it claims any, so that nothing is computed that
// it has saved or released. It may serve what it has published, but not take it from others.
void
tsi_sched_on_job_amended(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    const struct tsi_amendment amendment = event->job_amended.amendment;
    struct tsi_sched_job *job = tsi_sched_job_find(sched, event->job_amended.job);
    const struct tsi_sched_client *sender = tsi_sched_peer_client(sched, event->peer);
    const bool serves = amendment.what == TSI_AMEND_SERVED || amendment.what == TSI_AMEND_SAVED;
    if (job == NULL || sender == NULL || sender->left || job->detached ||
        !(job->client == event->peer || job->away ||
          (job->client == TSI_SCHED_COMMONS && serves))) {
        sched->stale_reports++;
        return;
    }
    const int op = tsi_sched_job_kept_op(job, amendment.base);
    job->server = serves ? event->peer : job->server;
    if (amendment.what == TSI_AMEND_RELEASED_ALL) {
        job->released = true;
        sched->settle_due = true;
    } else if (amendment.what == TSI_AMEND_SAVED && op >= 0) {
        job->ops[op].is_saved = true;
    } else if (amendment.what == TSI_AMEND_RELEASED && op >= 0) {
        job->ops[op].is_released = true;
    }
    tsi_sched_lineage_note(sched, job);
}

void
tsi_sched_on_targets_taken(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_job *job = job_of_event(sched, event, event->targets_taken.job);
    for (size_t i = 0; job != NULL && i < event->targets_taken.count; i++) {
        const uint32_t task = event->targets_taken.tasks[i];
        const uint32_t op = task < job->program->task_count ? tsi_sched_job_op(job, task) : 0;
        if (job->restored && task < job->program->task_count &&
            !tsi_sched_job_is_opened(job, task)) {
            tsi_sched_job_note_taken(sched, job, task);
            sched->settle_due = true;
            continue;
        }
        if (task >= job->program->task_count || job->ops[op].target_mode != TSI_TARGET_DELIVER ||
            !tsi_sched_job_is_opened(job, task) || tsi_sched_job_is_satisfied(job, task)) {
            sched->stale_reports++;
            continue;
        }
        tsi_sched_target_satisfied(sched, job, op, task);
    }
}
