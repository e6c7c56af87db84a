// SPDX-License-Identifier: Apache-2.0
//
// A stripe takes tasks of one job while it is open. It ends when it is long enough and the
// activation comes to the next group of tasks with a common user, or when it is twice as long as
// that. How long is enough: half of what a worker would get if all got the same, so that the last
// stripes are still small enough to share, and a multiple of the fan-in of reductions.

#include "scheduler/core/sched_stripes.h"

#include "scheduler/core/sched_steal.h"

enum { STRIPE_TASKS_MAX = 1024, REMNANT_TASKS_MAX = 4 * TSI_FOLD_FANIN };

static size_t
reckon_length(const struct tsi_sched_job *job, uint32_t op, uint64_t workers)
{
    uint64_t length = (job->ops[op].count + 2 * workers - 1) / (2 * workers);
    length = length < STRIPE_TASKS_MAX ? length : STRIPE_TASKS_MAX;
    return (size_t)(length < TSI_FOLD_FANIN ? length : length / TSI_FOLD_FANIN * TSI_FOLD_FANIN);
}

// How many tasks of operation `op` make a stripe. The last answer is remembered: it takes
// divisions.
static size_t
stripe_length(const struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op)
{
    const uint32_t workers = sched->worker_count > 0 ? sched->worker_count : 1;
    struct tsi_sched_stripe_length *known = &job->stripe_length;
    if (known->op != op || known->workers != workers) {
        *known = (struct tsi_sched_stripe_length){op, workers, reckon_length(job, op, workers)};
    }
    return known->length;
}

// Puts a stripe among those without an owner, mostly at the end.
static void
add_free_stripe(struct tsi_sched *sched, uint32_t at)
{
    struct tsi_sched_stripes *stripes = &sched->stripes;
    struct tsi_sched_stripe *items = stripes->items.items;
    const uint32_t rank = items[at].rank;
    uint32_t *place = &stripes->first;
    if (stripes->first != TSI_STRIPE_NONE &&
        !tsi_sched_rank_before(rank, items[stripes->last].rank)) {
        place = &items[stripes->last].next;
    }
    while (*place != TSI_STRIPE_NONE && !tsi_sched_rank_before(rank, items[*place].rank)) {
        place = &items[*place].next;
    }
    items[at].owner = TSI_SLOT_NONE;
    items[at].next = *place;
    *place = at;
    if (items[at].next == TSI_STRIPE_NONE) {
        stripes->last = at;
    }
}

void
tsi_sched_ready_free_own(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    while (worker->stripe != TSI_STRIPE_NONE) {
        const uint32_t at = worker->stripe;
        const struct tsi_sched_stripe *stripe = &sched->stripes.items.items[at];
        sched->stealable -= stripe->tasks.count - stripe->first;
        worker->stripe = stripe->next;
        add_free_stripe(sched, at);
        tsi_sched_wake_all(sched);
    }
}

// An empty stripe, TSI_STRIPE_NONE when memory is out.
static uint32_t
new_stripe(struct tsi_sched *sched, uint32_t job_slot)
{
    struct tsi_sched_stripes *stripes = &sched->stripes;
    uint32_t at = stripes->unused;
    if (at != TSI_STRIPE_NONE) {
        stripes->unused = stripes->items.items[at].next;
    } else {
        if (!tsi_vec_reserve(&stripes->items, 1)) {
            return TSI_STRIPE_NONE;
        }
        at = (uint32_t)stripes->items.count++;
        stripes->items.items[at] = (struct tsi_sched_stripe){0};
    }
    struct tsi_sched_stripe *stripe = &stripes->items.items[at];
    stripe->job_slot = job_slot;
    stripe->ticket = tsi_sched_ticket_new(sched);
    stripe->first = 0;
    stripe->owner = TSI_SLOT_NONE;
    stripe->next = TSI_STRIPE_NONE;
    tsi_vec_clear(&stripe->tasks);
    return at;
}

