// SPDX-License-Identifier: Apache-2.0
//
// The threads that execute the tasks of one session or worker. A member that has no task waits in
// its team, where it helps the other members with their parallel loops.

#ifndef TSI_BASE_TEAM_H
#define TSI_BASE_TEAM_H

#include <stdint.h>

#include "engine/base/error.h"

// A step of a parallel loop should take at least this long, because waking a thread and waiting
// for it costs a good part of that.
#define TSI_TEAM_STEP_NS 100000

typedef tess_status tsi_team_step(void *context, int64_t index, struct tsi_error *error);

// Calls `step` for each index below `count`, on the calling thread and on idle members of its team,
// and returns when all calls have returned. A thread without a team makes the calls itself. Loops
// may be nested.
//
// The result must not depend on the order of the steps, or on the threads that run them. If steps
// fail, the loop has the status and the message of the lowest such index, and higher indices may be
// skipped. `error` may be NULL.
tess_status tsi_team_for(int64_t count, tsi_team_step *step, void *context,
                         struct tsi_error *error);

// Sets the rank of the loops that the calling thread starts, and returns the previous one, which
// the caller must restore. Idle members help the loops of the lowest rank first, so tasks whose
// results are consumed in order can finish one after the other, and not all at the end. The default
// is 0.
uint64_t tsi_team_set_rank(uint64_t rank);

// The number of threads in the calling thread's team, or 1.
int tsi_team_size(void);

// The number of threads that each task could have just now, at least 1. Divide work by this if
// every further step has a cost of its own. It depends on timing.
int tsi_team_portion(void);

// Where part `index` of `count` nearly equal parts of `size` begins, at a multiple of `unit`. The
// result for `count` is `size`. A part is empty only if there are more parts than units.
static inline int64_t
tsi_team_border(int64_t size, int64_t unit, int64_t index, int64_t count)
{
    return index == count ? size : (size + unit - 1) / unit * index / count * unit;
}

// The rest is for the owner of the threads.

struct tsi_team;

// Returns the number of threads for which the owner has work, if `active` members are outside
// tsi_team_wait(). It is called under the team's lock, so it should only read atomic variables.
typedef int tsi_team_demand(void *context, int active);

// All `size` members count as active until they first wait. NULL when memory is out.
struct tsi_team *tsi_team_new(int size, tsi_team_demand *demand, void *context);
void tsi_team_free(struct tsi_team *team); // after its threads have ended

// Makes the calling thread a member. With NULL, it leaves its team, as it must after a fork.
void tsi_team_join(struct tsi_team *team);

// Helps other members or sleeps, until there is demand. Returns false instead, to one member, when
// the alarm is due.
bool tsi_team_wait(struct tsi_team *team);

// Call this after the demand has grown or the alarm has changed. `taken` is the part of the demand
// that the caller meets itself.
void tsi_team_wake(struct tsi_team *team, int taken);

// Sets the alarm to a time of tsi_clock_ns(), unless an earlier one is pending. Many short computes
// thus share one alarm, and wake no thread to watch it. One caller at a time.
void tsi_team_set_alarm(struct tsi_team *team, uint64_t alarm_ns);

// The number of members in tsi_team_wait() that have not been woken.
int tsi_team_idle(const struct tsi_team *team);

// Whether any member is in tsi_team_wait(), even if it has been woken.
bool tsi_team_is_waiting(const struct tsi_team *team);

#endif
