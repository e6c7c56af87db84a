// SPDX-License-Identifier: Apache-2.0
//
// Tells an overloaded cluster from a sick worker.
//
// Repeating the work of a late worker helps only if the others are healthy. If many workers pause
// and then go on, their hosts or the network are overloaded, and repeats would add to the load. The
// times after which a worker counts as silent, overdue, blocked or lost then grow with the pauses.
// Only pauses that have ended count, so the failure of many workers at once is noticed as usual.

#ifndef TSI_SCHED_OVERLOAD_H
#define TSI_SCHED_OVERLOAD_H

#include <stdint.h>

// The usual times are doubled at most this often.
enum { TSI_OVERLOAD_DOUBLINGS = 4 };

// When a worker last ended a pause of some length. The value 0 means never.
struct tsi_sched_pauses {
    uint64_t ended_ns[TSI_OVERLOAD_DOUBLINGS]; // of one that calls for each further doubling
    uint64_t returned_ns;                      // of a third of the silence that means its loss
};

struct tsi_sched;
struct tsi_sched_worker;

// Notes that a worker is heard. Call this before `heard_ns` is updated.
void tsi_sched_overload_note_heard(struct tsi_sched *sched, struct tsi_sched_worker *worker);

// Notes that a task has finished `late_ns` later than those of its operation usually do.
void tsi_sched_overload_note_late(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                  uint64_t late_ns);

// Updates `sched->patience`, the factor for `suspect_ns` and `overdue_ns`.
void tsi_sched_overload_review(struct tsi_sched *sched);

// The silence after which a worker is lost now.
uint64_t tsi_sched_overload_fatal_ns(const struct tsi_sched *sched);

#endif
