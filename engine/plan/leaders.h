// SPDX-License-Identifier: Apache-2.0
//
// Chooses the order in which large arrays are made. In C order, an operation along the first axis
// of a tiled array holds whole layers of chunks. If the tasks go along that axis instead, it holds
// a few chunks. The order changes no bits.

#ifndef TSI_PLAN_LEADERS_H
#define TSI_PLAN_LEADERS_H

#include "engine/plan/rehearsal.h"

// Lets the sources of the largest piles of chunks lead (engine/program/traversal.h), if that saves
// much memory. `rehearsal` must be that of `program`, and is so afterwards too. Its steps then
// include those of all attempts. Returns false when memory is out.
bool tsi_leaders_choose(struct tsi_program *program, double room_bytes,
                        struct tsi_rehearsal *rehearsal);

#endif
