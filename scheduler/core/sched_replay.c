// SPDX-License-Identifier: Apache-2.0
//
// Making kept chunks again from their lineage (sched_lineage.h).
//
// First all resting chunks that a loss needs are found, from the newest job down. Then the woken
// jobs of a client run one at a time, oldest first, and each rests again when its readers are done.
// So the replay of a loop takes the memory that the loop took, not that of all its steps.
//
// A program that reads files or calls a user's function may give other elements the second time.
// The checksums of its kept chunks are compared, so that an array never changes once its job has
// ended.

#include <stdio.h>

#include "engine/base/planted.h"
#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_lineage.h"

void
tsi_sched_replay_note(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    tsi_sched_active_add(sched, job);
    job->wake_due = true;
    sched->wake_due = true;
    sched->lineage_due = true;
    sched->policy_due = true;
}

// Gives a resting target its claim back.
static void
wake_chunk(struct tsi_sched *sched, const struct tsi_sched_chunk *chunk)
{
    struct tsi_sched_job *job = chunk->job;
    if (!tsi_sched_job_is_satisfied(job, chunk->task)) {
        return;
    }
    tsi_sched_bits_clear(job->satisfied, chunk->task);
    job->targets_done -= tsi_sched_task_is_there(chunk->record) ? 0 : 1;
    job->ops[chunk->op].rests = false;
    job->disturbed = true;
    job->is_replayed = true;
    sched->is_replaying = true;
    tsi_sched_replay_note(sched, job);
    tsi_sched_lineage_note(sched, job);
    if (tsi_sched_task_state(chunk->record) == TSI_TASK_RELEASED) {
        tsi_sched_activate_demand(sched, job, chunk->task, 0, false);
    } else {
        chunk->record->users_left++;
    }
}

bool
tsi_sched_replay_input(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                       uint32_t task)
{
    if (job->ops[op].kept_slot == TSI_SLOT_NONE) {
        tsi_sched_job_doom(sched, job, TESS_ELOST,
                           "a chunk was lost, and the array that it was made from, persisted by "
                           "job %llu, was released or has changed",
                           (unsigned long long)job->program->ops[op].kept.job);
        return false;
    }
    const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, op, task);
    wake_chunk(sched, &chunk);
    return true;
}

static bool
reads_released(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    for (int i = 0; i < job->program->op_count; i++) {
        const struct tsi_sched_op *op = &job->ops[i];
        const struct tsi_sched_job *maker =
            op->kept_slot != TSI_SLOT_NONE ? sched->jobs.items[op->kept_slot] : NULL;
        if (maker != NULL && (maker->released || maker->ops[op->kept_op].is_released)) {
            return true;
        }
    }
    return false;
}

// Of the tasks of `op` that are `needed` or missing targets, wakes what they stand for, or notes
// their inputs as needed.
static void
wake_op(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op, uint64_t *needed)
{
    const struct tsi_sched_op *info = &job->ops[op];
    const bool is_target = info->target_mode != TSI_SCHED_NO_TARGET;
    for (uint32_t task = info->base; task - info->base < info->count; task++) {
        const bool is_needed = (needed[task / 64] >> task % 64 & 1) != 0 ||
                               (is_target && !tsi_sched_job_is_satisfied(job, task));
        if (!is_needed || tsi_sched_task_is_there(&job->tasks[task])) {
            continue;
        }
        if (info->kept_slot != TSI_SLOT_NONE) {
            (void)tsi_sched_replay_input(sched, job, op, task);
        }
        struct tsi_sched_walk walk;
        uint32_t dep = 0;
        tsi_sched_walk_deps(&walk, job, op, task);
        while (tsi_sched_walk_next_dep(&walk, &dep)) {
            tsi_sched_bits_set(needed, dep);
        }
    }
}

// Without memory for this, inputs are woken one by one as they are visited.
static void
wake_inputs(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    uint64_t *needed = tsi_calloc((size_t)job->program->task_count / 64 + 1, sizeof *needed);
    for (int op = job->program->op_count; needed != NULL && op-- > 0;) {
        if (!job->ops[op].is_saved) {
            wake_op(sched, job, (uint32_t)op, needed);
        }
    }
    tsi_free(needed);
}

static struct tsi_sched_job *
newest_to_wake(const struct tsi_sched *sched)
{
    struct tsi_sched_job *newest = NULL;
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (job->wake_due && (newest == NULL || job->id > newest->id)) {
            newest = job;
        }
    }
    return newest;
}

void
tsi_sched_replay_wake(struct tsi_sched *sched)
{
    while (sched->wake_due) {
        struct tsi_sched_job *job = newest_to_wake(sched);
        sched->wake_due = job != NULL;
        if (job != NULL) {
            job->wake_due = false;
        }
        if (job != NULL && !job->dropping && !job->doomed && reads_released(sched, job)) {
            wake_inputs(sched, job);
        }
    }
}

// A job reads only older ones, so the oldest never waits for one that is held back.
bool
tsi_sched_replay_order(struct tsi_sched *sched)
{
    bool any = false;
    for (size_t i = 0; i < sched->clients.count; i++) {
        sched->clients.items[i].replayed = UINT32_MAX;
    }
    for (int pass = 0; pass < 2; pass++) {
        TSI_SCHED_EACH_ACTIVE (sched, job) {
            if (!job->is_replayed) {
                continue;
            }
            struct tsi_sched_client *client = tsi_sched_peer_client(sched, job->client);
            job->is_replayed = !job->dropping && !tsi_sched_job_is_done(job);
            if (job->is_replayed && client != NULL && job->id < client->replayed) {
                client->replayed = job->id;
            }
            job->is_held_back = job->is_replayed && client != NULL && job->id > client->replayed &&
                                !TSI_PLANTED(unordered_replay);
            any = any || job->is_replayed;
        }
    }
    return any;
}

void
tsi_sched_replay_check(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                       uint64_t checksum)
{
    if (!job->ended) {
        if (checksum != 0 && !tsi_map_put(&job->checksums, task, checksum)) {
            tsi_sched_job_doom_memory(sched, job);
        }
        return;
    }
    const uint64_t *before = tsi_map_get(&job->checksums, task);
    // Nothing is known of the first time after a restart. A detached job promises only a result.
    if (before != NULL ? *before == checksum : job->detached) {
        return;
    }
    char place[TSI_ERROR_TEXT_MAX / 2];
    tsi_sched_job_place(job, task, place, sizeof place);
    job->has_changed = !job->doomed || job->has_changed;
    tsi_sched_job_doom(sched, job, TESS_ELOST, "%s: a persisted chunk was lost, and %s", place,
                       before != NULL ? "computing it again gave other values: a file, store or "
                                        "function that it is made from has changed"
                                      : "it is not known whether a file, store or function that "
                                        "it is made from has changed since");
}
