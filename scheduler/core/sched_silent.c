// SPDX-License-Identifier: Apache-2.0
//
// Giving up a chunk wastes work if its worker wakes up. A job therefore waits for a part of the
// time that it has run so far, and a long job simply waits until the worker is lost.

#include "scheduler/core/sched_silent.h"

#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_repeat.h"

// A job waits for this part of its time so far.
enum { PATIENCE_PART = 8 };

// Reports of fetches that were given up during a silence may arrive this long after its end.
static const uint64_t late_report_ns = UINT64_C(3000000000);

void
tsi_sched_silent_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    worker->suspect = true;
    sched->silent_count++;
    sched->emit_due = true;
    sched->policy_due = true;
    tsi_sched_ready_disown(sched, worker);
    tsi_sched_health_review(sched);
}

void
tsi_sched_silent_end(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    worker->suspect = false;
    worker->woke_ns = sched->now_ns;
    for (size_t i = 0; i < worker->known.count; i++) {
        worker->known.items[i].given_up = TSI_GIVEN_UP_NOTHING;
    }
    sched->silent_count--;
    sched->emit_due = true;
    tsi_sched_wake(sched, worker->slot);
    if (!tsi_sched_worker_is_open(sched, worker)) {
        tsi_sched_ready_disown(sched, worker);
    }
}

bool
tsi_sched_silent_explains(const struct tsi_sched *sched, uint32_t peer)
{
    const struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, peer);
    return worker != NULL &&
           (worker->suspect ||
            (worker->woke_ns > 0 && sched->now_ns < worker->woke_ns + late_report_ns));
}

// Whether only silent workers have a chunk that is there.
static bool
is_out_of_reach(const struct tsi_sched *sched, const struct tsi_sched_task *record)
{
    uint32_t bytes = 0;
    uint32_t slot = tsi_sched_chunk_holder(sched, record, 0);
    if (slot == TSI_SLOT_NONE || tsi_sched_chunk_data(sched, record, &bytes) != NULL) {
        return false;
    }
    while (slot != TSI_SLOT_NONE && sched->workers.items[slot]->suspect) {
        slot = tsi_sched_chunk_holder(sched, record, slot + 1);
    }
    return slot == TSI_SLOT_NONE;
}

uint32_t
tsi_sched_silent_holder(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                        uint32_t task)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        if (is_out_of_reach(sched, chunk.record)) {
            return tsi_sched_chunk_holder(sched, chunk.record, 0);
        }
    }
    return TSI_SLOT_NONE;
}

static bool
can_serve(const struct tsi_sched *sched, uint32_t peer)
{
    const struct tsi_sched_client *client = tsi_sched_peer_client(sched, peer);
    return client != NULL && !client->left && peer != TSI_SCHED_COMMONS;
}

// The ended jobs that would be replayed (sched_lineage.h).
struct lineage {
    bool *is_seen; // by slot
    TSI_VEC(uint32_t) slots;
    uint64_t work_us;
};

// Adds the jobs whose arrays `job` has read. Returns false unless the job is certain to give the
// same chunks again: a persisted array must not change, and its files or its client's memory may
// have.
static bool
follow_inputs(const struct tsi_sched *sched, const struct tsi_sched_job *job,
              struct lineage *lineage)
{
    if (tsi_program_first_changing(job->program) < job->program->op_count) {
        return false;
    }
    for (int i = 0; i < job->program->op_count; i++) {
        const struct tsi_sched_op *op = &job->ops[i];
        if (op->work == TSI_WORK_FOREIGN ||
            (op->work == TSI_WORK_KEPT && op->kept_slot == TSI_SLOT_NONE)) {
            return false;
        }
        if (op->work != TSI_WORK_KEPT || lineage->is_seen[op->kept_slot]) {
            continue;
        }
        const struct tsi_sched_job *maker = sched->jobs.items[op->kept_slot];
        if (maker->ops[op->kept_op].is_saved) {
            if (!can_serve(sched, tsi_sched_job_server(sched, maker))) {
                return false;
            }
            continue;
        }
        lineage->is_seen[op->kept_slot] = true;
        if (!tsi_vec_push(&lineage->slots, op->kept_slot)) {
            return false;
        }
    }
    return true;
}

// The work that went into the chunks of an ended job, or UINT64_MAX if they must not be given up.
static uint64_t
measure_lineage(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    struct lineage lineage = {.is_seen = tsi_calloc(sched->jobs.count, sizeof(bool))};
    bool is_safe = lineage.is_seen != NULL && tsi_vec_push(&lineage.slots, job->slot);
    while (is_safe && lineage.slots.count > 0) {
        const struct tsi_sched_job *next = sched->jobs.items[tsi_vec_pop(&lineage.slots)];
        lineage.work_us += next->work_us;
        is_safe = follow_inputs(sched, next, &lineage);
    }
    tsi_free(lineage.is_seen);
    tsi_vec_fini(&lineage.slots);
    return is_safe ? lineage.work_us : UINT64_MAX;
}

