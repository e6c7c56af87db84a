// SPDX-License-Identifier: Apache-2.0
//
// Usually no link is cut, and all that this costs is a look at a count.
//
// A member that two others ask in vain is taken to be out of reach for all: a port that a firewall
// closes is closed for everybody, and each that had to find out would lose some seconds. Nothing is
// forbidden by that. Where nobody reaches what a task needs, it is tried all the same, and the task
// fails after a few such tries (sched_on_task.c).

#include "scheduler/core/sched_link.h"

#include "scheduler/core/sched_state.h"

enum { LINKS_MAX = 1024 };

// A link may heal.
static const uint64_t link_ns = UINT64_C(60000000000);

void
tsi_sched_link_note(struct tsi_sched *sched, uint32_t from, uint32_t to)
{
    const struct tsi_sched_link link = {from, to, sched->now_ns + link_ns};
    size_t kept = 0;
    for (size_t i = 0; i < sched->links.count; i++) {
        const struct tsi_sched_link old = sched->links.items[i];
        if (old.until_ns > sched->now_ns && (old.from != from || old.to != to)) {
            sched->links.items[kept++] = old;
        }
    }
    sched->links.count = kept;
    if (kept < LINKS_MAX) {
        (void)tsi_vec_push(&sched->links, link);
    }
}

void
tsi_sched_link_forget(struct tsi_sched *sched, uint32_t peer)
{
    size_t kept = 0;
    for (size_t i = 0; i < sched->links.count; i++) {
        const struct tsi_sched_link link = sched->links.items[i];
        if (link.from != peer && link.to != peer) {
            sched->links.items[kept++] = link;
        }
    }
    sched->links.count = kept;
}

bool
tsi_sched_link_is_cut(const struct tsi_sched *sched, uint32_t from, uint32_t to)
{
    int others = 0;
    for (size_t i = 0; i < sched->links.count && from != to; i++) {
        const struct tsi_sched_link *link = &sched->links.items[i];
        if (link->to == to && link->until_ns > sched->now_ns) {
            others += link->from == from ? 2 : 1;
        }
    }
    return others >= 2;
}

uint32_t
tsi_sched_link_holder(const struct tsi_sched *sched, const struct tsi_sched_task *record,
                      uint32_t from)
{
    const uint32_t first = tsi_sched_chunk_holder(sched, record, 0);
    uint32_t slot = first;
    while (slot != TSI_SLOT_NONE && sched->links.count > 0 &&
           tsi_sched_link_is_cut(sched, from, sched->workers.items[slot]->peer)) {
        slot = tsi_sched_chunk_holder(sched, record, slot + 1);
    }
    return slot != TSI_SLOT_NONE ? slot : first;
}

// Whether a member can have a chunk that is there.
static bool
reaches(const struct tsi_sched *sched, const struct tsi_sched_chunk *chunk, uint32_t peer)
{
    uint32_t bytes = 0;
    uint32_t slot = tsi_sched_chunk_holder(sched, chunk->record, 0);
    if (tsi_sched_chunk_data(sched, chunk->record, &bytes) != NULL) {
        return true;
    }
    if (slot == TSI_SLOT_NONE) {
        return !tsi_sched_link_is_cut(sched, peer, tsi_sched_job_server(sched, chunk->job));
    }
    for (; slot != TSI_SLOT_NONE; slot = tsi_sched_chunk_holder(sched, chunk->record, slot + 1)) {
        if (!tsi_sched_link_is_cut(sched, peer, sched->workers.items[slot]->peer)) {
            return true;
        }
    }
    return false;
}

bool
tsi_sched_link_reaches(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                       uint32_t task, const struct tsi_sched_worker *worker)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    if (sched->links.count == 0) {
        return true;
    }
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, walk.op, dep);
        if (!reaches(sched, &chunk, worker->peer)) {
            return false;
        }
    }
    return true;
}

bool
tsi_sched_link_hampers(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                       uint32_t task)
{
    for (size_t i = 0; i < sched->workers.count && sched->links.count > 0; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer != TSI_PEER_NONE &&
            !tsi_sched_link_reaches(sched, job, op, task, worker)) {
            return true;
        }
    }
    return false;
}

// Who can take the chunk from a holder, and give it to the client; NULL if nobody can.
static struct tsi_sched_worker *
find_relay(const struct tsi_sched *sched, uint32_t client, uint32_t from)
{
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer != from && tsi_sched_worker_is_open(sched, worker) &&
            !tsi_sched_link_is_cut(sched, client, worker->peer) &&
            !tsi_sched_link_is_cut(sched, worker->peer, from)) {
            return worker;
        }
    }
    return NULL;
}

void
tsi_sched_link_of_client(struct tsi_sched *sched, uint32_t client, const struct tsi_attempt *end)
{
    struct tsi_sched_job *job = tsi_sched_job_find(sched, tsi_key_job(end->input));
    const uint32_t task = tsi_key_task(end->input);
    const struct tsi_sched_worker *holder = tsi_sched_peer_worker(sched, end->peer);
    if (job == NULL || job->client != client || job->dropping || holder == NULL ||
        task >= job->program->task_count) {
        sched->stale_reports++;
        return;
    }
    tsi_sched_link_note(sched, client, end->peer);
    const uint32_t op = tsi_sched_job_op(job, task);
    const struct tsi_sched_chunk chunk = tsi_sched_chunk_of(sched, job, op, task);
    if (!tsi_sched_task_is_there(&job->tasks[task]) || !tsi_sched_task_is_there(chunk.record) ||
        tsi_sched_job_is_satisfied(job, task) ||
        !tsi_sched_chunk_is_at(sched, chunk.record, holder->slot)) {
        return; // it hears of another place anyway
    }
    if (reaches(sched, &chunk, client)) {
        tsi_sched_target_moved(sched, chunk.job, chunk.op, chunk.task);
        return;
    }
    struct tsi_sched_worker *relay = find_relay(sched, client, end->peer);
    if (relay != NULL) {
        (void)tsi_sched_drain_copy(sched, holder, &chunk, relay);
    }
}
