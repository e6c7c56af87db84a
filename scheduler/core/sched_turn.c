// SPDX-License-Identifier: Apache-2.0
//
// Whose turn it is to have tasks activated, and when enough is open.
//
// Enough tasks are ready when the workers' threads have work for two periods (sched_rhythm.h) and
// RESERVE_US, by the average duration of tasks, within bounds for each thread; before anything is
// known of durations, a few for each. Where workers are far away it is work for as much longer as
// it takes to hear from them, and of a job of which nothing has run as much as they may get if its
// tasks turn out to be short. A client gets its share of that by the number of clients that have
// something to activate. A job with large chunks needs enough for each worker to have tasks of its
// own (sched_grain.h).
//
// A further target is opened if not too many tasks wait and if the workers have memory left; but as
// many as there are threads may always be open, since somebody has to go on. So may those whose
// inputs are there: with few of them to choose from, workers would take each other's. Chunks to be
// delivered wait until the client has taken earlier ones.

#include "engine/base/number.h"
#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_link.h"
#include "scheduler/core/sched_order.h"
#include "scheduler/core/sched_rhythm.h"

enum {
    RESERVE_US = 10000,
    RESERVE_OF_THREAD_MIN = 4,
    RESERVE_OF_THREAD_MAX = 1024,
    RESERVE_OF_THREAD_AT_FIRST = 16,
    CROWDED_STEP = 16, // workers for each time that an old answer is taken
};

static uint64_t
reserve_max(const struct tsi_sched *sched)
{
    return tsi_sched_prefetch_max(RESERVE_OF_THREAD_MAX, sched->delay_us);
}

static uint64_t
reserve(const struct tsi_sched *sched)
{
    const uint64_t delay_us = sched->delay_us;
    const uint64_t most = reserve_max(sched);
    uint64_t of_thread = (RESERVE_US + 2 * (uint64_t)tsi_sched_rhythm_period_us(sched) + delay_us) /
                         (sched->duration_us / 16 + 1);
    of_thread = of_thread < RESERVE_OF_THREAD_MIN ? RESERVE_OF_THREAD_MIN : of_thread;
    of_thread = of_thread > most ? most : of_thread;
    if (sched->tasks_done == 0) {
        of_thread = RESERVE_OF_THREAD_AT_FIRST;
    }
    // What a worker can take at once hardly grows with its threads. Activating more than that would
    // only delay its first tasks.
    return tsi_number_smaller_u64(of_thread * sched->threads,
                                  2 * most * sched->worker_count +
                                      (uint64_t)RESERVE_OF_THREAD_MIN * sched->threads);
}

// Whether the workers' memory is so full that nothing more should be begun. With many workers it is
// looked at now and then.
static bool
is_crowded(struct tsi_sched *sched)
{
    if (sched->crowded_age * CROWDED_STEP < sched->worker_count) {
        sched->crowded_age++;
        return sched->crowded;
    }
    sched->crowded_age = 0;
    uint64_t taken = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        taken += worker->peer == TSI_PEER_NONE ? 0 : worker->held_bytes + worker->reserved_bytes;
    }
    sched->crowded = taken / 7 > sched->memory_bytes / 10;
    return sched->crowded;
}

// The targets of which the smallest part is open; NULL if all are.
static struct tsi_sched_cursor *
next_cursor(struct tsi_sched_job *job)
{
    struct tsi_sched_cursor *best = NULL;
    for (uint32_t i = job->cursor_first; i < job->cursor_count && job->cursors_open > 0; i++) {
        struct tsi_sched_cursor *cursor = &job->cursors[i];
        if (cursor->next == cursor->count) {
            job->cursor_first += best == NULL ? 1 : 0;
            continue;
        }
        if (best == NULL ||
            (uint64_t)cursor->next * best->count < (uint64_t)best->next * cursor->count) {
            best = cursor;
        }
        if (job->cursor_count > TSI_TRAVERSAL_TARGETS_IN_STEP_MAX) {
            break;
        }
    }
    return best;
}

// Whether nothing has to be made for a task.
static bool
has_inputs_at_hand(const struct tsi_sched_job *job, uint32_t op, uint32_t task)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    tsi_sched_walk_deps(&walk, job, op, task);
    while (tsi_sched_walk_next_dep(&walk, &dep)) {
        if (job->ops[walk.op].work != TSI_WORK_KEPT && !tsi_sched_task_is_there(&job->tasks[dep])) {
            return false;
        }
    }
    return tsi_sched_walk_has_deps(job, op);
}

