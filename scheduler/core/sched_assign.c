// SPDX-License-Identifier: Apache-2.0
//
// Gives ready tasks to workers.
//
// First every worker with nothing gets one task, then all get as many as they have threads, then
// some more to have ready, as long as those would be used up soon. Of what is left when it gets its
// share a worker gets a part, so that the last tasks go to whoever is first; but those that are far
// away get all at once, since what is kept back for them comes late by the whole way. A task is
// given only if what it needs fits beside all that the worker holds and was promised; a worker with
// nothing to do is given one that does not fit as well, so that something always goes on.
//
// The readers of a task may be assigned with it (sched_follow.h). They count for the time and the
// memory of the worker, but not for its threads or its share.
//
// Tasks that wait for a server take no thread and count for no time, so a worker gets many of them
// as part of what it has ready. Their number and their memory are limited instead.

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_attempt.h"
#include "scheduler/core/sched_broadcast.h"
#include "scheduler/core/sched_fair.h"
#include "scheduler/core/sched_follow.h"
#include "scheduler/core/sched_inputs.h"
#include "scheduler/core/sched_link.h"
#include "scheduler/core/sched_pickle.h"
#include "scheduler/core/sched_place.h"
#include "scheduler/core/sched_rhythm.h"
#include "scheduler/core/sched_share.h"
#include "scheduler/core/sched_silent.h"

enum {
    // Tasks that a worker gets room for, or half of its time, before it is given more: so
    // assignments of tasks that take long travel several at a time, too.
    REFILL_TASKS = 4,
    // Shorter tasks end several at a time anyway.
    REFILL_US_MIN = 500,
};

enum outcome { GIVEN, NOTHING, NO_ROOM };

static bool
has_room(uint64_t whole, uint64_t taken, uint64_t bytes)
{
    return taken <= whole && bytes <= whole - taken;
}

// What tasks need has to fit the memory; what the worker holds besides may be on its disk.
static bool
fits(const struct tsi_sched *sched, const struct tsi_sched_worker *worker, uint64_t bytes)
{
    const uint64_t taken = worker->held_bytes + worker->reserved_bytes;
    const uint64_t all =
        tsi_saturate_add(worker->memory_bytes, tsi_sched_share_disk_bytes(sched, worker));
    return worker->outstanding == 0 ||
           (has_room(worker->memory_bytes, worker->reserved_bytes, bytes) &&
            has_room(all, taken, bytes));
}

// Whether a worker may have one more task that waits for a server. Reading ahead must not push
// chunks to the disk, so it stops well before the memory is full.
static bool
may_wait(const struct tsi_sched_worker *worker, const struct tsi_sched_op *op, uint64_t bytes)
{
    const uint64_t part = worker->memory_bytes / TSI_WAITS_MEMORY_PART;
    return worker->waiting < (uint32_t)worker->threads ||
           (worker->waiting < TSI_WAITS_MAX &&
            worker->waiting < op->waits * (uint64_t)worker->threads &&
            has_room(part, worker->reserved_bytes, bytes) &&
            has_room(worker->memory_bytes - part, worker->held_bytes + worker->reserved_bytes,
                     bytes));
}

// Whether a worker should get a task only later.
static bool
is_early(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
         const struct tsi_sched_op *op, uint64_t bytes, uint64_t fetched_bytes)
{
    const uint64_t most = sched->config.prefetch_bytes_max;
    if (op->waits > 0) {
        return !may_wait(worker, op, bytes);
    }
    if (sched->is_shared && tsi_sched_worker_busy(worker) >= (uint32_t)worker->threads &&
        tsi_sched_fair_is_long(worker, op)) {
        return true;
    }
    // Beside reads from a server, a task that is held back would delay those after it.
    return most > 0 && bytes - fetched_bytes > most && worker->waiting == 0 &&
           worker->outstanding >= (uint32_t)worker->threads;
}

// The slot of the worker to which a task should go instead, or TSI_SLOT_NONE: one that has an input
// and is silent, one that can have the inputs, or one on which the task has not failed.
static uint32_t
find_other_worker(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                  const struct tsi_sched_pick *pick, uint32_t op)
{
    struct tsi_sched_job *job = pick->job;
    uint32_t slot = TSI_SLOT_NONE;
    if (pick->source == TSI_PICK_STEERED) {
        return slot;
    }
    if (sched->silent_count > 0) {
        slot = tsi_sched_silent_holder(sched, job, op, pick->task);
    }
    if (slot == TSI_SLOT_NONE && sched->links.count > 0 &&
        !tsi_sched_link_reaches(sched, job, op, pick->task, worker)) {
        slot = tsi_sched_place_roomiest(sched, job, op, pick->task, 0);
    }
    if (slot == TSI_SLOT_NONE && job->failures.count > 0) {
        slot = tsi_sched_health_find_better(sched, worker, job, pick->task);
    }
    return slot != worker->slot ? slot : TSI_SLOT_NONE;
}