// Whether the chunks of `op` can be had again, given those of its inputs.
static bool
can_remake(const struct tsi_sched *sched, const struct tsi_sched_job *job, uint32_t op)
{
    const struct tsi_chunk_op *source = &job->program->ops[op];
    if (source->work == TSI_WORK_FOREIGN) {
        return !job->detached && can_serve(sched, job->client);
    }
    return job->ops[op].calls_user ? job->give_ups < source->retries
                                   : tsi_sched_repeat_is_safe(job, op);
}

// Returns a flag for each operation, which says whether its chunks and all that they are made from
// can be had again. Returns NULL when memory is out.
static bool *
find_remakable(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    const struct tsi_program *program = job->program;
    bool *flags = tsi_calloc((size_t)program->op_count, sizeof *flags);
    for (int i = 0; flags != NULL && i < program->op_count; i++) {
        flags[i] = can_remake(sched, job, (uint32_t)i);
        for (int k = 0; k < program->ops[i].input_count; k++) {
            flags[i] = flags[i] && flags[program->ops[i].inputs[k].op];
        }
    }
    return flags;
}

// A persisted chunk that its own job does not read can stay where it is, until another job does.
static bool
is_awaited(const struct tsi_sched_job *job, uint32_t op, const struct tsi_sched_task *record)
{
    return job->ended || job->ops[op].target_mode != TSI_TARGET_KEEP || record->users_left > 1 ||
           job->ops[op].readers > 0;
}

static void
give_up_chunk(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    const struct tsi_sched_task *record = &job->tasks[task];
    while (tsi_sched_task_is_there(record) &&
           tsi_sched_chunk_holder(sched, record, 0) != TSI_SLOT_NONE) {
        struct tsi_sched_worker *holder =
            sched->workers.items[tsi_sched_chunk_holder(sched, record, 0)];
        holder->doubted_sequence = holder->next_sequence;
        tsi_sched_lost_holder(sched, job, task, holder);
    }
}

static void
give_up_job(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
            struct tsi_sched_job *job)
{
    bool *remakable = find_remakable(sched, job);
    const uint32_t count = remakable != NULL ? job->program->task_count : 0;
    for (uint64_t task = 0; task < count; task++) {
        if (job->active[task / TSI_SCHED_BLOCK] == 0) {
            task |= TSI_SCHED_BLOCK - 1;
            continue;
        }
        const struct tsi_sched_task *record = &job->tasks[task];
        if (tsi_sched_task_state(record) != TSI_TASK_MEMORY) {
            continue;
        }
        const uint32_t op = tsi_sched_job_op(job, (uint32_t)task);
        if (remakable[op] && job->ops[op].work != TSI_WORK_KEPT && is_awaited(job, op, record) &&
            tsi_sched_chunk_is_at(sched, record, worker->slot) && is_out_of_reach(sched, record)) {
            give_up_chunk(sched, job, (uint32_t)task);
        }
    }
    job->give_ups++;
    tsi_free(remakable);
}

// Whether a running job reads a persisted array of `maker`.
static bool
is_read(const struct tsi_sched *sched, const struct tsi_sched_job *maker)
{
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        const bool may_read = maker->refs > 0 && !job->dropping && !tsi_sched_job_is_done(job);
        for (int i = 0; may_read && i < job->program->op_count; i++) {
            if (job->ops[i].kept_slot == maker->slot) {
                return true;
            }
        }
    }
    return false;
}

void
tsi_sched_silent_give_up_chunks(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    const uint64_t silence_us = (sched->now_ns - worker->heard_ns) / 1000;
    for (size_t i = 0; i < worker->known.count && worker->held_bytes > 0; i++) {
        struct tsi_sched_known *known = &worker->known.items[i];
        struct tsi_sched_job *job = known->job != TSI_JOB_NONE ? sched->jobs.items[i] : NULL;
        if (job == NULL || job->id != known->job || job->doomed || job->dropping) {
            continue;
        }
        const uint8_t wanted = job->ended ? TSI_GIVEN_UP_PERSISTED : TSI_GIVEN_UP_AWAITED;
        if (known->given_up >= wanted || (job->ended && !is_read(sched, job))) {
            continue;
        }
        const uint64_t work_us = job->ended ? measure_lineage(sched, job) : job->work_us;
        if (work_us == UINT64_MAX) {
            known->given_up = wanted;
        } else if (silence_us >= work_us / sched->threads / PATIENCE_PART) {
            known->given_up = wanted;
            give_up_job(sched, worker, job);
        }
    }
}
