// SPDX-License-Identifier: Apache-2.0
//
// Workers that stay connected but are sick: they pause and wake, are slow, or fail every read.

#ifndef TSI_SIM_SICK_H
#define TSI_SIM_SICK_H

#include "scheduler/core/sched.h"

struct sim_job;
struct sim_run;
struct sim_worker;
struct sim_world;

void sim_sick_draw(struct sim_world *world);

// Lets a run fail if its worker cannot read.
void sim_sick_start(const struct sim_worker *worker, struct sim_run *run);

// The factor by which the worker's tasks take longer.
uint64_t sim_sick_slowness(const struct sim_worker *worker);

// Stops a worker for long enough to be suspected, and sometimes to be lost.
void sim_sick_pause(struct sim_worker *worker);

// Passes on the news that a worker has fallen silent.
void sim_sick_tell_silence(struct sim_world *world, const struct tsi_sched_action *action);

// Checks an assignment of a task that another worker has not reported yet.
void sim_sick_check_repeat(struct sim_world *world, struct sim_job *job, uint32_t task);

// Checks an assignment of a task to the worker on which it failed last.
void sim_sick_check_retry(struct sim_world *world, const struct sim_job *job, uint32_t task);

// Checks that no task waits for a paused worker, as seen at the heartbeat of another one.
void sim_sick_beat(const struct sim_worker *worker);

// Whether a job may have failed because of workers that cannot read.
bool sim_sick_explains(const struct sim_world *world);

#endif
