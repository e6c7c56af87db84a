// SPDX-License-Identifier: Apache-2.0
//
// What is lost, and what follows.
//
// A lost chunk goes back to RELEASED with its claims on its inputs. Its users that wait or are
// ready wait for it again, and only if there are such users, or it is a target, is it demanded
// again: so nothing is made again but ancestors of lost chunks, and only those that somebody needs.
// Users that a worker already has are left alone: they may have fetched it, and if not, they say
// so.
//
// What is made again goes through activation and admission as everything else, with the rank of the
// first that needs it.

#include "engine/base/check.h"
#include "engine/base/planted.h"
#include "scheduler/core/sched_lineage.h"
#include "scheduler/core/sched_state.h"
#include "scheduler/core/sched_trouble.h"

// How often a chunk may be given up by its holder.
enum { DROPS_MAX = 100 };

void
tsi_sched_lost_attempt(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t attempt,
                       enum tsi_task_state to)
{
    const struct tsi_sched_attempt gone = worker->attempts.items[attempt];
    struct tsi_sched_job *job = sched->jobs.items[gone.job_slot];
    const uint32_t op = tsi_sched_job_op(job, gone.task);
    tsi_sched_worker_remove_attempt(worker, attempt);
    tsi_sched_wake(sched, worker->slot);
    sched->drain_due = sched->drain_due || gone.is_superseded;
    if (!gone.is_superseded) {
        sched->tasks_assigned--;
        tsi_sched_job_move(job, op, gone.task, to);
    }
}

// The users of a chunk that is not there any more wait for it. Gives the lowest rank of those that
// do; false if there are none.
static bool
make_users_wait(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task,
                uint32_t *rank)
{
    bool any = false;
    struct tsi_sched_walk walk;
    uint32_t user = 0;
    tsi_sched_walk_users(&walk, job, op, task);
    while (tsi_sched_walk_next_user(&walk, &user)) {
        struct tsi_sched_task *record = &job->tasks[user];
        const enum tsi_task_state state = tsi_sched_task_state(record);
        if (state == TSI_TASK_QUEUED && !TSI_PLANTED(forgotten_users)) {
            tsi_sched_job_move(job, walk.op, user, TSI_TASK_WAITING);
            sched->queued--;
        } else if (state != TSI_TASK_WAITING) {
            continue;
        }
        tsi_sched_task_set_count(record, tsi_sched_task_count(record) + 1);
        if (!any || tsi_sched_rank_before(record->where, *rank)) {
            *rank = record->where;
        }
        any = true;
    }
    return any;
}

static void lose(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task);

// Other jobs have a chunk no more that stands for a kept one of `job`.
static void
lose_aliases(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    for (size_t i = 0; i < sched->jobs.count && job->refs > 0; i++) {
        struct tsi_sched_job *user = sched->jobs.items[i];
        if (user == NULL || user->dropping) {
            continue;
        }
        const tsi_key key = tsi_key_of(job->id, task);
        const struct tsi_alias *alias = NULL;
        for (uint32_t left = tsi_readers_aliases(&user->readers, key, &alias); left > 0;
             left--, alias++) {
            const struct tsi_sched_op *info = &user->ops[alias->op];
            const uint32_t own = info->base + (uint32_t)(key - alias->first);
            if (info->kept_slot == job->slot && tsi_sched_task_is_there(&user->tasks[own])) {
                lose(sched, user, alias->op, own);
            }
        }
    }
}

// A chunk of any kind is there no more.
static void
lose(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    const bool wanted =
        job->ops[op].target_mode != TSI_SCHED_NO_TARGET && !tsi_sched_job_is_satisfied(job, task);
    job->disturbed = true;
    sched->policy_due = true;
    if (job->ended) {
        tsi_sched_replay_note(sched, job);
    }
    tsi_sched_job_move(job, op, task, TSI_TASK_RELEASED);
    if (tsi_sched_op_runs(&job->ops[op])) {
        job->tasks_done--;
        sched->chunks_lost++;
    }
    if (!TSI_PLANTED(early_free)) {
        tsi_sched_hold_restore_inputs(job, op, task);
    }
    if (job->ops[op].target_mode == TSI_TARGET_KEEP && wanted) {
        job->targets_done--;
    }
    uint32_t rank = job->next_rank;
    const bool waited_for = make_users_wait(sched, job, op, task, &rank);
    if (job->ops[op].target_mode == TSI_TARGET_KEEP) {
        lose_aliases(sched, job, task);
    }
    if (waited_for || wanted) {
        tsi_sched_activate_demand(sched, job, task, rank, true);
    }
}

void
tsi_sched_lost_chunk(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    lose(sched, job, tsi_sched_job_op(job, task), task);
}

