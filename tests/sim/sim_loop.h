// SPDX-License-Identifier: Apache-2.0
//
// A simulated client that runs a loop of persists.

#ifndef TSI_SIM_LOOP_H
#define TSI_SIM_LOOP_H

#include <stdint.h>

struct sim_client;
struct sim_job;
struct sim_world;

enum { SIM_AMENDMENTS_MAX = 4 }; // of one job

struct sim_loop_array {
    struct sim_job *job; // NULL: there is none
    uint32_t base;
    uint32_t depth;
};

enum { SIM_LOOP_ARRAYS = 3 };

struct sim_loop {
    int steps_left;
    uint32_t depth_max;
    int64_t chunks;
    struct sim_loop_array arrays[SIM_LOOP_ARRAYS]; // the state, and an earlier one that is kept
    struct sim_job *running;
    struct sim_loop_array next[2]; // that it makes,
    struct sim_loop_array *saved;  // or saves,
    struct sim_loop_array *read;   // or reads for the last time
    bool is_saving;
};

// Leaves the faults that no loop may fail for.
void sim_loop_draw(struct sim_world *world);
// Takes the next step if the last one has ended; false when all is done.
bool sim_loop_act(struct sim_client *client);
void sim_loop_amend_again(struct sim_client *client);
bool sim_loop_has_saved(const struct sim_job *job, uint32_t base);
void sim_loop_check(struct sim_world *world);

#endif
