// SPDX-License-Identifier: Apache-2.0
//
// Only the receiver of a transfer has a record of it, so nothing needs repair when a peer or a job
// goes away. Each worker has one such record. It fetches further chunks like any other input.

#include "scheduler/core/sched_broadcast.h"

#include "scheduler/core/sched_link.h"

enum {
    SENDS_MAX = 2,
    // A chunk is broadcast if it has so many readers for each worker.
    READERS_OF_WORKER_MIN = 2,
};

// Workers on one host share their memory. A product places its tasks so that few need each block.
bool
tsi_sched_broadcast_applies(const struct tsi_sched *sched, const struct tsi_sched_walk *walk,
                            uint32_t dep)
{
    const struct tsi_sched_job *job = walk->job;
    const struct tsi_chunk_op *reader = &job->program->ops[walk->from];
    return sched->worker_count > SENDS_MAX &&
           job->ops[walk->op].bytes_max >= sched->config.broadcast_bytes_min &&
           job->tasks[dep].users_left / READERS_OF_WORKER_MIN >= sched->worker_count &&
           !tsi_sched_walk_is_stream(walk) && !reader->is_near && reader->work != TSI_WORK_MATMUL;
}

// Adds the transfers of a chunk to the scores of their senders. Returns how many are from `usual`.
static uint32_t
count_sends(struct tsi_sched *sched, tsi_key key, uint32_t usual)
{
    uint32_t count = 0;
    sched->broadcast.transfers = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        const struct tsi_sched_arrival *arrival = &worker->arrival;
        if (worker->peer == TSI_PEER_NONE || arrival->sequence == 0) {
            continue;
        }
        sched->broadcast.transfers++;
        const struct tsi_sched_worker *sender = tsi_sched_peer_worker(sched, arrival->from);
        if (arrival->key == key && sender != NULL) {
            sched->scores.items[sender->slot]++;
        }
        count += arrival->key == key && arrival->from == usual ? 1 : 0;
    }
    return count;
}

static uint32_t
find_free_sender(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                 const struct tsi_sched_chunk *chunk, uint32_t usual)
{
    uint64_t least = count_sends(sched, tsi_key_of(chunk->job->id, chunk->task), usual);
    uint32_t best = usual;
    for (uint32_t slot = tsi_sched_chunk_holder(sched, chunk->record, 0); slot != TSI_SLOT_NONE;
         slot = tsi_sched_chunk_holder(sched, chunk->record, slot + 1)) {
        const struct tsi_sched_worker *holder = sched->workers.items[slot];
        if (sched->scores.items[slot] < least && !holder->suspect &&
            !tsi_sched_link_is_cut(sched, worker->peer, holder->peer)) {
            least = sched->scores.items[slot];
            best = holder->peer;
        }
    }
    for (size_t i = 0; i < sched->workers.count; i++) {
        sched->scores.items[i] = 0;
    }
    return least < SENDS_MAX ? best : TSI_PEER_NONE;
}

uint32_t
tsi_sched_broadcast_source(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                           const struct tsi_sched_chunk *chunk, uint32_t usual)
{
    const tsi_key key = tsi_key_of(chunk->job->id, chunk->task);
    if (worker->arrival.sequence != 0) {
        return usual;
    }
    const uint32_t peer = sched->broadcast.busy_key != key
                              ? find_free_sender(sched, worker, chunk, usual)
                              : TSI_PEER_NONE;
    if (peer == TSI_PEER_NONE) {
        sched->broadcast.busy_key = key;
        worker->awaits_broadcast = true;
    }
    return peer;
}

void
tsi_sched_broadcast_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                          struct tsi_location source, uint32_t sequence)
{
    if (worker->arrival.sequence == 0 && tsi_vec_push(&worker->copies, source)) {
        worker->arrival = (struct tsi_sched_arrival){source.key, source.peer, sequence};
        sched->broadcast.transfers++;
    }
}

void
tsi_sched_broadcast_wake(struct tsi_sched *sched)
{
    uint32_t transfers = 0;
    if (sched->broadcast.busy_key == 0) {
        return;
    }
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        transfers += worker->peer != TSI_PEER_NONE && worker->arrival.sequence != 0 ? 1 : 0;
    }
    if (transfers == sched->broadcast.transfers) {
        return;
    }
    sched->broadcast.busy_key = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer != TSI_PEER_NONE && worker->awaits_broadcast) {
            worker->awaits_broadcast = false;
            tsi_sched_wake(sched, worker->slot);
        }
    }
}