// Leaves a task to any other worker. If it is left to them already, or must go to this one, the
// worker gets nothing more, so that it comes to be free for the task.
static enum outcome
leave_to_others(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                const struct tsi_sched_pick *pick)
{
    if (pick->source == TSI_PICK_LOOSE || pick->source == TSI_PICK_STEERED) {
        return NOTHING;
    }
    tsi_sched_ready_take(sched, worker, pick);
    if (!tsi_sched_ready_push(sched, pick->job, pick->task, TSI_SLOT_NONE)) {
        tsi_sched_job_doom_memory(sched, pick->job);
    }
    return GIVEN;
}

// Whether a worker that is short of memory should leave the task to others. It keeps those whose
// inputs it holds, unless they add to a persisted array.
static bool
should_decline(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
               const struct tsi_sched_pick *pick, uint32_t op)
{
    const bool is_own =
        pick->source == TSI_PICK_STEERED ||
        (pick->source == TSI_PICK_OWN && pick->job->ops[op].target_mode != TSI_TARGET_KEEP);
    return !is_own && tsi_sched_share_is_full(sched, worker, pick->job);
}

// Decides whether a task should run on another worker. If so, it returns true and sets `*outcome`.
static bool
pass_on(struct tsi_sched *sched, struct tsi_sched_worker *worker, const struct tsi_sched_pick *pick,
        uint32_t op, enum outcome *outcome)
{
    struct tsi_sched_job *job = pick->job;
    *outcome = GIVEN;
    if (!tsi_sched_pickle_admits(worker, job)) {
        tsi_sched_pickle_pass_on(sched, worker, pick);
        return true;
    }
    const uint32_t other = find_other_worker(sched, worker, pick, op);
    if (other != TSI_SLOT_NONE) {
        tsi_sched_ready_take(sched, worker, pick);
        if (!tsi_sched_ready_steer(sched, job, pick->task, other)) {
            tsi_sched_job_doom_memory(sched, job);
        }
        return true;
    }
    if ((worker->apart > 0 || job->attempts.count > 0) &&
        tsi_sched_blame_separates(sched, worker, job, pick->task)) {
        *outcome = leave_to_others(sched, worker, pick);
        return true;
    }
    if (sched->worker_count > 1 && should_decline(sched, worker, pick, op)) {
        *outcome = pick->source == TSI_PICK_OWN ? leave_to_others(sched, worker, pick) : NOTHING;
        tsi_sched_share_decline(sched, worker, job);
        return true;
    }
    return false;
}

static enum tsi_sched_steal
choose_steal(const struct tsi_sched_worker *worker)
{
    if (worker->declined_job != TSI_JOB_NONE) {
        return TSI_STEAL_NOTHING;
    }
    if (tsi_sched_worker_busy(worker) < (uint32_t)worker->threads) {
        return TSI_STEAL_ALL;
    }
    return tsi_sched_link_is_long(worker->delay_us) ? TSI_STEAL_STRIPES : TSI_STEAL_NOTHING;
}

// Gives a worker the best task there is for it.
static enum outcome
give_next(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    struct tsi_sched_pick pick;
    if (!tsi_sched_ready_peek(sched, worker, choose_steal(worker), &pick)) {
        return NOTHING;
    }
    struct tsi_sched_job *job = pick.job;
    const uint32_t op = tsi_sched_job_op(job, pick.task);
    enum outcome outcome;
    if (pass_on(sched, worker, &pick, op, &outcome)) {
        return outcome;
    }
    const size_t location_first = worker->locations.count;
    struct tsi_sched_missing missing = {0};
    const bool listed = !tsi_sched_walk_has_deps(job, op) ||
                        tsi_sched_inputs_locate(sched, worker, job, op, pick.task, &missing);
    const uint64_t bytes = tsi_sched_attempt_bytes(job, op, pick.task, &missing);
    if (listed &&
        (missing.must_wait || is_early(sched, worker, &job->ops[op], bytes, missing.bytes))) {
        worker->locations.count = location_first;
        return NOTHING;
    }
    if (!listed || !fits(sched, worker, bytes)) {
        worker->locations.count = location_first;
        if (listed) {
            worker->unfit = (struct tsi_sched_unfit){job->id, op, worker->next_sequence};
            return NO_ROOM;
        }
    }
    tsi_sched_ready_take(sched, worker, &pick);
    if (!listed ||
        !tsi_sched_attempt_begin(sched, worker, job, pick.task, location_first, &missing)) {
        worker->locations.count = location_first;
        tsi_sched_job_doom_memory(sched, job);
        return GIVEN;
    }
    if (tsi_sched_walk_has_users(job, op)) {
        tsi_sched_follow_add(sched, worker, job);
    }
    return GIVEN;
}

// How many tasks a worker may have after its threads have theirs, if `queued` were left when the
// first one got its share. One that is far away needs more: when it has done them, it gets the next
// only after a while.
static uint32_t
prefetch_of(const struct tsi_sched *sched, const struct tsi_sched_worker *worker, uint64_t queued)
{
    const uint64_t share =
        tsi_sched_link_is_long(worker->delay_us)
            ? worker->outstanding + (queued + sched->worker_count - 1) / sched->worker_count
            : sched->queued / sched->worker_count + 1;
    const uint64_t most =
        tsi_sched_prefetch_max((uint64_t)sched->config.prefetch, worker->delay_us);
    return (uint32_t)tsi_number_smaller_u64(share + worker->waiting, most);
}

