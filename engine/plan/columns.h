// SPDX-License-Identifier: Apache-2.0
//
// A stencil along all axes of a volume holds a whole layer of chunks, in any order. If that does
// not fit, the volume is divided into *columns* along the slowest axis, which are computed one
// after the other. Each column has its own copy of the operations that make the stencil's input, so
// the chunks at its borders are read again.

#ifndef TSI_PLAN_COLUMNS_H
#define TSI_PLAN_COLUMNS_H

#include "engine/plan/round.h"

// Fills `next->ops` with the program in columns, and sets `place[0]` of the round's choices. It
// leaves `next->ops` NULL if no pile gains from columns. The choices must say which operations are
// repeatable. Returns false when memory is out.
bool tsi_columns_divide(struct tsi_round *round, struct tsi_program *next);

#endif
