// SPDX-License-Identifier: Apache-2.0
//
// To send a chunk takes its holder about as long as to run a cheap task on it, and links are often
// slower still. An idle worker therefore takes a task with large inputs in only three cases:
//
//   - The task, with those that follow it, takes much longer than the transfer.
//   - The other worker is far behind.
//   - The chunks are persisted, and the other worker has more than its share of them. This does not
//     depend on which worker happens to finish first, so the chunks of a loop come to rest.

#include "scheduler/core/sched_steal.h"

#include <math.h>

#include "scheduler/core/sched_place.h"

enum {
    // The speed of links is taken to be between these two, and at first to be the higher one.
    BYTES_PER_US_MAX = 1000,
    BYTES_PER_US_MIN = 10,
    FETCH_US = 200, // that a fetch takes besides
    // A fetch is timed if it is this large. Its report may be late by so much.
    TIMED_BYTES_MIN = 64 << 10,
    REPORT_US = 2000,
    // The work that is moved must take so many times as long as its transfer.
    GAIN_MIN = 4,
    // A worker is far behind if its queue takes this long, and this many transfers.
    BEHIND_US = 250000,
    BEHIND_TRANSFERS = 32,
    FOLLOWERS_MAX = 8,
};

static double
us_per_byte(const struct tsi_sched *sched)
{
    return 1.0 / BYTES_PER_US_MAX + sched->slow_us_per_byte;
}

// A worker with a free thread starts a task as soon as its inputs have arrived.
void
tsi_sched_steal_begin_fetch(const struct tsi_sched *sched, struct tsi_sched_worker *worker,
                            uint32_t sequence, uint64_t bytes)
{
    if (bytes >= TIMED_BYTES_MIN && worker->outstanding <= (uint32_t)worker->threads) {
        worker->timed = (struct tsi_sched_timed_fetch){sequence, bytes, sched->now_ns};
    }
}

// A quick fetch proves more than a slow one, which may have waited for something else.
void
tsi_sched_steal_end_fetch(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                          uint32_t duration_us)
{
    const double us = (double)(sched->now_ns - worker->timed.from_ns) / 1000 - duration_us -
                      worker->delay_us - REPORT_US;
    const double slow = us / (double)worker->timed.bytes - 1.0 / BYTES_PER_US_MAX;
    const double change = fmin(fmax(slow, 0), 1.0 / BYTES_PER_US_MIN) - sched->slow_us_per_byte;
    sched->slow_us_per_byte += change / (change < 0 ? 2 : 8);
}

// The time of a task of `op`, and of its part of the tasks that will run where it does.
static double
estimate_work_us(const struct tsi_sched_job *job, uint32_t op)
{
    double work_us = job->ops[op].duration_us;
    double tasks = 1;
    for (int i = 0; i < FOLLOWERS_MAX && job->ops[op].edge_count > 0; i++) {
        const struct tsi_edge *edge = &job->readers.edges[job->ops[op].edge_first];
        const struct tsi_sched_op *reader = &job->ops[edge->op];
        if ((reader->streams >> edge->input & 1) == 0 || reader->gathers) {
            break;
        }
        tasks *= (double)reader->count / job->ops[op].count;
        work_us += tasks * reader->duration_us;
        op = edge->op;
    }
    return work_us;
}

// The tasks of a job that a worker has had or has queued, with `more`, for each thread.
static double
count_share(const struct tsi_sched_worker *worker, const struct tsi_sched_job *job, int more)
{
    const uint64_t had =
        tsi_sched_worker_knows(worker, job) ? worker->known.items[job->slot].assigned : 0;
    return ((double)(had + worker->heap.places.count) + more) / worker->threads;
}

// Differences of speed count only if they are larger than the noise of their measurement.
static bool
evens_shares(const struct tsi_sched_job *job, const struct tsi_sched_worker *thief,
             const struct tsi_sched_worker *victim)
{
    const double ratio =
        tsi_sched_pace_slowness(&victim->pace) / tsi_sched_pace_slowness(&thief->pace);
    const double slowness = ratio > 1.5 || ratio < 1 / 1.25 ? ratio : 1;
    return (job->grain.keeps || job->grain.reads_kept) &&
           count_share(thief, job, 1) < 0.95 * slowness * count_share(victim, job, 0);
}

bool
tsi_sched_steal_pays(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                     const struct tsi_sched_worker *thief, const struct tsi_sched_worker *victim)
{
    if (thief->declined_job == job->id) {
        return false;
    }
    if (!tsi_sched_worker_is_open(sched, victim)) {
        return true;
    }
    const uint32_t op = tsi_sched_job_op(job, task);
    const struct tsi_sched_op *info = &job->ops[op];
    // Who took a part would have to have the chunk, which is what cutting it spares.
    if (info->cuts) {
        return false;
    }
    const struct tsi_sched_lack here = tsi_sched_place_lack(sched, job, op, task, thief->slot);
    const struct tsi_sched_lack there = tsi_sched_place_lack(sched, job, op, task, victim->slot);
    const double work_us = estimate_work_us(job, op) * tsi_sched_pace_factor(&victim->pace) +
                           (double)there.stream_bytes * us_per_byte(sched);
    const double queue_us =
        ((double)victim->queued_us + (double)victim->heap.places.count * work_us) / victim->threads;
    // The output of a source would have to go back to its neighbours.
    const uint64_t output = info->is_root && job->grain.stripe_bytes > 0 ? info->bytes_max : 0;
    const double extra_us =
        ((double)(here.stream_bytes + output) - (double)there.stream_bytes) * us_per_byte(sched);
    if (FETCH_US + ((double)here.bytes - (double)there.bytes) * us_per_byte(sched) >= queue_us) {
        return false;
    }
    return GAIN_MIN * extra_us <= work_us + FETCH_US ||
           (queue_us > BEHIND_US && queue_us > BEHIND_TRANSFERS * extra_us) ||
           evens_shares(job, thief, victim);
}

// While the job has more sources, a worker that waits gets a stripe of its own soon. A few chunks
// are then no cheaper to take than a border is.
bool
tsi_sched_steal_splits(const struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
                       size_t count, const struct tsi_sched_worker *victim)
{
    const uint32_t op = tsi_sched_job_op(job, task);
    // The cost model knows nothing of users' functions and servers, and on one host a mistake
    // moves nothing.
    const bool is_guess =
        !job->ops[op].is_measured &&
        (job->ops[op].calls_user || job->ops[op].waits > 0 || job->program->ops[op].is_near);
    if (job->grain.stripe_bytes == 0 || is_guess || !tsi_sched_worker_is_open(sched, victim)) {
        return true;
    }
    const double own_bytes = (double)count * (double)job->ops[op].bytes_max;
    const double border = (double)job->grain.border_bytes;
    const double bytes = tsi_sched_job_has_demands(job) || own_bytes > border ? border : own_bytes;
    const double work_us = estimate_work_us(job, op) * tsi_sched_pace_factor(&victim->pace);
    return (double)count * work_us / victim->threads >= GAIN_MIN * bytes * us_per_byte(sched);
}
