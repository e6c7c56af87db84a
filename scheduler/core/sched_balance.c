// SPDX-License-Identifier: Apache-2.0
//
// Takes tasks back from workers that have not started them, while other workers are idle.

#include "engine/base/number.h"
#include "scheduler/core/sched_steal.h"

// Tasks shorter than this are not taken back from a worker.
enum { BALANCE_US_MIN = 2000 };

// Comparing loads looks at every worker, so a large cluster does it less often.
static const uint64_t balance_pause_min_ns = 5000000;
static const uint64_t balance_pause_of_worker_ns = 25000;

// The newest attempt of a worker that was not asked for. Its followers would come back with it.
static uint32_t
find_newest(const struct tsi_sched_worker *worker)
{
    uint32_t at = worker->attempt_last;
    while (at != TSI_ATTEMPT_NONE &&
           (worker->attempts.items[at].retracting || worker->attempts.items[at].follows)) {
        at = worker->attempts.items[at].previous;
    }
    return at;
}

bool
tsi_sched_assign_retract(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at)
{
    struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
    if (attempt->retracting || !tsi_vec_push(&worker->retracts, attempt->sequence)) {
        return false;
    }
    attempt->retracting = true;
    worker->pace.asked_ns = sched->now_ns;
    worker->retracting++;
    tsi_sched_bits_set(sched->outbox.items, worker->slot);
    return true;
}

// Asks for the newest attempt of a worker that is not running and was not asked for; false if there
// is none.
static bool
retract_one(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    const uint32_t at = find_newest(worker);
    return at != TSI_ATTEMPT_NONE && !tsi_sched_worker_may_run(worker, at) &&
           tsi_sched_assign_retract(sched, worker, at);
}

// How long the tasks of a worker take for each thread; 0 if none of them is worth taking back.
static uint64_t
measure_load(const struct tsi_sched *sched, uint32_t slot)
{
    const struct tsi_sched_worker *worker = sched->workers.items[slot];
    if (worker->peer == TSI_PEER_NONE ||
        tsi_sched_worker_busy(worker) <= worker->retracting + (uint32_t)worker->threads) {
        return 0;
    }
    const struct tsi_sched_attempt *newest = &worker->attempts.items[find_newest(worker)];
    struct tsi_sched_job *job = sched->jobs.items[newest->job_slot];
    const struct tsi_sched_op *op = &job->ops[tsi_sched_job_op(job, newest->task)];
    // A chunk is cut where it is, and parts that are being gathered would be moved twice.
    if (op->cuts || op->gathers) {
        return 0;
    }
    const uint64_t waiting = tsi_sched_worker_busy(worker) - worker->retracting;
    const uint64_t each_us = (uint64_t)(op->duration_us * tsi_sched_pace_factor(&worker->pace));
    return each_us >= BALANCE_US_MIN ? waiting * each_us / (uint64_t)worker->threads : 0;
}

// Whether the attempt that retract_one() would ask for should go to `thief`.
static bool
is_worth_moving(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                const struct tsi_sched_worker *thief)
{
    const uint32_t at = find_newest(worker);
    if (at == TSI_ATTEMPT_NONE) {
        return false;
    }
    const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
    return tsi_sched_steal_pays(sched, sched->jobs.items[attempt->job_slot], attempt->task, thief,
                                worker);
}

uint32_t
tsi_sched_assign_idle_threads(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    const uint64_t *starving = sched->starving[TSI_NEEDS_RESERVE].items;
    const bool starves = (starving[worker->slot / 64] >> (worker->slot % 64) & 1) != 0;
    return starves && !worker->is_blocked && worker->outstanding < (uint32_t)worker->threads
               ? (uint32_t)worker->threads - worker->outstanding
               : 0;
}

// Counts the tasks that workers that found nothing could run, and those that others were asked for
// already. Returns one of the idle workers, or NULL.
static const struct tsi_sched_worker *
count_idle(const struct tsi_sched *sched, uint32_t *idle, uint32_t *asked)
{
    const struct tsi_sched_worker *thief = NULL;
    *idle = 0;
    *asked = 0;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer != TSI_PEER_NONE && !worker->suspect &&
            !tsi_sched_worker_is_avoided(worker)) {
            *asked += worker->retracting;
        }
        const uint32_t threads = tsi_sched_assign_idle_threads(sched, worker);
        if (threads > 0 && tsi_sched_worker_is_open(sched, worker)) {
            *idle += threads;
            thief = worker;
        }
    }
    return thief;
}

void
tsi_sched_assign_balance(struct tsi_sched *sched)
{
    const uint32_t starving =
        tsi_sched_bits_next(sched->starving[TSI_NEEDS_RESERVE].items, sched->hungry.count, 0);
    if (starving == TSI_SLOT_NONE || sched->worker_count < 2 || sched->tasks_assigned == 0) {
        return;
    }
    const uint64_t balance_pause_ns = tsi_number_larger_u64(
        balance_pause_min_ns, balance_pause_of_worker_ns * sched->worker_count);
    if (sched->now_ns - sched->balance_looked_ns < balance_pause_ns) {
        sched->balance_due_ns = sched->balance_looked_ns + balance_pause_ns;
        return;
    }
    sched->balance_looked_ns = sched->now_ns;
    sched->balance_due_ns = 0;
    uint32_t idle = 0;
    uint32_t asked = 0;
    const struct tsi_sched_worker *thief = count_idle(sched, &idle, &asked);
    if (idle > 0 && tsi_sched_blocked_relieve(sched, &sched->balance_due_ns)) {
        sched->balance_due_ns = sched->now_ns + balance_pause_ns;
        return;
    }
    // What did not pay to steal may do so by the durations that were measured since.
    if (idle > 0 && sched->stealable > 0 && sched->balance_done != sched->tasks_done) {
        sched->balance_done = sched->tasks_done;
        tsi_sched_wake_all(sched);
    }
    for (uint32_t slot = 0; slot < sched->workers.count && asked < idle; slot++) {
        tsi_sched_maxima_raise(&sched->loaded, slot, measure_load(sched, slot));
    }
    for (; asked < idle; asked++) {
        const uint32_t slot = tsi_sched_maxima_find(&sched->loaded, measure_load, sched);
        if (slot == TSI_SLOT_NONE || !is_worth_moving(sched, sched->workers.items[slot], thief) ||
            !retract_one(sched, sched->workers.items[slot])) {
            return;
        }
    }
}

void
tsi_sched_assign_withdraw(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    tsi_sched_ready_disown(sched, worker);
    sched->policy_due = true;
    const bool has_unasked = worker->retracting < worker->outstanding;
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE && has_unasked;
         at = worker->attempts.items[at].next) {
        (void)tsi_sched_assign_retract(sched, worker, at);
    }
}

void
tsi_sched_assign_pause(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t ns)
{
    worker->refused_until_ns = sched->now_ns + ns;
    sched->refused_due_ns = tsi_number_smaller_u64(sched->refused_due_ns, worker->refused_until_ns);
    sched->policy_due = true;
}
