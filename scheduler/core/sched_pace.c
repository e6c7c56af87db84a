// SPDX-License-Identifier: Apache-2.0
//
// A worker may look slow only because it has the expensive chunks. That is enough reason to take
// work from it, so all tasks count for that. To set it aside, only those count whose cost follows
// from their shape, and the time that it takes to answer.

#include "scheduler/core/sched_pace.h"

#include <math.h>

#include "engine/base/number.h"
#include "scheduler/core/sched_rhythm.h"

enum {
    // Shorter durations say little about small differences.
    TIMED_US_MIN = 100,
    // A shorter norm is too coarse even for large ones.
    NORM_US_MIN = 10,
    ROUND_US = 100000,
    // A round is slow if it took this multiple of the expected time.
    SLOW_TIMES = 3,
    // A worker may be set aside after this many slow rounds in a row.
    ASIDE_ROUNDS = 3,
    // A report may take this much longer than its tasks and the round trip.
    REPLY_SLACK_US = 2000,
};

static void
note_lag(struct tsi_sched_pace *pace, const struct tsi_sched_op *op, uint32_t duration_us)
{
    if (op->is_measured && op->duration_us >= TIMED_US_MIN) {
        const double ratio = (double)duration_us / op->duration_us;
        pace->lag += ((ratio < SLOW_TIMES ? ratio : SLOW_TIMES) - 1 - pace->lag) / 64;
    }
}

// Returns what other workers take for the task, or 0 if that is not known. A slow worker reports
// last and alone, so it must not be compared with a mean that its own reports have raised.
static uint32_t
update_norm(struct tsi_sched_norm *norm, uint32_t peer, uint32_t duration_us)
{
    if (norm->reporter != peer) {
        norm->reporter = peer;
        norm->others_us = norm->mean_us;
    }
    const uint64_t old = norm->mean_us > 0 ? norm->mean_us : duration_us;
    norm->mean_us = (uint32_t)((old * 7 + duration_us + 4) / 8);
    return norm->others_us;
}

// Returns whether the task has ended a round.
static bool
add_to_round(struct tsi_sched_rounds *rounds, uint64_t spent_us, uint64_t expected_us)
{
    rounds->spent_us += spent_us;
    rounds->expected_us += expected_us;
    if (rounds->spent_us < ROUND_US) {
        return false;
    }
    const double ratio = (double)rounds->spent_us / (double)rounds->expected_us;
    rounds->slow_count = ratio >= SLOW_TIMES ? rounds->slow_count + 1 : 0;
    // The harmonic mean keeps one long pause from dominating.
    rounds->ratio = rounds->slow_count > 1 ? 2 / (1 / rounds->ratio + 1 / ratio) : ratio;
    rounds->spent_us = rounds->expected_us = 0;
    return true;
}

void
tsi_sched_pace_note(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                    struct tsi_sched_op *op, uint32_t duration_us)
{
    struct tsi_sched_pace *pace = &worker->pace;
    note_lag(pace, op, duration_us);
    // Idle threads share the tasks of the others, which makes those shorter.
    if (op->waits > 0 || tsi_sched_worker_busy(worker) < (uint32_t)worker->threads) {
        return;
    }
    const uint32_t expected_us = update_norm(&op->norm, worker->peer, duration_us);
    if (expected_us < NORM_US_MIN) {
        return;
    }
    (void)add_to_round(&pace->all, duration_us, expected_us);
    if (op->is_regular && add_to_round(&pace->regular, duration_us, expected_us) &&
        pace->regular.slow_count >= ASIDE_ROUNDS) {
        tsi_sched_health_note_slow(sched, worker);
    }
}

// Notes the time of a reply that its work does not explain, and returns that of the last reply of
// another worker. If both are late, the scheduler or the network is overloaded.
static uint64_t
update_lateness(struct tsi_sched_lateness *lateness, uint32_t peer, uint64_t late_us)
{
    if (lateness->reporter != peer) {
        lateness->reporter = peer;
        lateness->other_us = lateness->last_us;
    }
    lateness->last_us = late_us;
    return lateness->other_us;
}

// A reply that is late only by its own work is judged with the tasks instead. Counting it here too
// would hide a worker that is throttled during some of its tasks, and before others.
static void
judge_reply(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint64_t since_ns,
            uint64_t work_us, uint64_t held_us)
{
    struct tsi_sched_rounds *replies = &worker->pace.replies;
    const uint64_t spent_us = (sched->now_ns - since_ns) / 1000;
    const uint64_t own_us = work_us + held_us + worker->delay_us + REPLY_SLACK_US;
    if (work_us >= ROUND_US / 2) {
        return;
    }
    const uint64_t other_us =
        update_lateness(&sched->lateness, worker->peer, spent_us > own_us ? spent_us - own_us : 0);
    if (add_to_round(replies, spent_us, tsi_number_smaller_u64(spent_us, own_us + other_us)) &&
        replies->slow_count >= ASIDE_ROUNDS) {
        tsi_sched_health_note_slow(sched, worker);
    }
}

void
tsi_sched_pace_note_retraction(struct tsi_sched *sched, struct tsi_sched_worker *worker)
{
    if (worker->pace.asked_ns > 0) {
        judge_reply(sched, worker, worker->pace.asked_ns, 0, 0);
        worker->pace.asked_ns = 0;
    }
}

void
tsi_sched_pace_note_reply(struct tsi_sched *sched, struct tsi_sched_worker *worker, uint32_t at,
                          uint64_t work_us, bool is_partial)
{
    const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
    struct tsi_sched_job *job = sched->jobs.items[attempt->job_slot];
    // A user's function may have waited for its turn in the interpreter.
    if (attempt->fetches || tsi_sched_worker_spills(worker) ||
        job->ops[tsi_sched_job_op(job, attempt->task)].calls_user) {
        return;
    }
    // The worker may have held the report back while it began a longer task.
    const uint64_t held_us = is_partial ? tsi_sched_rhythm_gathering(sched, worker).busy_us : 0;
    judge_reply(sched, worker, tsi_number_larger_u64(attempt->since_ns, worker->done_ns), work_us,
                held_us);
}

double
tsi_sched_pace_handicap(const struct tsi_sched_pace *pace)
{
    return fmax(pace->regular.slow_count > 0 ? pace->regular.ratio : 1,
                pace->replies.slow_count > 0 ? pace->replies.ratio : 1);
}
