// SPDX-License-Identifier: Apache-2.0
//
// How fast a worker is, compared with the others on tasks of the same operations.

#ifndef TSI_SCHED_PACE_H
#define TSI_SCHED_PACE_H

#include <stdint.h>

// Compares times in rounds, which are long enough to include the pauses of a throttled process.
struct tsi_sched_rounds {
    uint64_t spent_us;    // by this worker in the present round
    uint64_t expected_us; // by others for as many tasks
    uint32_t slow_count;  // of the last rounds, in a row
    double ratio;         // of the two times, averaged over those rounds
};

struct tsi_sched_pace {
    double lag; // its tasks take 1 + lag times the average, which is adjusted slowly
    struct tsi_sched_rounds all;
    struct tsi_sched_rounds regular; // only tasks whose cost does not depend on their data
    struct tsi_sched_rounds replies; // the time until a report, against what explains that time
    uint64_t asked_ns; // of the latest request to give a task back; 0: it has been answered
};

// The usual time of the tasks of one operation, on workers whose threads were all busy.
struct tsi_sched_norm {
    uint32_t reporter;  // the peer that reported last
    uint32_t mean_us;   // 0 until a task has been reported
    uint32_t others_us; // the mean before that peer's latest run of reports
};

// How late the last replies were.
struct tsi_sched_lateness {
    uint32_t reporter; // the peer that replied last
    uint64_t last_us;
    uint64_t other_us; // the last one of another peer
};

struct tsi_sched;
struct tsi_sched_op;
struct tsi_sched_worker;

// Notes the duration of a task, whose attempt is still in the worker's list.
void tsi_sched_pace_note(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                         struct tsi_sched_op *op, uint32_t duration_us);

// Notes how long a report took, which names `attempt` first and has tasks of `work_us` in all. A
// throttled process may run short tasks at full speed, but only after a long wait. The report
// `is_partial` if the worker has further tasks.
void tsi_sched_pace_note_reply(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                               uint32_t attempt, uint64_t work_us, bool is_partial);

// The same for a task that the worker has given back. If all its tasks are taken from it in that
// way, a throttled worker reports nothing else.
void tsi_sched_pace_note_retraction(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// The factor by which the worker itself is slow at present, whatever its data. It is at least 1.
double tsi_sched_pace_handicap(const struct tsi_sched_pace *pace);

// Whether the worker has lately needed several times as long as the others. One round is not
// enough, since it may contain a single hiccup.
static inline bool
tsi_sched_pace_is_slow(const struct tsi_sched_pace *pace)
{
    return pace->all.slow_count >= 2;
}

// The factor by which estimates must be raised for this worker. It is 1 unless the worker is slow.
static inline double
tsi_sched_pace_factor(const struct tsi_sched_pace *pace)
{
    return tsi_sched_pace_is_slow(pace) ? pace->all.ratio : 1;
}

// The time of the worker's tasks relative to the average, including small differences.
static inline double
tsi_sched_pace_slowness(const struct tsi_sched_pace *pace)
{
    return tsi_sched_pace_is_slow(pace) ? pace->all.ratio : 1 + pace->lag;
}

#endif