// Takes the worker from the holders of one chunk.
static void
forget_holder(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task, uint32_t slot)
{
    struct tsi_sched_task *record = &job->tasks[task];
    if (!tsi_sched_task_is_there(record) || !tsi_sched_chunk_is_at(sched, record, slot)) {
        return;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    const struct tsi_sched_chunk chunk = {job, op, task, record};
    tsi_sched_chunk_remove(sched, &chunk, slot);
    uint32_t bytes = 0;
    if (tsi_sched_chunk_holder(sched, record, 0) == TSI_SLOT_NONE &&
        job->ops[op].work != TSI_WORK_FOREIGN &&
        tsi_sched_chunk_data(sched, record, &bytes) == NULL) {
        lose(sched, job, op, task);
    }
}

void
tsi_sched_lost_holder(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                      struct tsi_sched_worker *holder)
{
    tsi_sched_chunk_tell_free(sched, holder->slot, tsi_key_of(job->id, task));
    forget_holder(sched, job, task, holder->slot);
}

// The worker gave a chunk up that the books have there. Whoever makes it again may have to give it
// up again, so that is counted, and ends.
static void
count_drop(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
           const struct tsi_sched_worker *worker)
{
    const struct tsi_sched_task *record = &job->tasks[task];
    if (!tsi_sched_task_is_there(record) || !tsi_sched_chunk_is_at(sched, record, worker->slot)) {
        return;
    }
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, task);
    trouble.drops++;
    if (!tsi_sched_trouble_put(job, task, trouble)) {
        tsi_sched_job_doom_memory(sched, job);
    } else if (trouble.drops > DROPS_MAX) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_EMEMLIMIT,
                           "%s: its chunk was lost %u times, by workers that had no memory for it",
                           place, (unsigned)trouble.drops);
    }
}

void
tsi_sched_on_dropped(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    const struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    for (size_t i = 0; i < event->dropped.count; i++) {
        const tsi_key key = event->dropped.keys[i];
        struct tsi_sched_job *job = tsi_sched_job_find(sched, tsi_key_job(key));
        if (worker == NULL || job == NULL || job->dropping ||
            tsi_key_task(key) >= job->program->task_count ||
            job->ops[tsi_sched_job_op(job, tsi_key_task(key))].work == TSI_WORK_KEPT) {
            sched->stale_reports++;
            continue;
        }
        count_drop(sched, job, tsi_key_task(key), worker);
        forget_holder(sched, job, tsi_key_task(key), worker->slot);
    }
}

// Takes the worker from the holders of all chunks.
static void
forget_chunks(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t slot)
{
    const uint32_t count = job->program->task_count;
    for (uint32_t block = 0; (uint64_t)block * TSI_SCHED_BLOCK < count; block++) {
        const uint32_t first = block * TSI_SCHED_BLOCK;
        for (uint32_t i = 0; i < TSI_SCHED_BLOCK && i < count - first; i++) {
            if (job->active[block] == 0) {
                break;
            }
            forget_holder(sched, job, first + i, slot);
        }
    }
}

// Its tasks are demanded again.
static void
requeue_attempts(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    while (worker->attempt_last != TSI_ATTEMPT_NONE) {
        const struct tsi_sched_attempt attempt = worker->attempts.items[worker->attempt_last];
        struct tsi_sched_job *job = sched->jobs.items[attempt.job_slot];
        tsi_sched_lost_attempt(sched, worker, worker->attempt_last, TSI_TASK_RELEASED);
        if (!attempt.is_superseded) {
            tsi_sched_activate_demand(sched, job, attempt.task, attempt.rank, true);
            sched->attempts_lost++;
        }
    }
}

void
tsi_sched_lost_worker(struct tsi_sched *sched, struct tsi_sched_worker *worker, const char *text,
                      struct tsi_suspects suspects)
{
    const uint64_t chunks_before = sched->chunks_lost;
    const uint64_t attempts_before = sched->attempts_lost;
    tsi_sched_peak_of_worker(sched, worker);
    tsi_sched_ready_disown(sched, worker);
    if (text != NULL) {
        tsi_sched_blame(sched, worker, text, suspects);
    }
    requeue_attempts(sched, worker);
    for (size_t i = 0; i < sched->jobs.count; i++) {
        if (sched->jobs.items[i] != NULL && !sched->jobs.items[i]->dropping) {
            forget_chunks(sched, sched->jobs.items[i], worker->slot);
        }
    }
    if (text != NULL) {
        const uint64_t at = sched->workers_lost % TSI_SCHED_LOSSES_MAX;
        sched->loss_ns = sched->now_ns;
        sched->losses[at].peer = worker->peer;
        sched->losses[at].chunks = sched->chunks_lost - chunks_before;
        sched->losses[at].attempts = sched->attempts_lost - attempts_before;
    }
    tsi_sched_drain_forget(sched, worker->peer);
    TSI_CHECK(worker->held_bytes == 0 && worker->reserved_bytes == 0);
    tsi_sched_peer_remove_worker(sched, worker);
    tsi_sched_peer_sum(sched);
    tsi_sched_health_review(sched);
    sched->policy_due = true;
    sched->drain_due = true;
    sched->emit_due = true;
}