// Opens the next target; false if none may be opened now.
static bool
open_next(struct tsi_sched *sched, struct tsi_sched_job *job, bool crowded)
{
    struct tsi_sched_cursor *cursor = next_cursor(job);
    if (cursor == NULL) {
        return false;
    }
    const uint32_t task = job->ops[cursor->op].base + cursor->next;
    if (job->targets_active >= sched->threads &&
        (job->counts[TSI_TASK_WAITING] >= TSI_SCHED_WAITING_MAX ||
         (crowded && !has_inputs_at_hand(job, cursor->op, task)))) {
        return false;
    }
    if (!tsi_sched_order_may_deliver(sched, job, cursor->op, task)) {
        return false;
    }
    cursor->next++;
    job->cursors_open -= cursor->next == cursor->count ? 1 : 0;
    return tsi_sched_order_open(sched, job, cursor->op, task);
}

// Activates for one job, at most as much as one turn is; false if there was nothing to do.
static bool
run_job(struct tsi_sched *sched, struct tsi_sched_job *job, uint64_t queued_max, bool crowded)
{
    tsi_sched_grain_fit(sched, job);
    queued_max = tsi_number_larger_u64(queued_max, job->grain.reserve);
    if (job->doomed || job->dropping || job->counts[TSI_TASK_QUEUED] >= queued_max ||
        (!job->fits_checked && !tsi_sched_fit_check(sched, job))) {
        return false;
    }
    while (job->stack.count == 0 && !job->is_traversing) {
        if (!open_next(sched, job, crowded)) {
            return false;
        }
    }
    return tsi_sched_activate_visit_some(sched, job, queued_max);
}

static bool
may_want(const struct tsi_sched_job *job)
{
    return !job->doomed && !job->dropping && !job->away && !job->is_held_back &&
           !job->awaits_client && tsi_sched_job_has_demands(job);
}

// The client that comes after `turn` and has a job that may want something; TSI_PEER_NONE if none
// has. Counts those clients.
static uint32_t
next_client(const struct tsi_sched *sched, uint32_t turn, uint32_t *count)
{
    uint32_t after = TSI_PEER_NONE;
    uint32_t first = TSI_PEER_NONE;
    *count = 0;
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (!may_want(job)) {
            continue;
        }
        const uint32_t client = job->client;
        ++*count;
        first = first == TSI_PEER_NONE || client < first ? client : first;
        if (client > turn && (after == TSI_PEER_NONE || client < after)) {
            after = client;
        }
    }
    return after != TSI_PEER_NONE ? after : first;
}

// The oldest job of a client after job `after` that may want something.
static struct tsi_sched_job *
next_job(const struct tsi_sched *sched, uint32_t client, uint32_t after)
{
    struct tsi_sched_job *oldest = NULL;
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (may_want(job) && job->client == client && job->id > after &&
            (oldest == NULL || job->id < oldest->id)) {
            oldest = job;
        }
    }
    return oldest;
}

// How many tasks of a job may be ready; in a job of which nothing has run, where workers are far
// away.
struct share {
    uint64_t usual;
    uint64_t at_first;
};

// One turn of one client, or all that come one after the other if there is no other client; false
// if none of its jobs had anything to do.
static bool
run_client(struct tsi_sched *sched, uint32_t client, const struct share *share, bool crowded,
           bool alone)
{
    uint32_t after = TSI_JOB_NONE;
    for (;;) {
        struct tsi_sched_job *job = next_job(sched, client, after);
        if (job == NULL) {
            return false;
        }
        const bool is_first = job->tasks_run == 0 && tsi_sched_link_is_long(sched->delay_us);
        const uint64_t queued_max = is_first ? share->at_first : share->usual;
        const bool any = run_job(sched, job, queued_max, crowded);
        if (any) {
            while (alone && run_job(sched, job, queued_max, crowded)) {
            }
            return true;
        }
        after = job->id;
    }
}

bool
tsi_sched_turn_run(struct tsi_sched *sched)
{
    if (sched->threads == 0) {
        return false;
    }
    bool any = false;
    const uint64_t whole = reserve(sched);
    const bool crowded = is_crowded(sched);
    uint32_t idle_turns = 0;
    uint32_t clients = 0;
    for (;;) {
        const uint32_t client = next_client(sched, sched->turn, &clients);
        if (client == TSI_PEER_NONE || idle_turns >= clients) {
            return any;
        }
        sched->turn = client;
        const struct share share = {whole / clients > 0 ? whole / clients : 1,
                                    reserve_max(sched) * sched->threads / clients};
        if (run_client(sched, client, &share, crowded, clients == 1)) {
            any = true;
            idle_turns = 0;
        } else {
            idle_turns++;
        }
    }
}
