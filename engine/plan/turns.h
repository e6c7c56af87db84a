// SPDX-License-Identifier: Apache-2.0
//
// A round of the division into passes (passes.h) that follows the results instead of the piles.
//
// Results that each stream alone may need a source in different orders, as a scan from the end of
// each year and a sum do. Chunks then pile up in all of them, and no pile shows which reader should
// have its own pass.

#ifndef TSI_PLAN_TURNS_H
#define TSI_PLAN_TURNS_H

#include "engine/plan/round.h"

// As tsi_round_add_copies(), but the copies are for the result whose own operations hold the most.
// It then reads its sources as if it were computed alone.
bool tsi_turns_add_copies(struct tsi_round *round, struct tsi_program *next);

#endif
