// SPDX-License-Identifier: Apache-2.0
//
// Places of ready tasks, by their ranks.

#ifndef TSI_SCHED_HEAP_H
#define TSI_SCHED_HEAP_H

#include <stdint.h>

#include "engine/base/vec.h"

struct tsi_sched_place {
    uint32_t rank;
    uint32_t job_slot;
    uint32_t task;
    uint32_t ticket;
};

// A binary heap, the lowest rank first.
struct tsi_sched_heap {
    TSI_VEC(struct tsi_sched_place) places;
};

// Whether rank `a` comes before rank `b`; ranks wrap around.
static inline bool
tsi_sched_rank_before(uint32_t a, uint32_t b)
{
    return (int32_t)(a - b) < 0;
}

// False when memory is out.
bool tsi_sched_heap_push(struct tsi_sched_heap *heap, const struct tsi_sched_place *place);
void tsi_sched_heap_remove(struct tsi_sched_heap *heap, size_t at);

// Makes a heap of places in any order.
void tsi_sched_heap_reorder(struct tsi_sched_heap *heap);

#endif
