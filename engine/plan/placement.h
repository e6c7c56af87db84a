// SPDX-License-Identifier: Apache-2.0
//
// Gives each task of a program the worker that the scheduler would choose, and counts the bytes
// that those workers fetch from each other. The workers are equal, and on different hosts.

#ifndef TSI_PLAN_PLACEMENT_H
#define TSI_PLAN_PLACEMENT_H

#include "engine/plan/peak.h"

// Adds to `fetched_bytes` what the tasks of each operation fetch. Returns false if memory is out or
// the program is too long to go through; the numbers are then incomplete.
bool tsi_placement_rehearse(const struct tsi_program *program, const struct tsi_estimate_crew *crew,
                            uint64_t *fetched_bytes);

#endif
