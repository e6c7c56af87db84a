// SPDX-License-Identifier: Apache-2.0
//
// Workers come, want to leave, and go.

#include "scheduler/core/sched_state.h"

static void
set_memory(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t bytes)
{
    worker->memory_bytes = bytes;
    if (worker->memory_bytes > worker->memory_bytes_most) {
        worker->memory_bytes_most = worker->memory_bytes;
    }
    if (worker->is_unsure) {
        tsi_sched_peak_doubt(worker); // of what it may have by now
    }
    tsi_sched_peer_sum(sched);
    tsi_sched_wake(sched, worker->slot);
    tsi_sched_ready_resteer(sched);
    sched->drain_due = true;
}

void
tsi_sched_on_worker_joined(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    if (event->peer == TSI_PEER_NONE || tsi_map_get(&sched->peers, event->peer) != NULL) {
        sched->stale_reports++;
        return;
    }
    struct tsi_sched_worker *worker = tsi_sched_peer_add_worker(
        sched, event->peer, event->worker_joined.name, event->worker_joined.host);
    if (worker == NULL) {
        if (sched->turned_away_count < TSI_SCHED_TURNED_AWAY_MAX) {
            sched->turned_away[sched->turned_away_count++] = event->peer;
        }
        return;
    }
    const int threads = event->worker_joined.threads;
    worker->threads = threads < 1 ? 1 : threads;
    worker->spill_bytes = event->worker_joined.spill_bytes;
    worker->delay_us = event->worker_joined.delay_us;
    worker->allows_pickle = event->worker_joined.allows_pickle;
    worker->heard_ns = sched->now_ns;
    const uint64_t memory_bytes = event->worker_joined.memory_bytes;
    set_memory(sched, worker, memory_bytes == 0 ? UINT64_MAX : memory_bytes);
}

// What it has been given stays: the worker makes room for it, or gives tasks back.
void
tsi_sched_on_worker_limited(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    if (worker == NULL) {
        sched->stale_reports++;
        return;
    }
    set_memory(sched, worker, event->worker_limited.memory_bytes);
}

void
tsi_sched_on_worker_draining(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    if (worker == NULL || worker->draining) {
        sched->stale_reports++;
        return;
    }
    worker->draining = true;
    tsi_sched_assign_withdraw(sched, worker);
    tsi_sched_health_review(sched);
    sched->drain_due = true;
}

void
tsi_sched_on_worker_left(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    if (worker == NULL) {
        sched->stale_reports++;
        return;
    }
    const char *text = event->worker_left.text;
    if (!event->worker_left.clean) {
        sched->workers_lost++;
        text = text == NULL ? "for an unknown reason" : text;
    }
    tsi_sched_lost_worker(sched, worker, event->worker_left.clean ? NULL : text,
                          event->worker_left.suspects);
}
