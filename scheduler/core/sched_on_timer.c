// SPDX-License-Identifier: Apache-2.0
//
// What happens because time passed: silent workers, pauses that are over, leases, progress.
//
// A worker is judged by its silence only while the core itself was awake, and so is a client that
// is expected back. If the core was not called for longer than it asked to be, nobody could be
// heard, and all get that time as a present.

#include "engine/base/number.h"
#include "engine/base/planted.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_active.h"
#include "scheduler/core/sched_repeat.h"
#include "scheduler/core/sched_silent.h"

// How many times within suspect_ns silence is looked for.
enum { LOOKS = 5 };

static const uint64_t progress_pause_ns = 100000000;

// The clock is looked at no more often than this.
static const uint64_t grain_ns = 1000000;

static uint64_t
interval_ns(const struct tsi_sched *sched)
{
    const uint64_t least =
        sched->config.suspect_ns > 0 ? sched->config.suspect_ns : sched->config.lost_ns;
    return least / LOOKS;
}

static bool
watches(const struct tsi_sched *sched)
{
    return sched->config.suspect_ns > 0 || sched->config.lost_ns > 0;
}

void
tsi_sched_timer_advance(struct tsi_sched *sched, uint64_t now_ns)
{
    const uint64_t now = now_ns > sched->now_ns ? now_ns : sched->now_ns;
    const uint64_t gap = now - sched->now_ns;
    const bool was_called = sched->was_called;
    sched->was_called = true;
    sched->now_ns = now;
    if (!was_called || !watches(sched) || gap <= 2 * interval_ns(sched)) {
        return;
    }
    for (size_t i = 0; i < sched->workers.count; i++) {
        sched->workers.items[i]->heard_ns += TSI_PLANTED(blamed_silence) ? 0 : gap;
        sched->workers.items[i]->done_ns = now;
    }
    for (size_t i = 0; i < sched->clients.count; i++) {
        struct tsi_sched_client *client = &sched->clients.items[i];
        client->lease_ns = tsi_saturate_add(client->lease_ns, gap);
    }
}

static void
lose_worker(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    static const char text[] = "sent no heartbeat";
    // There is room: it was made when the worker joined.
    sched->drops.items[sched->drops.count++] = (struct tsi_sched_drop){worker->peer, text};
    sched->workers_lost++;
    tsi_sched_lost_worker(sched, worker, text, (struct tsi_suspects){0});
}

static void
look_for_silence(struct tsi_sched *sched)
{
    if (!watches(sched) || sched->now_ns < sched->liveness_due_ns) {
        return;
    }
    sched->liveness_due_ns = sched->now_ns + interval_ns(sched);
    tsi_sched_overload_review(sched);
    const uint64_t fatal_ns = tsi_sched_overload_fatal_ns(sched);
    const uint64_t suspect_ns = tsi_saturate_multiply(sched->config.suspect_ns, sched->patience);
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer == TSI_PEER_NONE || worker->heard_ns > sched->now_ns) {
            continue;
        }
        const uint64_t silence = sched->now_ns - worker->heard_ns;
        if (fatal_ns > 0 && silence >= fatal_ns) {
            lose_worker(sched, worker);
        } else if (suspect_ns > 0 && silence >= suspect_ns && !worker->suspect) {
            tsi_sched_silent_begin(sched, worker);
        }
    }
}

static void
retry(struct tsi_sched *sched)
{
    if (sched->now_ns < sched->retry_due_ns) {
        return;
    }
    sched->retry_due_ns = UINT64_MAX;
    size_t kept = 0;
    for (size_t i = 0; i < sched->retries.count; i++) {
        const struct tsi_sched_retry item = sched->retries.items[i];
        if (item.due_ns > sched->now_ns) {
            sched->retries.items[kept++] = item;
            if (item.due_ns < sched->retry_due_ns) {
                sched->retry_due_ns = item.due_ns;
            }
            continue;
        }
        struct tsi_sched_job *job = tsi_sched_job_find(sched, item.job);
        if (job != NULL && !TSI_PLANTED(lost_retry)) {
            tsi_sched_activate_demand(sched, job, item.task, item.rank, true);
        }
    }
    sched->retries.count = kept;
}

