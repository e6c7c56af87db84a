// SPDX-License-Identifier: Apache-2.0
//
// Tasks that overrun their prediction, and functions of users that kill their worker.

#ifndef TSI_SIM_UNRULY_H
#define TSI_SIM_UNRULY_H

#include "engine/program/exchange.h"

struct sim_job;
struct sim_worker;
struct sim_world;

void sim_unruly_draw(struct sim_world *world);

// Makes functions of users of some operations, and may let several of their tasks kill workers.
void sim_unruly_job(struct sim_world *world, struct sim_job *job);

// Sets the end of a run that is given to the threads, unless it has to wait for one.
void sim_unruly_start(struct sim_worker *worker, uint32_t index);

// A run has ended, and the core is about to hear of it.
void sim_unruly_ended(struct sim_worker *worker);
void sim_unruly_recall(struct sim_worker *worker, struct tsi_sequences retract);
void sim_unruly_beat(struct sim_worker *worker);

// A run kills its worker.
void sim_unruly_kill(struct sim_worker *worker, uint32_t index);

// Whether workers have died often enough for a job to fail of it.
bool sim_unruly_explains(const struct sim_world *world, const struct sim_job *job);

#endif
