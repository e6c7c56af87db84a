// SPDX-License-Identifier: Apache-2.0
//
// A limit is doubled when enough workers have used more than half of it, so it usually grows before
// any work is repeated.

#include "scheduler/core/sched_overload.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_state.h"

enum {
    // An overload needs this many workers, and this part of all.
    WORKERS_MIN = 4,
    WORKERS_PART = 16,
    FATAL_TIMES = 8,
};

// A pause is remembered for so long.
static const uint64_t remembered_ns = UINT64_C(20000000000);

static void
note_pause(const struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t pause_ns,
           uint64_t limit_ns)
{
    for (int i = 0; i < TSI_OVERLOAD_DOUBLINGS && limit_ns > 0 && pause_ns >> i > limit_ns / 2;
         i++) {
        worker->pauses.ended_ns[i] = sched->now_ns;
    }
}

void
tsi_sched_overload_note_heard(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    const uint64_t pause_ns =
        sched->now_ns > worker->heard_ns ? sched->now_ns - worker->heard_ns : 0;
    note_pause(sched, worker, pause_ns, sched->config.suspect_ns);
    if (sched->config.suspect_ns > 0 && pause_ns >= sched->config.lost_ns / 3) {
        worker->pauses.returned_ns = sched->now_ns;
    }
}

void
tsi_sched_overload_note_late(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                             uint64_t late_ns)
{
    note_pause(sched, worker, late_ns, sched->config.overdue_ns);
}

static bool
is_recent(const struct tsi_sched *sched, uint64_t then_ns, uint64_t within_ns)
{
    return then_ns > 0 && sched->now_ns - then_ns < within_ns;
}

void
tsi_sched_overload_review(struct tsi_sched *sched)
{
    uint32_t counts[TSI_OVERLOAD_DOUBLINGS] = {0};
    for (size_t slot = 0; slot < sched->workers.count; slot++) {
        const struct tsi_sched_worker *worker = sched->workers.items[slot];
        for (int i = 0; i < TSI_OVERLOAD_DOUBLINGS && worker->peer != TSI_PEER_NONE; i++) {
            counts[i] += is_recent(sched, worker->pauses.ended_ns[i], remembered_ns) ? 1 : 0;
        }
    }
    const uint64_t least = tsi_number_larger_u64(WORKERS_MIN, sched->worker_count / WORKERS_PART);
    sched->patience = 1;
    for (int i = 0; i < TSI_OVERLOAD_DOUBLINGS && counts[i] >= least; i++) {
        sched->patience *= 2;
    }
}

uint64_t
tsi_sched_overload_fatal_ns(const struct tsi_sched *sched)
{
    const uint64_t patient_ns = tsi_saturate_multiply(sched->config.lost_ns, FATAL_TIMES);
    int returned = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        returned += worker->peer != TSI_PEER_NONE &&
                    is_recent(sched, worker->pauses.returned_ns, patient_ns);
    }
    return returned >= WORKERS_MIN ? patient_ns : sched->config.lost_ns;
}
