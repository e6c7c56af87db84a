// SPDX-License-Identifier: Apache-2.0
//
// Workers whose threads are all taken by tasks that do not end.
//
// Only the worker knows that, since it chooses the order of its tasks, and those of a cancelled job
// may still run. It says when it is *blocked*. That alone changes nothing, for long tasks are usual
// and the next ones should have their inputs ready. But as soon as another worker is idle, the
// blocked one is *sidelined*: it gives back what it has not started, and gets nothing new, even if
// it holds the inputs, until one of its tasks ends.

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "scheduler/core/sched_state.h"

// A built-in task may take this multiple of its usual time before it counts as one that does not
// end.
enum { USUAL_TIMES = 4 };

// Tasks that were asked for and are still there had started, and will not come back.
static void
bring_back(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    worker->is_sidelined = false;
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE && !worker->draining;
         at = worker->attempts.items[at].next) {
        worker->retracting -= worker->attempts.items[at].retracting ? 1 : 0;
        worker->attempts.items[at].retracting = false;
    }
    tsi_sched_wake(sched, worker->slot);
    sched->drain_due = true;
    // It may be a better place for what had to be steered to a sidelined worker.
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *other = sched->workers.items[i];
        if (other->peer != TSI_PEER_NONE && other->is_sidelined) {
            tsi_sched_ready_disown(sched, other);
        }
    }
}

void
tsi_sched_on_worker_blocked(struct tsi_sched *sched, const struct tsi_sched_event *event)
{
    struct tsi_sched_worker *worker = tsi_sched_peer_worker(sched, event->peer);
    if (worker == NULL) {
        sched->stale_reports++;
        return;
    }
    worker->is_blocked = event->is_blocked;
    sched->policy_due = true;
    if (!worker->is_blocked && worker->is_sidelined) {
        bring_back(sched, worker);
    }
}

// Until when a worker may be blocked by built-in tasks that take their usual time. What waits
// behind those is moved only if that pays (sched_balance.c).
static uint64_t
explain_block_ns(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    uint64_t longest_us = 0;
    uint64_t since_ns = UINT64_MAX;
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE;
         at = worker->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        struct tsi_sched_job *job = sched->jobs.items[attempt->job_slot];
        const struct tsi_sched_op *op = &job->ops[tsi_sched_job_op(job, attempt->task)];
        if (op->calls_user) {
            return 0;
        }
        longest_us = tsi_number_larger_u64(longest_us, op->duration_us);
        since_ns = tsi_number_smaller_u64(
            since_ns, tsi_number_larger_u64(attempt->since_ns, worker->done_ns));
    }
    if (since_ns == UINT64_MAX) {
        return 0;
    }
    return since_ns + USUAL_TIMES * longest_us * 1000 +
           (sched->patience - 1) * sched->config.overdue_ns;
}

bool
tsi_sched_blocked_relieve(struct tsi_sched *sched, uint64_t *due_ns)
{
    bool any = false;
    for (size_t i = 0; i < sched->workers.count && !TSI_PLANTED(held_up); i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer == TSI_PEER_NONE || !worker->is_blocked || worker->is_sidelined) {
            continue;
        }
        const uint64_t until_ns = explain_block_ns(sched, worker);
        if (sched->now_ns < until_ns) {
            *due_ns = *due_ns == 0 ? until_ns : tsi_number_smaller_u64(*due_ns, until_ns);
            continue;
        }
        worker->is_sidelined = true;
        tsi_sched_assign_withdraw(sched, worker);
        any = true;
    }
    return any;
}