static void
end_leases(struct tsi_sched *sched)
{
    for (size_t i = 0; i < sched->clients.count;) {
        const struct tsi_sched_client *client = &sched->clients.items[i];
        if (client->left && client->lease_ns <= sched->now_ns) {
            tsi_sched_on_lease_over(sched, client->peer);
        } else {
            i++;
        }
    }
}

// Lets workers that had no memory try again.
static void
end_refusals(struct tsi_sched *sched)
{
    if (sched->now_ns < sched->refused_due_ns) {
        return;
    }
    sched->refused_due_ns = UINT64_MAX;
    for (size_t i = 0; i < sched->workers.count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer == TSI_PEER_NONE || worker->refused_until_ns == 0) {
            continue;
        }
        if (worker->refused_until_ns <= sched->now_ns) {
            worker->refused_until_ns = 0;
            if (!TSI_PLANTED(missed_wakeup)) {
                tsi_sched_wake(sched, worker->slot);
            }
        } else {
            sched->refused_due_ns =
                tsi_number_smaller_u64(sched->refused_due_ns, worker->refused_until_ns);
        }
    }
}

bool
tsi_sched_timer_has_progress(const struct tsi_sched *sched, const struct tsi_sched_job *job)
{
    if (job->ended || job->dropping || job->doomed ||
        (job->progress_done == job->tasks_done &&
         job->progress_workers == (int)sched->worker_count)) {
        return false;
    }
    const struct tsi_sched_client *client = tsi_sched_peer_client(sched, job->client);
    return client != NULL && !client->left;
}

uint64_t
tsi_sched_timer_progress_ns(const struct tsi_sched_job *job)
{
    return job->progress_ns + progress_pause_ns;
}

void
tsi_sched_on_timer(struct tsi_sched *sched)
{
    if (sched->now_ns < sched->timer_due_ns) {
        return;
    }
    sched->timer_due_ns = sched->now_ns + grain_ns;
    look_for_silence(sched);
    tsi_sched_repeat_look(sched);
    if (sched->health_due_ns <= sched->now_ns) {
        tsi_sched_health_review(sched);
    }
    retry(sched);
    end_leases(sched);
    end_refusals(sched);
    if (sched->frees_due_ns <= sched->now_ns) {
        tsi_sched_emit_flush(sched);
    }
    tsi_sched_result_timer(sched);
    tsi_sched_drain_timeout(sched);
    if (sched->balance_due_ns > 0 && sched->balance_due_ns <= sched->now_ns) {
        sched->policy_due = true;
        sched->balance_due_ns = 0;
    }
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (tsi_sched_timer_has_progress(sched, job) &&
            tsi_sched_timer_progress_ns(job) <= sched->now_ns) {
            sched->emit_due = true;
        }
    }
}

uint64_t
tsi_sched_timer_deadline(const struct tsi_sched *sched)
{
    uint64_t due = tsi_number_smaller_u64(sched->retry_due_ns, sched->refused_due_ns);
    due = tsi_number_smaller_u64(due, tsi_sched_result_deadline(sched));
    due = tsi_number_smaller_u64(due, sched->frees_due_ns);
    due = tsi_number_smaller_u64(due, tsi_sched_repeat_deadline(sched));
    due = tsi_number_smaller_u64(due, sched->health_due_ns);
    if (watches(sched) && sched->worker_count > 0) {
        due = tsi_number_smaller_u64(due, sched->liveness_due_ns);
    }
    for (size_t i = 0; i < sched->clients.count; i++) {
        if (sched->clients.items[i].left) {
            due = tsi_number_smaller_u64(due, sched->clients.items[i].lease_ns);
        }
    }
    for (size_t i = 0; i < sched->copies.count; i++) {
        due = tsi_number_smaller_u64(due, sched->copies.items[i].due_ns);
    }
    if (sched->balance_due_ns > 0) {
        due = tsi_number_smaller_u64(due, sched->balance_due_ns);
    }
    TSI_SCHED_EACH_ACTIVE (sched, job) {
        if (tsi_sched_timer_has_progress(sched, job)) {
            due = tsi_number_smaller_u64(due, tsi_sched_timer_progress_ns(job));
        }
    }
    return due > sched->timer_due_ns ? due : sched->timer_due_ns;
}