// Takes an owned or just made stripe out of use.
static void
free_stripe(struct tsi_sched *sched, uint32_t at)
{
    struct tsi_sched_stripes *stripes = &sched->stripes;
    struct tsi_sched_stripe *stripe = &stripes->items.items[at];
    struct tsi_sched_job *job = sched->jobs.items[stripe->job_slot];
    if (stripe->owner != TSI_SLOT_NONE) {
        uint32_t *place = &sched->workers.items[stripe->owner]->stripe;
        while (*place != at) {
            place = &stripes->items.items[*place].next;
        }
        *place = stripe->next;
        sched->stealable -= stripe->tasks.count - stripe->first;
    }
    if (job != NULL && job->open_stripe == at) {
        job->open_stripe = TSI_STRIPE_NONE;
    }
    stripe->ticket = 0;
    stripe->owner = TSI_SLOT_NONE;
    stripe->next = stripes->unused;
    stripes->unused = at;
}

static bool
needs_stripe(const struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op)
{
    const bool has_stripe = job->open_stripe != TSI_STRIPE_NONE;
    if (job->grain.stripe_bytes > 0) {
        return tsi_sched_grain_add(job, op, has_stripe);
    }
    const size_t length = stripe_length(sched, job, op);
    const bool alone = job->ops[op].target_mode != TSI_SCHED_NO_TARGET;
    return !has_stripe || sched->stripes.items.items[job->open_stripe].tasks.count >=
                              (alone ? length : 2 * length);
}

bool
tsi_sched_ready_push_stripe(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                            uint32_t task)
{
    struct tsi_sched_stripes *stripes = &sched->stripes;
    if (needs_stripe(sched, job, op)) {
        const uint32_t made = new_stripe(sched, job->slot);
        if (made == TSI_STRIPE_NONE) {
            return false;
        }
        stripes->items.items[made].rank = job->tasks[task].where;
        add_free_stripe(sched, made);
        job->open_stripe = made;
    }
    struct tsi_sched_stripe *stripe = &stripes->items.items[job->open_stripe];
    if (!tsi_vec_push(&stripe->tasks, task)) {
        return false;
    }
    job->tasks[task].link = stripe->ticket;
    if (stripe->owner != TSI_SLOT_NONE) {
        sched->stealable++;
        tsi_sched_maxima_raise(&sched->longest, stripe->owner, stripe->tasks.count - stripe->first);
        tsi_sched_wake(sched, stripe->owner);
    }
    if (stripe->tasks.count == 1 || stripe->owner != TSI_SLOT_NONE) {
        tsi_sched_wake_all(sched);
    }
    return true;
}

void
tsi_sched_ready_cut(struct tsi_sched *sched, struct tsi_sched_job *job)
{
    if (job->open_stripe == TSI_STRIPE_NONE || job->grain.stripe_bytes > 0) {
        return;
    }
    const struct tsi_sched_stripe *open = &sched->stripes.items.items[job->open_stripe];
    const uint32_t op = tsi_sched_job_op(job, open->tasks.items[0]);
    if (open->tasks.count >= stripe_length(sched, job, op)) {
        job->open_stripe = TSI_STRIPE_NONE;
    }
}

static void
own_stripe(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at)
{
    struct tsi_sched_stripe *stripe = &sched->stripes.items.items[at];
    stripe->owner = worker->slot;
    stripe->next = worker->stripe;
    worker->stripe = at;
    sched->stealable += stripe->tasks.count - stripe->first;
    tsi_sched_maxima_raise(&sched->longest, worker->slot, stripe->tasks.count - stripe->first);
}

bool
tsi_sched_stripes_take_free(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    struct tsi_sched_stripes *stripes = &sched->stripes;
    const uint32_t at = stripes->first;
    if (at == TSI_STRIPE_NONE) {
        return false;
    }
    stripes->first = stripes->items.items[at].next;
    own_stripe(sched, worker, at);
    return true;
}

