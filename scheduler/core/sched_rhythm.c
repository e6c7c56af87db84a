// SPDX-License-Identifier: Apache-2.0
//
// A worker without a delay shares the scheduler's process, where a report costs almost nothing.

#include "scheduler/core/sched_rhythm.h"

#include "engine/base/number.h"

enum {
    PERIOD_US_MIN = 20000,
    PERIOD_US_MAX = 100000,
    // Times for each worker of the cluster: the period, the least work that a worker has ready, and
    // how long a worker with idle threads waits for further completions.
    PERIOD_US_OF_WORKER = 800,
    PREFETCH_US_OF_WORKER = 300,
    IDLE_US_OF_WORKER = 100,
    // Workers have no finer timers.
    IDLE_US_MIN = 1000,
    // Tasks on large chunks are few enough as it is, and are costly to move to another worker.
    HEAVY_BYTES_OF_THREAD = 64 << 20,
};

// For so long after a loss, workers report at once. If a task kills one worker after another, the
// scheduler must know which task was running.
static const uint64_t wary_ns = UINT64_C(5000000000);

static uint32_t
scale_us(const struct tsi_sched *sched, uint64_t worker_us, uint64_t least_us)
{
    const uint64_t us = tsi_number_larger_u64(worker_us * sched->worker_count, least_us);
    return (uint32_t)tsi_number_smaller_u64(us, PERIOD_US_MAX);
}

uint32_t
tsi_sched_rhythm_period_us(const struct tsi_sched *sched)
{
    return scale_us(sched, PERIOD_US_OF_WORKER, PERIOD_US_MIN);
}

uint64_t
tsi_sched_rhythm_prefetch_us(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    const bool is_heavy =
        worker->reserved_bytes > (uint64_t)HEAVY_BYTES_OF_THREAD * (uint64_t)worker->threads;
    return is_heavy || worker->delay_us == 0 ? scale_us(sched, PREFETCH_US_OF_WORKER, PERIOD_US_MIN)
                                             : 2 * tsi_sched_rhythm_period_us(sched);
}

struct tsi_gathering
tsi_sched_rhythm_gathering(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    const bool is_wary = sched->workers_lost > 0 && sched->now_ns - sched->loss_ns < wary_ns;
    if (worker->delay_us == 0 || is_wary) {
        return (struct tsi_gathering){0};
    }
    const uint32_t idle_us = scale_us(sched, IDLE_US_OF_WORKER, 0);
    return (struct tsi_gathering){tsi_sched_rhythm_period_us(sched),
                                  idle_us >= IDLE_US_MIN ? idle_us : 0};
}
