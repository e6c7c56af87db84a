// SPDX-License-Identifier: Apache-2.0
//
// A worker without ready tasks of its own, or with later ones of another job, takes the first
// stripe without an owner, else the second half of the longest stripe of another, else from the end
// of the fullest heap of another. This is work stealing (Blumofe and Leiserson, "Scheduling
// Multithreaded Computations by Work Stealing", 1999), done in the scheduler's books and so without
// messages.

#include "scheduler/core/sched_ready.h"

#include "engine/base/saturate.h"
#include "scheduler/core/sched_steal.h"
#include "scheduler/core/sched_stripes.h"

enum { CUTS_SKIPPED_MAX = 256 };

static bool
push_heap(struct tsi_sched *sched, struct tsi_sched_heap *heap, struct tsi_sched_job *job,
          uint32_t task)
{
    struct tsi_sched_task *record = &job->tasks[task];
    const struct tsi_sched_place place = {record->where, job->slot, task,
                                          tsi_sched_ticket_new(sched)};
    if (!tsi_sched_heap_push(heap, &place)) {
        return false;
    }
    record->link = place.ticket;
    return true;
}

bool
tsi_sched_ready_push(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                     uint32_t slot)
{
    struct tsi_sched_heap *heap =
        slot == TSI_SLOT_NONE ? &sched->loose : &sched->workers.items[slot]->heap;
    if (!push_heap(sched, heap, job, task)) {
        return false;
    }
    if (slot == TSI_SLOT_NONE) {
        tsi_sched_wake_all(sched);
        return true;
    }
    sched->stealable++;
    tsi_sched_maxima_raise(&sched->fullest, slot, heap->places.count);
    tsi_sched_wake(sched, slot);
    if (heap->places.count > 1) {
        tsi_sched_wake_all(sched);
    }
    return true;
}

bool
tsi_sched_ready_steer(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                      uint32_t slot)
{
    tsi_sched_wake(sched, slot);
    tsi_sched_health_recall(sched, sched->workers.items[slot]);
    return push_heap(sched, &sched->workers.items[slot]->steered, job, task);
}

bool
tsi_sched_ready_push_scattered(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    tsi_sched_wake_all(sched);
    return push_heap(sched, &sched->scattered, job, task);
}

static bool
peek_heap(struct tsi_sched *sched, struct tsi_sched_heap *heap, bool counts,
          enum tsi_sched_pick_source source, struct tsi_sched_pick *pick)
{
    while (heap->places.count > 0) {
        const struct tsi_sched_place *top = &heap->places.items[0];
        struct tsi_sched_job *job =
            tsi_sched_ticket_job(sched, top->job_slot, top->task, top->ticket);
        if (job != NULL) {
            *pick = (struct tsi_sched_pick){source, 0, job, top->task};
            return true;
        }
        tsi_sched_heap_remove(heap, 0);
        sched->stealable -= counts ? 1 : 0;
    }
    return false;
}

// The last place in a heap whose task does not cut a chunk and so may go elsewhere; the very last
// if none is found.
static size_t
last_movable(const struct tsi_sched *sched, const struct tsi_sched_heap *heap)
{
    const size_t last = heap->places.count - 1;
    for (size_t i = 0; i <= last && i < CUTS_SKIPPED_MAX; i++) {
        const struct tsi_sched_place *place = &heap->places.items[last - i];
        struct tsi_sched_job *job =
            tsi_sched_ticket_job(sched, place->job_slot, place->task, place->ticket);
        if (job != NULL ? !job->ops[tsi_sched_job_op(job, place->task)].cuts : i == 0) {
            return last - i;
        }
    }
    return last;
}

static uint64_t
measure_heap(const struct tsi_sched *sched, uint32_t slot)
{
    return sched->workers.items[slot]->heap.places.count;
}

// That place in the fullest heap, if moving it pays. The worker's own heap is empty.
static bool
peek_stolen(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
            struct tsi_sched_pick *pick)
{
    for (;;) {
        const uint32_t slot = tsi_sched_maxima_find(&sched->fullest, measure_heap, sched);
        if (slot == TSI_SLOT_NONE) {
            return false;
        }
        struct tsi_sched_worker *victim = sched->workers.items[slot];
        const struct tsi_sched_place *last =
            &victim->heap.places.items[last_movable(sched, &victim->heap)];
        struct tsi_sched_job *job =
            tsi_sched_ticket_job(sched, last->job_slot, last->task, last->ticket);
        if (job == NULL) {
            victim->heap.places.count--;
            sched->stealable--;
            continue;
        }
        *pick = (struct tsi_sched_pick){TSI_PICK_STOLEN, victim->slot, job, last->task};
        sched->steals_pay = tsi_sched_steal_pays(sched, job, last->task, worker, victim);
        return sched->steals_pay;
    }
}

