// SPDX-License-Identifier: Apache-2.0
//
// An estimate of the bytes that workers on different hosts fetch from each other.

#ifndef TSI_PLAN_TRAFFIC_H
#define TSI_PLAN_TRAFFIC_H

#include "engine/program/program.h"

// For `tasks` tasks of `op`, on `workers` workers.
uint64_t tsi_traffic_estimate(const struct tsi_program *program, int op, uint64_t tasks,
                              int workers);

#endif
