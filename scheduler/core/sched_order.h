// SPDX-License-Identifier: Apache-2.0
//
// Runs a job in the order of its passes (engine/program/traversal.h), and within a window of it.

#ifndef TSI_SCHED_ORDER_H
#define TSI_SCHED_ORDER_H

#include "scheduler/core/sched_job.h"

// With so many tasks waiting for inputs, a job opens only as many targets as there are threads.
enum { TSI_SCHED_WAITING_MAX = 65536 };

// Gives the job a traversal if it needs one. Returns false when memory is out.
bool tsi_sched_order_init(struct tsi_sched_job *job);

// Demands a target. Returns false when memory is out.
bool tsi_sched_order_open(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                          uint32_t task);

// Takes the next task of the traversal. Returns false if there is none, or if it must wait.
bool tsi_sched_order_next(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t *task);

// Returns false for a result that must wait until the client has taken earlier ones.
bool tsi_sched_order_may_deliver(const struct tsi_sched *sched, const struct tsi_sched_job *job,
                                 uint32_t op, uint32_t task);

// A task has read a chunk with this checksum. Dooms the job if another pass has read other values.
void tsi_sched_order_check_read(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                uint32_t task, uint64_t checksum);

#endif
