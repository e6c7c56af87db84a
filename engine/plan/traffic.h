// SPDX-License-Identifier: Apache-2.0
//
// An estimate of the bytes that workers on different hosts fetch from each other.

#ifndef TSI_PLAN_TRAFFIC_H
#define TSI_PLAN_TRAFFIC_H

#include "engine/plan/peak.h"

// Returns the bytes that each operation fetches, or NULL when memory is out. Free it with
// tsi_free(). This goes through the tasks (placement.h), unless they are too many.
uint64_t *tsi_traffic_new(const struct tsi_program *program, const struct tsi_estimate_crew *crew);

// A rougher estimate for `tasks` tasks of `op`, whose time does not depend on their number.
uint64_t tsi_traffic_estimate(const struct tsi_program *program, int op, uint64_t tasks,
                              int workers);

#endif
