// SPDX-License-Identifier: Apache-2.0
//
// A kept target has a claim for ever. Where its operation rests, the target counts as satisfied
// instead, which takes the claim away. A loop has many resting jobs, so a run looks closely only at
// those that were noted, and at those that are at work.

#include "scheduler/core/sched_lineage.h"

#include "engine/base/planted.h"
#include "scheduler/core/sched_active.h"

static bool
is_present(const struct tsi_sched_job *job)
{
    return job != NULL && !job->dropping && !job->doomed;
}

static bool
is_released(const struct tsi_sched_job *job, const struct tsi_sched_op *op)
{
    return job->released || op->is_released;
}

void
tsi_sched_lineage_note(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    if (!TSI_PLANTED(dormant_release)) {
        tsi_sched_active_add(sched, job);
    }
    job->lineage_due = true;
    sched->lineage_due = true;
    sched->policy_due = true;
}

void
tsi_sched_lineage_unlink(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op)
{
    struct tsi_sched_op *info = &job->ops[op];
    struct tsi_sched_job *maker = sched->jobs.items[info->kept_slot];
    for (size_t i = 0; i < maker->waiters.count; i++) {
        struct tsi_sched_waiter *waiter = &maker->waiters.items[i];
        if (waiter->job == job->id && waiter->task - info->base < info->count) {
            waiter->job = TSI_JOB_NONE;
        }
    }
    maker->refs--;
    maker->ops[info->kept_op].readers--;
    info->kept_slot = TSI_SLOT_NONE;
    sched->settle_due = true;
    if (is_released(maker, &maker->ops[info->kept_op])) {
        tsi_sched_lineage_note(sched, maker);
    }
}

// Whether an operation that may be wanted again would have to be computed.
static bool
needs_inputs(const struct tsi_sched_job *job)
{
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        const struct tsi_sched_op *op = &job->ops[job->cursors[i].op];
        if (op->target_mode == TSI_TARGET_KEEP && !op->is_saved &&
            (!is_released(job, op) || (op->readers > 0 && !TSI_PLANTED(early_cut)))) {
            return true;
        }
    }
    return false;
}

// How many kept operations of a job are neither saved nor resting.
static uint32_t
count_awake(const struct tsi_sched_job *job)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        const struct tsi_sched_op *op = &job->ops[job->cursors[i].op];
        count += op->is_saved || op->rests ? 0 : 1;
    }
    return count;
}

// Whether a job is at work with the chunks of KEPT operation `op`. One that only waits for its
// saved chunks is not: after a restart it reads again what it had let go of, whose own inputs may
// be gone.
static bool
is_at_work_with(const struct tsi_sched_job *job, const struct tsi_sched_op *op)
{
    bool is_at_work = !job->ended || count_awake(job) > 0;
    for (uint32_t i = 0; i < op->count && !is_at_work; i++) {
        is_at_work = tsi_sched_task_state(&job->tasks[op->base + i]) != TSI_TASK_RELEASED;
    }
    return is_at_work;
}

// Marks the operations that jobs at work read with the number of this look.
static void
mark_needed(struct tsi_sched *sched)
{
    sched->lineage_looks++;
    TSI_SCHED_EACH_ACTIVE (sched, user) {
        if (user->dropping || tsi_sched_job_is_done(user)) {
            continue;
        }
        for (int k = 0; k < user->program->op_count; k++) {
            const struct tsi_sched_op *op = &user->ops[k];
            if (op->kept_slot != TSI_SLOT_NONE && is_at_work_with(user, op)) {
                sched->jobs.items[op->kept_slot]->ops[op->kept_op].needed_at = sched->lineage_looks;
            }
        }
    }
}

// A job that was restored opens none of these targets any more.
static void
give_chunks_back(struct tsi_sched *sched, struct tsi_sched_job *job,
                 struct tsi_sched_cursor *cursor)
{
    struct tsi_sched_op *op = &job->ops[cursor->op];
    job->cursors_open -= cursor->next < cursor->count ? 1 : 0;
    cursor->next = cursor->count;
    op->rests = true;
    for (uint32_t task = op->base; task - op->base < op->count; task++) {
        if (!tsi_sched_job_is_satisfied(job, task)) {
            tsi_sched_bits_set(job->satisfied, task);
            job->targets_done += tsi_sched_task_is_there(&job->tasks[task]) ? 0 : 1;
            tsi_sched_hold_drop(sched, job, task);
        }
    }
}