// How long all that a worker has may take.
static uint64_t
enough_us(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    return (tsi_sched_rhythm_prefetch_us(sched, worker) + worker->delay_us) *
           (uint64_t)worker->threads;
}

static bool
is_busy_for_long(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    return tsi_sched_worker_busy(worker) > (uint32_t)worker->threads &&
           worker->queued_us > enough_us(sched, worker);
}

// Whether so little is missing that it is not worth a message yet.
static bool
is_nearly_full(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    const uint64_t most = enough_us(sched, worker);
    const uint32_t busy = tsi_sched_worker_busy(worker);
    if (busy <= (uint32_t)worker->threads || worker->queued_us < most / 2) {
        return false;
    }
    const uint64_t each = worker->queued_us / busy;
    return each >= REFILL_US_MIN && worker->queued_us + REFILL_TASKS * each > most;
}

// Fills one worker up to `most` tasks; false if it got none. Tasks that wait are dealt a few in
// each round, so that all workers get about as many.
static bool
fill(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t most, bool *looked)
{
    const uint32_t waiting_max = worker->waiting + (uint32_t)worker->threads;
    bool any = false;
    const uint64_t slots =
        TSI_PLANTED(overfull_worker) ? UINT32_MAX : tsi_sched_attempt_slots(sched, worker);
    while (worker->outstanding - worker->following < most && worker->outstanding < slots &&
           worker->waiting < waiting_max && !is_busy_for_long(sched, worker) &&
           !(sched->is_shared && tsi_sched_fair_is_occupied(worker))) {
        const enum outcome outcome = give_next(sched, worker);
        if (outcome == GIVEN) {
            any = true;
            continue;
        }
        tsi_sched_bits_clear(sched->hungry.items, worker->slot);
        if (outcome == NOTHING) {
            tsi_sched_wake_later(sched, worker);
        }
        *looked = true;
        break;
    }
    return any;
}

// The end of a stripe is not kept back for others, since nobody else would take it.
static bool
fill_remnant(struct tsi_sched *sched, struct tsi_sched_worker *worker, bool *looked)
{
    const uint32_t left = tsi_sched_ready_count_remnant(sched, worker);
    return left > 0 && fill(sched, worker, worker->outstanding - worker->following + left, looked);
}

enum level { ONE_TASK, THREADS, PREFETCH, LEVELS };

static uint32_t
most_at(const struct tsi_sched *sched, const struct tsi_sched_worker *worker, enum level level,
        uint64_t queued)
{
    switch (level) {
    case ONE_TASK:
        return 1;
    case THREADS:
        return (uint32_t)worker->threads;
    default:
        return TSI_PLANTED(overfull_worker)
                   ? UINT32_MAX
                   : (uint32_t)worker->threads + prefetch_of(sched, worker, queued);
    }
}

// The next worker to look at. Starving ones count only if there is an offer.
static uint32_t
next_slot(struct tsi_sched *sched, bool has_offer, enum level level, uint32_t from)
{
    static const enum tsi_sched_need needs[LEVELS] = {
        [ONE_TASK] = TSI_NEEDS_FIRST, [THREADS] = TSI_NEEDS_MORE, [PREFETCH] = TSI_NEEDS_RESERVE};
    return has_offer ? tsi_sched_wake_next(sched, needs[level], from)
                     : tsi_sched_bits_next(sched->hungry.items, sched->hungry.count, from);
}

bool
tsi_sched_assign_run(struct tsi_sched *sched)
{
    bool any = false;
    tsi_sched_broadcast_wake(sched);
    tsi_sched_share_review(sched);
    sched->steals_pay = sched->splits_pay = true;
    const bool has_offer = sched->has_offer;
    sched->has_offer = false;
    for (enum level level = ONE_TASK; level < LEVELS; level++) {
        const uint64_t queued = sched->queued;
        uint32_t slot = next_slot(sched, has_offer, level, 0);
        for (; slot != TSI_SLOT_NONE; slot = next_slot(sched, has_offer, level, slot + 1)) {
            struct tsi_sched_worker *worker = sched->workers.items[slot];
            bool looked = false;
            if (!tsi_sched_worker_is_open(sched, worker)) {
                tsi_sched_bits_clear(sched->hungry.items, slot);
                continue;
            }
            if (level < PREFETCH || !is_nearly_full(sched, worker)) {
                const uint32_t most = most_at(sched, worker, level, queued);
                any = fill(sched, worker, most, &looked) || any;
                any = (level == PREFETCH && !looked && fill_remnant(sched, worker, &looked)) || any;
            }
            const bool has_free_thread =
                worker->waiting > 0 && tsi_sched_worker_busy(worker) < (uint32_t)worker->threads;
            if (level == PREFETCH && !looked && !has_free_thread) {
                tsi_sched_bits_clear(sched->hungry.items, slot);
            }
        }
    }
    return any;
}
