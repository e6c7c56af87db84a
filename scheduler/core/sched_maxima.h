// SPDX-License-Identifier: Apache-2.0
//
// Finds the slot with the largest of some quantity, such as queued tasks, in logarithmic time. It
// stores upper bounds, so its user has to tell it only when a quantity rises.

#ifndef TSI_SCHED_MAXIMA_H
#define TSI_SCHED_MAXIMA_H

#include <stddef.h>
#include <stdint.h>

struct tsi_sched;

// All zero is empty.
struct tsi_sched_maxima {
    uint64_t *bounds; // a binary tree: the root is at 1, and slot s at `leaves` + s
    size_t leaves;
};

// Returns the true quantity of a slot.
typedef uint64_t tsi_sched_maxima_measure(const struct tsi_sched *sched, uint32_t slot);

// Makes room for `slots`; false when memory is out.
bool tsi_sched_maxima_reserve(struct tsi_sched_maxima *maxima, size_t slots);
void tsi_sched_maxima_fini(struct tsi_sched_maxima *maxima);

static inline void
tsi_sched_maxima_raise(struct tsi_sched_maxima *maxima, uint32_t slot, uint64_t quantity)
{
    for (size_t at = maxima->leaves + slot; at > 0 && maxima->bounds[at] < quantity; at /= 2) {
        maxima->bounds[at] = quantity;
    }
}

static inline uint64_t
tsi_sched_maxima_bound(const struct tsi_sched_maxima *maxima, uint32_t slot)
{
    return maxima->bounds[maxima->leaves + slot];
}

// The lowest slot among those with the largest quantity; TSI_SLOT_NONE if all are 0.
uint32_t tsi_sched_maxima_find(struct tsi_sched_maxima *maxima, tsi_sched_maxima_measure *measure,
                               const struct tsi_sched *sched);

#endif
