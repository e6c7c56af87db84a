// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes of files in jobs that are only simulated.

#ifndef TSI_SIM_FILES_H
#define TSI_SIM_FILES_H

#include "engine/program/program.h"
#include "tessera.h"

// Returns an array whose tasks stand for writing the chunks of `x`.
tess_array *sim_files_write(tess_array *x);

// Lets a thread read 1 GB/s from files, and write 0.5 GB/s.
void sim_files_set_costs(struct tsi_program *program);

#endif