// Lets the released operations of a job rest; false if some are still needed.
static bool
rest(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    bool all = true;
    for (uint32_t i = 0; i < job->cursor_count; i++) {
        struct tsi_sched_op *op = &job->ops[job->cursors[i].op];
        if (op->target_mode != TSI_TARGET_KEEP || !is_released(job, op) || op->rests) {
            continue;
        }
        if (op->needed_at == sched->lineage_looks) {
            all = false;
            job->is_replayed = job->is_replayed ||
                               !tsi_sched_job_is_done(job); // as after a restart, though not woken
            sched->is_replaying = sched->is_replaying || job->is_replayed;
        } else {
            give_chunks_back(sched, job, &job->cursors[i]);
        }
    }
    return all;
}

// Looks at a job that was noted; false if that has to be done again.
static bool
look_at(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    if (!job->ended || !rest(sched, job)) {
        return false;
    }
    if (needs_inputs(job)) {
        return true;
    }
    if (!tsi_sched_job_is_done(job)) {
        return false;
    }
    for (int i = 0; i < job->program->op_count; i++) {
        if (job->ops[i].kept_slot != TSI_SLOT_NONE) {
            tsi_sched_lineage_unlink(sched, job, (uint32_t)i);
        }
    }
    return true;
}

// Those who were made from the job are what they are, and cannot be made again.
static void
cut_off(struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    for (size_t i = 0; i < sched->jobs.count && job->refs > 0; i++) {
        struct tsi_sched_job *user = sched->jobs.items[i];
        for (int op = 0; user != NULL && op < user->program->op_count; op++) {
            if (user->ops[op].kept_slot == job->slot) {
                tsi_sched_lineage_unlink(sched, user, (uint32_t)op);
            }
        }
    }
}

static bool
is_idle_lineage(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    bool is_idle = job->released && job->refs > 0 && tsi_sched_job_is_done(job);
    for (uint32_t i = 0; i < job->cursor_count && is_idle; i++) {
        is_idle = job->ops[job->cursors[i].op].needed_at != sched->lineage_looks;
    }
    return is_idle;
}

// Gives up the oldest resting job of a client that has too many, or too long ones.
static void
keep_bound(struct tsi_sched *sched, uint32_t client)
{
    const uint32_t most =
        client == TSI_SCHED_COMMONS ? TSI_SCHED_COMMONS_LINEAGE_MAX : sched->config.lineage_max;
    uint32_t count = 0;
    const struct tsi_sched_job *oldest = NULL;
    for (size_t i = 0; most > 0 && i < sched->jobs.count; i++) {
        const struct tsi_sched_job *job = sched->jobs.items[i];
        if (is_present(job) && job->client == client && is_idle_lineage(sched, job)) {
            count += tsi_program_lineage_steps(job->program);
            oldest = oldest == NULL || job->id < oldest->id ? job : oldest;
        }
    }
    if (count > most) {
        cut_off(sched, oldest);
    }
}

// One look at all jobs that were noted; true if one of them needs its own inputs no more for it.
static bool
look_at_all(struct tsi_sched *sched)
{
    bool has_freed = false;
    mark_needed(sched);
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (!job->lineage_due || !is_present(job)) {
            continue;
        }
        const uint32_t awake = tsi_sched_job_is_done(job) ? 0 : count_awake(job);
        job->lineage_due = !look_at(sched, job);
        has_freed = has_freed || count_awake(job) < awake;
        sched->lineage_due = sched->lineage_due || job->lineage_due;
        if (!job->lineage_due && job->released && job->refs > 0) {
            keep_bound(sched, job->client);
        }
    }
    return has_freed;
}

void
tsi_sched_lineage_run(struct tsi_sched *sched)
{
    if (!sched->lineage_due) {
        return;
    }
    tsi_sched_replay_wake(sched);
    do {
        sched->lineage_due = false;
    } while (look_at_all(sched));
    if (sched->is_replaying) {
        sched->is_replaying = tsi_sched_replay_order(sched);
        sched->lineage_due = sched->lineage_due || sched->is_replaying;
    }
}
