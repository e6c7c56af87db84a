// SPDX-License-Identifier: Apache-2.0
//
// Everyday computations on a series of maps, with what they cost if the series exceeds the memory.

#ifndef TSI_SIM_WORKLOADS_H
#define TSI_SIM_WORKLOADS_H

#include "tessera.h"

enum { SIM_WORKLOAD_STEPS_MAX = 8192 };

struct sim_workload {
    const char *name;
    tess_array *(*build)(tess_array *maps); // whose axes are time, latitude and longitude
    int reads;                              // of the whole input, at most
    int shuffles;                           // how often it has to go through the disk
    bool is_tiled; // the input has a few layers of many chunks, which do not fit in memory
};

extern const struct sim_workload sim_workloads[];
extern const size_t sim_workload_count;

#endif