// How many tasks are the second half of a stripe. Ranks leave a gap where users were visited
// between two tasks, the wider the less these have in common; it is parted at the widest.
static size_t
second_half(const struct tsi_sched *sched, const struct tsi_sched_stripe *stripe)
{
    const struct tsi_sched_task *records = sched->jobs.items[stripe->job_slot]->tasks;
    const uint32_t *tasks = stripe->tasks.items + stripe->first;
    const size_t count = stripe->tasks.count - stripe->first;
    const size_t half = (count + 1) / 2;
    const size_t middle = count - (half < TSI_FOLD_FANIN ? half : half - half % TSI_FOLD_FANIN);
    size_t best = middle;
    uint32_t widest = 0;
    for (size_t i = 0; i < count / 2; i++) {
        const size_t at = i % 2 == 0 ? middle - i / 2 : middle + (i + 1) / 2;
        const uint32_t gap = records[tasks[at]].where - records[tasks[at - 1]].where;
        best = gap > widest ? at : best;
        widest = gap > widest ? gap : widest;
    }
    return count - best;
}

// The longest stripe of a worker and what is left of it; TSI_STRIPE_NONE if all are empty.
static uint32_t
find_longest(const struct tsi_sched *sched, uint32_t slot, size_t *most)
{
    uint32_t longest = TSI_STRIPE_NONE;
    *most = 0;
    for (uint32_t at = sched->workers.items[slot]->stripe; at != TSI_STRIPE_NONE;) {
        const struct tsi_sched_stripe *stripe = &sched->stripes.items.items[at];
        const size_t left = stripe->tasks.count - stripe->first;
        longest = left > *most ? at : longest;
        *most = left > *most ? left : *most;
        at = stripe->next;
    }
    return longest;
}

static uint64_t
measure_stripes(const struct tsi_sched *sched, uint32_t slot)
{
    size_t most = 0;
    (void)find_longest(sched, slot, &most);
    return most;
}

bool
tsi_sched_ready_has_stripes(struct tsi_sched *sched)
{
    return sched->stealable > 0 &&
           tsi_sched_maxima_find(&sched->longest, measure_stripes, sched) != TSI_SLOT_NONE;
}

// The task with the largest chunk among some of the last `count` of a stripe.
static uint32_t
find_largest(const struct tsi_sched *sched, const struct tsi_sched_stripe *stripe, size_t count)
{
    struct tsi_sched_job *job = sched->jobs.items[stripe->job_slot];
    uint32_t largest = tsi_vec_last(&stripe->tasks);
    for (size_t i = 1; i < count && i < 2 * (size_t)TSI_FOLD_FANIN; i++) {
        const uint32_t task = stripe->tasks.items[stripe->tasks.count - 1 - i];
        if (job->ops[tsi_sched_job_op(job, task)].bytes_max >
            job->ops[tsi_sched_job_op(job, largest)].bytes_max) {
            largest = task;
        }
    }
    return largest;
}

bool
tsi_sched_stripes_split(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    const uint32_t owner = tsi_sched_maxima_find(&sched->longest, measure_stripes, sched);
    if (owner == TSI_SLOT_NONE) {
        return false;
    }
    size_t most = 0;
    const uint32_t longest = find_longest(sched, owner, &most);
    const size_t moved = second_half(sched, &sched->stripes.items.items[longest]);
    const struct tsi_sched_stripe *found = &sched->stripes.items.items[longest];
    sched->splits_pay = tsi_sched_steal_splits(sched, sched->jobs.items[found->job_slot],
                                               find_largest(sched, found, moved), moved,
                                               sched->workers.items[owner]);
    const uint32_t made = sched->splits_pay ? new_stripe(sched, found->job_slot) : TSI_STRIPE_NONE;
    if (made == TSI_STRIPE_NONE) {
        return false;
    }
    struct tsi_sched_stripe *from = &sched->stripes.items.items[longest];
    struct tsi_sched_stripe *to = &sched->stripes.items.items[made];
    if (!tsi_vec_reserve(&to->tasks, moved)) {
        free_stripe(sched, made);
        return false;
    }
    struct tsi_sched_job *job = sched->jobs.items[from->job_slot];
    for (size_t i = from->tasks.count - moved; i < from->tasks.count; i++) {
        const uint32_t task = from->tasks.items[i];
        if (tsi_sched_ticket_job(sched, from->job_slot, task, from->ticket) != NULL) {
            job->tasks[task].link = to->ticket;
            to->tasks.items[to->tasks.count++] = task;
        }
    }
    to->rank = from->rank;
    // Tasks that have a user in common with its last one are still to come.
    if (job->open_stripe == longest && moved < most && to->tasks.count > 0 &&
        job->ops[tsi_sched_job_op(job, to->tasks.items[0])].target_mode == TSI_SCHED_NO_TARGET) {
        job->open_stripe = made;
    }
    from->tasks.count -= moved;
    sched->stealable -= moved;
    if (from->tasks.count == from->first) {
        free_stripe(sched, longest);
    }
    own_stripe(sched, worker, made);
    return true;
}

