// SPDX-License-Identifier: Apache-2.0
//
// What a thread does after it has driven the cores and released their lock: it wakes other threads,
// frees chunks, ends futures and frees jobs. All of these can involve system calls.

#include <limits.h>

#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/exec/inputs/files.h"
#include "engine/runtime/local.h"

// With less work than this, another thread would take longer to come and to report than it saves.
#define LITTLE_NS 50000

int
tsi_local_threads_useful(const struct tsi_local *local)
{
    const uint64_t each_ns = atomic_load_explicit(&local->shown_each_ns, memory_order_relaxed);
    return each_ns == UINT64_MAX
               ? INT_MAX
               : 1 + (int)(tsi_ring_count(&local->attempts.ring) *
                           tsi_number_smaller_u64(each_ns, LITTLE_NS) / LITTLE_NS);
}

int
tsi_local_demand(void *context, int active)
{
    const struct tsi_local *local = context;
    if (local->closing) {
        return TSI_THREADS_MAX;
    }
    const int64_t lacking = (int64_t)tsi_local_threads_useful(local) - active - local->is_helped;
    const int64_t tasks =
        tsi_number_smaller(tsi_ring_count(&local->attempts.ring), tsi_number_larger(lacking, 0));
    return (int)tsi_number_larger(tasks + local->shown_deliveries,
                                  tsi_discards_demand(&local->attempts.discards));
}

void
tsi_local_unref_job(struct tsi_local_job *job)
{
    if (--job->refs > 0) {
        return;
    }
    tsi_files_remove_temporaries(NULL, job->plan.program);
    tsi_readers_fini(&job->readers);
    tsi_plan_fini(&job->plan);
    tsi_free(job);
}

static void
finish_jobs(struct tsi_local_job *ended, struct tsi_local_job *dropped)
{
    for (struct tsi_local_job *job = ended; job != NULL; job = ended) {
        ended = job->next_ended;
        tsi_pages_hold(-1, job->limit_bytes);
        tsi_future_end(job->ended_future, job->ending.status, job->ending.text);
        tsi_future_unref(job->ended_future);
        tsi_local_unref_job(job);
    }
    for (struct tsi_local_job *job = dropped; job != NULL; job = dropped) {
        dropped = job->next_dropped;
        tsi_local_unref_job(job);
    }
}

// Updates what the threads read without the lock.
static void
show_work(struct tsi_local *local)
{
    const uint64_t deliveries = tsi_number_smaller_u64(
        local->deliveries.count, 1 + local->delivery_bytes / TSI_LOCAL_DELIVERY_BYTES);
    atomic_store_explicit(&local->shown_deliveries,
                          (int)tsi_number_smaller_u64(deliveries, TSI_THREADS_MAX),
                          memory_order_relaxed);
    atomic_store_explicit(&local->shown_each_ns, local->long_runs > 0 ? UINT64_MAX : local->each_ns,
                          memory_order_relaxed);
    // A compute on the session's thread would end before another thread came for the alarm.
    if (!local->is_helped) {
        tsi_team_set_alarm(local->team, tsi_sched_deadline(local->sched));
    }
    tsi_discards_publish(&local->attempts.discards);
}

void
tsi_local_unlock(struct tsi_local *local, enum tsi_local_next next)
{
    struct tsi_local_job *ended = local->ended_jobs;
    struct tsi_local_job *dropped = local->dropped_jobs;
    local->ended_jobs = local->dropped_jobs = NULL;
    show_work(local);
    pthread_mutex_unlock(&local->lock);
    if (next == TSI_LOCAL_LEAVES) {
        tsi_discards_free(&local->attempts.discards);
    }
    tsi_team_wake(local->team, next == TSI_LOCAL_WORKS ? 1 : 0);
    if (next == TSI_LOCAL_WORKS || ended != NULL) {
        tsi_discards_free(&local->attempts.discards);
    }
    finish_jobs(ended, dropped);
}

void
tsi_local_pump_and_unlock(struct tsi_local *local)
{
    tsi_local_move(local);
    tsi_local_unlock(local, TSI_LOCAL_LEAVES);
}