// The best of what the worker owns and of what is loose; false if there is none.
static bool
peek_own(struct tsi_sched *sched, struct tsi_sched_worker *worker, struct tsi_sched_pick *pick)
{
    struct tsi_sched_pick found[4];
    int count = 0;
    if (worker->heap.places.count + worker->steered.places.count + sched->loose.places.count == 0) {
        return tsi_sched_stripes_peek(sched, worker, pick);
    }
    if (worker->heap.places.count > 0) {
        count += peek_heap(sched, &worker->heap, true, TSI_PICK_OWN, &found[count]) ? 1 : 0;
    }
    if (worker->steered.places.count > 0) {
        count += peek_heap(sched, &worker->steered, false, TSI_PICK_STEERED, &found[count]) ? 1 : 0;
    }
    if (sched->loose.places.count > 0) {
        count += peek_heap(sched, &sched->loose, false, TSI_PICK_LOOSE, &found[count]) ? 1 : 0;
    }
    count += tsi_sched_stripes_peek(sched, worker, &found[count]) ? 1 : 0;
    for (int i = 0; i < count; i++) {
        if (i == 0 ||
            tsi_sched_rank_before(tsi_sched_pick_rank(&found[i]), tsi_sched_pick_rank(pick))) {
            *pick = found[i];
        }
    }
    return count > 0;
}

// Whether the worker should fetch a block before it runs its own tasks. It may if those are no more
// than the readers of one block, and if half of its memory holds the parts and the new block.
static bool
should_fetch_ahead(const struct tsi_sched_worker *worker, const struct tsi_sched_pick *block)
{
    struct tsi_sched_job *job = block->job;
    const uint64_t bytes =
        worker->reserved_bytes + 2 * job->ops[tsi_sched_job_op(job, block->task)].bytes_max;
    return worker->gathering == 0 &&
           worker->heap.places.count <= job->tasks[block->task].users_left &&
           bytes <= worker->memory_bytes / 2 &&
           worker->held_bytes + bytes <=
               tsi_saturate_add(worker->memory_bytes, worker->spill_bytes);
}

// Replaces the worker's own pick, if it has `any`, by a scattered task. Returns whether it did.
static bool
prefer_scattered(struct tsi_sched *sched, const struct tsi_sched_worker *worker, bool any,
                 struct tsi_sched_pick *pick)
{
    struct tsi_sched_pick block;
    if (!peek_heap(sched, &sched->scattered, false, TSI_PICK_SCATTERED, &block)) {
        return false;
    }
    // The last blocks go to whoever is first.
    const uint32_t threads = (uint32_t)worker->threads;
    const uint64_t share = sched->scattered.places.count / sched->worker_count + 1;
    if (worker->gathering >= threads || worker->gathering >= share) {
        return false;
    }
    const bool is_due =
        any ? tsi_sched_rank_before(tsi_sched_pick_rank(&block), tsi_sched_pick_rank(pick))
            : tsi_sched_worker_busy(worker) < threads;
    if (!is_due && !((!any || pick->job == block.job) && should_fetch_ahead(worker, &block))) {
        return false;
    }
    *pick = block;
    return true;
}

// Whether the worker should take a stripe: it has nothing (`pick` NULL), or another job's turn is
// earlier than that of the task that it would run.
static bool
wants_stripe(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
             const struct tsi_sched_pick *pick)
{
    const uint32_t at = sched->stripes.first;
    if (at == TSI_STRIPE_NONE) {
        return false;
    }
    const struct tsi_sched_stripe *stripe = &sched->stripes.items.items[at];
    const struct tsi_sched_job *job = sched->jobs.items[stripe->job_slot];
    if (job != NULL && job->id == worker->declined_job) {
        return false;
    }
    return pick == NULL || (stripe->job_slot != pick->job->slot &&
                            tsi_sched_rank_before(stripe->rank, tsi_sched_pick_rank(pick)));
}

bool
tsi_sched_ready_peek(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                     enum tsi_sched_steal steal, struct tsi_sched_pick *pick)
{
    bool any = peek_own(sched, worker, pick);
    while (wants_stripe(sched, worker, any ? pick : NULL) &&
           tsi_sched_stripes_take_free(sched, worker)) {
        any = peek_own(sched, worker, pick);
    }
    if (sched->scattered.places.count > 0 && prefer_scattered(sched, worker, any, pick)) {
        return true;
    }
    while (!any && steal != TSI_STEAL_NOTHING && sched->stealable > 0 && sched->splits_pay &&
           tsi_sched_stripes_split(sched, worker)) {
        any = tsi_sched_stripes_peek(sched, worker, pick);
    }
    return any || (steal == TSI_STEAL_ALL && sched->steals_pay && sched->stealable > 0 &&
                   peek_stolen(sched, worker, pick));
}

void
tsi_sched_ready_take(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                     const struct tsi_sched_pick *pick)
{
    switch (pick->source) {
    case TSI_PICK_OWN:
        tsi_sched_heap_remove(&worker->heap, 0);
        sched->stealable--;
        break;
    case TSI_PICK_STEERED:
        tsi_sched_heap_remove(&worker->steered, 0);
        break;
    case TSI_PICK_LOOSE:
        tsi_sched_heap_remove(&sched->loose, 0);
        break;
    case TSI_PICK_SCATTERED:
        tsi_sched_heap_remove(&sched->scattered, 0);
        break;
    case TSI_PICK_STRIPE:
        sched->stripes.items.items[pick->from].first++;
        sched->stealable--;
        break;
    case TSI_PICK_STOLEN: {
        struct tsi_sched_heap *heap = &sched->workers.items[pick->from]->heap;
        tsi_sched_heap_remove(heap, last_movable(sched, heap));
        sched->stealable--;
        break;
    }
    }
}
