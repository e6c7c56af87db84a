// SPDX-License-Identifier: Apache-2.0
//
// A worker keeps the whole chunks that it fetched for a finished task, but no excerpts. Both sides
// find out from the program which inputs are excerpts, so no message says that.

#include "scheduler/core/sched_inputs.h"

#include "engine/base/check.h"
#include "scheduler/core/sched_broadcast.h"
#include "scheduler/core/sched_link.h"

// Locations of one task among which doubles are looked for.
enum { DOUBLES_LOOKED_FOR = 32 };

// The index of the key among the last locations from `first` on, or SIZE_MAX.
static size_t
find_listed(const struct tsi_sched_worker *worker, size_t first, tsi_key key)
{
    if (worker->locations.count - first > DOUBLES_LOOKED_FOR) {
        first = worker->locations.count - DOUBLES_LOOKED_FOR;
    }
    for (size_t i = first; i < worker->locations.count; i++) {
        if (worker->locations.items[i].key == key) {
            return i;
        }
    }
    return SIZE_MAX;
}

// The first holder from `from` on that is not suspect and that `reader` can ask.
static uint32_t
find_holder(const struct tsi_sched *sched, const struct tsi_sched_task *record, uint32_t reader,
            uint32_t from)
{
    uint32_t holder = tsi_sched_chunk_holder(sched, record, from);
    for (; holder != TSI_SLOT_NONE; holder = tsi_sched_chunk_holder(sched, record, holder + 1)) {
        const struct tsi_sched_worker *worker = sched->workers.items[holder];
        if (!worker->suspect && !tsi_sched_link_is_cut(sched, reader, worker->peer)) {
            break;
        }
    }
    return holder;
}

// Such a holder from `slot` on, around the end; if there is none, the first one.
static uint32_t
next_holder(const struct tsi_sched *sched, const struct tsi_sched_task *record, uint32_t slot)
{
    if (record->link == 0) {
        return record->where;
    }
    const uint32_t reader = sched->workers.items[slot]->peer;
    uint32_t holder = find_holder(sched, record, reader, slot);
    holder = holder != TSI_SLOT_NONE ? holder : find_holder(sched, record, reader, 0);
    return holder != TSI_SLOT_NONE ? holder : tsi_sched_chunk_holder(sched, record, 0);
}

// A peer that has a chunk; which of several depends on who asks, so that they share the load.
static uint32_t
source_of(const struct tsi_sched *sched, const struct tsi_sched_chunk *chunk, uint32_t slot)
{
    const uint32_t holder = next_holder(sched, chunk->record, slot);
    if (holder != TSI_SLOT_NONE) {
        return sched->workers.items[holder]->peer;
    }
    return tsi_sched_op_is_served(&chunk->job->ops[chunk->op])
               ? tsi_sched_job_server(sched, chunk->job)
               : TSI_PEER_NONE;
}

// The bytes of the excerpt that the walk's task reads of `dep`, or 0 if it needs the whole chunk.
static uint64_t
measure_excerpt(const struct tsi_sched_walk *walk, uint32_t dep)
{
    const struct tsi_chunk_use use = tsi_sched_walk_use(walk, dep);
    struct tsi_excerpt excerpt;
    return walk->job->ops[walk->from].reads_parts && tsi_excerpt_find(&use, &excerpt)
               ? excerpt.bytes
               : 0;
}

bool
tsi_sched_inputs_locate(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                        struct tsi_sched_job *job, uint32_t op, uint32_t task,
                        struct tsi_sched_missing *missing)
{
    const size_t first = worker->locations.count;
    bool is_part[DOUBLES_LOOKED_FOR]; // of the last locations: only excerpts of it were counted
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        if (!tsi_sched_task_is_there(chunk.record)) { // the task follows the one that makes it
            TSI_CHECK(tsi_sched_task_state(chunk.record) == TSI_TASK_ASSIGNED &&
                      chunk.record->where == worker->slot);
            continue;
        }
        const tsi_key key = tsi_key_of(chunk.job->id, chunk.task);
        if (tsi_sched_chunk_is_at(sched, chunk.record, worker->slot)) {
            continue;
        }
        const uint64_t excerpt_bytes = measure_excerpt(&walk, dep);
        const size_t listed = find_listed(worker, first, key);
        if (excerpt_bytes > 0) {
            missing->bytes += excerpt_bytes;
        } else if (listed == SIZE_MAX || is_part[listed % DOUBLES_LOOKED_FOR]) {
            missing->bytes += tsi_sched_job_bytes(chunk.job, chunk.op, chunk.task);
        }
        if (listed != SIZE_MAX) {
            is_part[listed % DOUBLES_LOOKED_FOR] &= excerpt_bytes > 0;
            continue;
        }
        is_part[worker->locations.count % DOUBLES_LOOKED_FOR] = excerpt_bytes > 0;
        struct tsi_location location = {.key = key};
        location.data = tsi_sched_chunk_data(sched, chunk.record, &location.bytes);
        missing->inlined += location.data != NULL ? location.bytes : 0;
        location.peer = source_of(sched, &chunk, worker->slot);
        TSI_CHECK(location.peer != TSI_PEER_NONE || location.data != NULL);
        if (excerpt_bytes == 0 && location.data == NULL && missing->broadcast.key == 0 &&
            tsi_sched_broadcast_applies(sched, &walk, dep)) {
            location.peer = tsi_sched_broadcast_source(sched, worker, &chunk, location.peer);
            missing->broadcast = location;
            missing->must_wait = location.peer == TSI_PEER_NONE;
        }
        // What is fetched from another job's chunks is dropped with that job.
        if (!tsi_sched_worker_know(worker, chunk.job) ||
            !tsi_vec_push(&worker->locations, location)) {
            return false;
        }
    }
    return true;
}

// A superseded attempt may end after its job has let go of the persisted arrays that it read.
static void
adopt_unlinked(struct tsi_sched *sched, struct tsi_sched_worker *worker,
               const struct tsi_sched_walk *walk, uint32_t dep)
{
    const struct tsi_chunk_op *alias = &walk->job->program->ops[walk->op];
    if (measure_excerpt(walk, dep) == 0) {
        const uint32_t task = alias->kept.base + (dep - alias->task_base);
        tsi_sched_drain_copied(sched, worker, tsi_key_of((uint32_t)alias->kept.job, task));
    }
}

// An input is not there if it was lost meanwhile, or if a repeat of the task has ended its claim.
// In that case the copy is of no use.
void
tsi_sched_inputs_adopt(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                       struct tsi_sched_job *job, uint32_t op, uint32_t task, bool is_doubted)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        if (job->ops[walk.op].work == TSI_WORK_KEPT &&
            job->ops[walk.op].kept_slot == TSI_SLOT_NONE) {
            adopt_unlinked(sched, worker, &walk, dep);
            continue;
        }
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        const bool is_there = tsi_sched_task_is_there(chunk.record);
        if ((is_there && tsi_sched_chunk_is_at(sched, chunk.record, worker->slot)) ||
            measure_excerpt(&walk, dep) > 0) {
            continue;
        }
        if (!is_there || is_doubted) {
            tsi_sched_chunk_stray(sched, &chunk, worker->slot);
        } else if (!tsi_sched_worker_know(worker, chunk.job) ||
                   !tsi_sched_chunk_add(sched, &chunk, worker->slot)) {
            tsi_sched_job_doom_memory(sched, job);
        }
    }
}