uint32_t
tsi_sched_ready_count_remnant(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    if (worker->stripe == TSI_STRIPE_NONE) {
        return 0;
    }
    const struct tsi_sched_stripe *stripe = &sched->stripes.items.items[worker->stripe];
    const size_t left = stripe->tasks.count - stripe->first;
    const bool is_short = left > 0 && left <= REMNANT_TASKS_MAX;
    return is_short && sched->jobs.items[stripe->job_slot]->grain.stripe_bytes > 0 ? (uint32_t)left
                                                                                   : 0;
}

// Whether an empty stripe stays with its owner, because the neighbours of its tasks are to come.
static bool
awaits_more(const struct tsi_sched *sched, uint32_t at)
{
    const struct tsi_sched_job *job = sched->jobs.items[sched->stripes.items.items[at].job_slot];
    return job != NULL && job->open_stripe == at && job->grain.stripe_bytes > 0 &&
           tsi_sched_job_has_demands(job);
}

bool
tsi_sched_stripes_peek(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                       struct tsi_sched_pick *pick)
{
    bool any = false;
    uint32_t next = TSI_STRIPE_NONE;
    for (uint32_t at = worker->stripe; at != TSI_STRIPE_NONE; at = next) {
        struct tsi_sched_stripe *stripe = &sched->stripes.items.items[at];
        next = stripe->next;
        struct tsi_sched_pick found = {.source = TSI_PICK_STRIPE, .from = at};
        while (found.job == NULL && stripe->first < stripe->tasks.count) {
            found.task = stripe->tasks.items[stripe->first];
            found.job = tsi_sched_ticket_job(sched, stripe->job_slot, found.task, stripe->ticket);
            if (found.job == NULL) {
                stripe->first++;
                sched->stealable--;
            }
        }
        if (found.job == NULL) {
            if (!awaits_more(sched, at)) {
                free_stripe(sched, at);
            }
            continue;
        }
        stripe->rank = tsi_sched_pick_rank(&found);
        if (!any || tsi_sched_rank_before(tsi_sched_pick_rank(&found), tsi_sched_pick_rank(pick))) {
            *pick = found;
            any = true;
        }
    }
    return any;
}

uint32_t
tsi_sched_ready_front(struct tsi_sched *sched)
{
    const struct tsi_sched_stripe *items = sched->stripes.items.items;
    uint32_t front = sched->stripes.first != TSI_STRIPE_NONE ? items[sched->stripes.first].rank
                                                             : sched->rank_now;
    const size_t owners = tsi_sched_ready_has_stripes(sched) ? sched->workers.count : 0;
    for (size_t i = 0; i < owners; i++) {
        uint32_t at = sched->workers.items[i]->stripe;
        for (; at != TSI_STRIPE_NONE; at = items[at].next) {
            if (items[at].first < items[at].tasks.count &&
                tsi_sched_rank_before(items[at].rank, front)) {
                front = items[at].rank;
            }
        }
    }
    return front;
}
