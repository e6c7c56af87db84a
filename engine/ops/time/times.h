// SPDX-License-Identifier: Apache-2.0
//
// Arrays of times as instants.

#ifndef TSI_OPS_TIME_TIMES_H
#define TSI_OPS_TIME_TIMES_H

#include "engine/ops/builder.h"
#include "engine/ops/time/units.h"

// Computes `times` now, and returns their instants in the builder's memory; NULL after a failure.
// Errors call the array `what`.
tsi_instant *tsi_times_read(struct tsi_builder *builder, tess_array *times,
                            const struct tsi_units *units, const char *what);

#endif
