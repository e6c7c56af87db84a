// SPDX-License-Identifier: Apache-2.0
//
// Where a ready task runs best. Decisions and no effects; integers only, so that they are the same
// everywhere.

#ifndef TSI_SCHED_PLACE_H
#define TSI_SCHED_PLACE_H

#include <stdint.h>

struct tsi_sched;
struct tsi_sched_job;
struct tsi_sched_worker;

// The worker that holds most of the bytes that a task reads, the one with less to do if several do,
// then the one in the lowest slot; TSI_SLOT_NONE if no worker that may get tasks holds any of them.
uint32_t tsi_sched_place_best(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                              uint32_t task);

// The worker with most room for a task, of those that can have its inputs (sched_link.h) if any
// can. A task that found no room `squeezes` times before, more than once, gets the second, and so
// on around a few: the books may be wrong about any of them, as when a disk is full. TSI_SLOT_NONE
// if no worker may get tasks.
uint32_t tsi_sched_place_roomiest(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                  uint32_t task, uint32_t squeezes);

// For a root (streams.h): the worker that has most of what its readers will join it with, or
// TSI_SLOT_NONE if none of that has a place yet.
uint32_t tsi_sched_place_ahead(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                               uint32_t task);

// What a worker would have to fetch for a task.
struct tsi_sched_lack {
    uint64_t bytes;
    uint64_t stream_bytes; // those of them that would serve no other task
    uint64_t needed_bytes; // of all inputs, including those that the worker has
};

struct tsi_sched_lack tsi_sched_place_lack(struct tsi_sched *sched, struct tsi_sched_job *job,
                                           uint32_t op, uint32_t task, uint32_t slot);

// Whether the parts that a task gathers are spread so evenly that its `best` worker would fetch
// nearly as much as any other.
bool tsi_sched_place_is_scattered(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t op,
                                  uint32_t task, uint32_t best);

#endif
